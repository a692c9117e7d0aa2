// A group of replicated texts that are compared and heal.
#pragma once

#include <catch2/catch.hpp>
#include <map>
#include <string>

#include "tests/libraft/replica/hand_group.hpp"
#include "tests/libraft/replica/text_machine.hpp"

namespace raft::test::texts {

using namespace std::chrono_literals;
using Verdict = StateComparison::Verdict;

inline TunedOptions checked() {
  TunedOptions options;
  options.integrity.compare = options.integrity.heal = true;
  options.integrity.compare_every = {};
  options.retention.snapshot_log_entries = 4;
  options.retention.trailing_entries = 0;
  return options;
}

struct Texts {
  explicit Texts(bool durable, const TunedOptions& with = checked(), std::uint64_t count = 3)
      : is_durable(durable),
        options(with),
        group(count, options, [this](NodeId id) { return machine(id); }) {
    group.connect();
    for (int times = 0; times < 12; ++times) write("ab");
    group.run_for(1s);
    leader = group.leader();
    follower = group.follower();
    for (const NodeId id : group.ids()) {
      if (id != leader && id != follower) third = id;
    }
  }

  std::unique_ptr<StateMachine> machine(NodeId id) {
    if (is_durable) return std::make_unique<DurableText>(text[id]);
    return std::make_unique<VolatileText>(text[id]);
  }
  void restart(NodeId id) { group.restart(id, options, machine(id)); }

  Result<void> await(const HandGroup::Told& told) {
    REQUIRE(group.run_until([&] { return told->has_value(); }, 100s));
    return told->value_or(Errc::stopped);
  }
  Result<void> write_through(NodeId id, const std::string& command) {
    const auto told = HandGroup::nobody();
    group.replica(id).propose({"client" + std::to_string(++writes), 1, command}, replica::never,
                              [told](const Result<Applied>& result) {
                                *told = result ? Result<void>() : result.error();
                              });
    Result<void> result = await(told);
    if (result) expected += command;
    return result;
  }
  void write(const std::string& command) { REQUIRE(write_through(group.leader(), command)); }
  Result<void> read(NodeId id, ReadLevel level) {
    const auto told = HandGroup::nobody();
    group.replica(id).read(level, replica::never, {}, HandGroup::tell(told));
    return await(told);
  }
  StateComparison compare(NodeId id) {
    const auto told = HandGroup::nobody();
    group.replica(id).compare(HandGroup::tell(told));
    REQUIRE(await(told));
    return status(id).comparison.value_or(StateComparison{});
  }
  Status status(NodeId id) { return group.replica(id).status(); }
  void await_damage(NodeId id) {
    REQUIRE(group.run_until([&] { return status(id).damage.has_value(); }));
  }
  void await_healing(NodeId id) {
    REQUIRE(group.run_until([&] { return status(id).counters.healings == 1; }, 100s));
    write("after");
    group.run_for(200ms);
    for (const NodeId each : group.ids()) {
      CHECK(text[each].content == expected);
      CHECK(status(each).counters.healings == (each == id ? 1 : 0));
      CHECK_FALSE(status(each).damage);
    }
    CHECK(read(id, ReadLevel::linearizable));
    CHECK(compare(id).verdict == Verdict::equal);
  }
  /// As if its process had ended.
  void take_down(NodeId id) {
    group.isolate(id);
    for (const NodeId other : group.ids()) {
      if (other != id) group.replica(other).peer_lost(id);
    }
  }
  /// So that the log no longer has what is applied now.
  void fill() {
    for (int times = 0; times < 12; ++times) write("more");
    group.run_for(1s);
  }
  Verdict verdict(NodeId id) { return status(id).comparison.value_or(StateComparison{}).verdict; }
  std::vector<std::string> files(NodeId id, const std::string& ending) {
    std::vector<std::string> names = group.node(id).disk.files().list().value();
    std::erase_if(names, [&](const std::string& name) { return !name.ends_with(ending); });
    return names;
  }

  const bool is_durable;
  const TunedOptions options;
  std::map<NodeId, Text> text;
  HandGroup group;
  std::string expected;
  int writes = 0;
  NodeId leader, follower, third;
};

}  // namespace raft::test::texts
