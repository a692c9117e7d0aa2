// Commands that come faster than the state machine applies them.
#include "replica/requests/overload.hpp"

#include <catch2/catch.hpp>

#include "tests/libraft/replica/texts.hpp"

namespace raft::test::overload_cases {

using namespace texts;

struct Judged {
  void job(std::size_t commands, Duration took) { overload.applied(commands, took, now += took); }
  bool refuses(std::uint64_t backlog, Duration time_left, Duration waited = {}) const {
    return overload.is_too_late(backlog, waited, time_left, now);
  }

  replica::Overload overload{500ms};
  Instant now{1h};
};

TEST_CASE("a machine that is behind gets what it can apply within the deadline", "[overload]") {
  Judged machine;
  machine.job(1, 25ms);
  machine.job(40, 1s);
  CHECK_FALSE(machine.refuses(1000, 1s));
  machine.job(40, 1s);
  CHECK_FALSE(machine.refuses(25, 1s));
  CHECK(machine.refuses(35, 1s));
  CHECK_FALSE(machine.refuses(35, 2s));
  SECTION("until it is quick again") { machine.job(10, 1ms); }
  SECTION("until it has been idle for an election timeout") { machine.now += 600ms; }
  SECTION("also once the first job after that idle time has ended") {
    machine.now += 600ms;
    machine.job(1, 25ms);
  }
  CHECK_FALSE(machine.refuses(1000, 1s));
}

TEST_CASE("a burst is admitted if jobs take long whatever their size", "[overload]") {
  Judged machine;
  for (const std::size_t commands : {1U, 2U, 3U}) machine.job(commands, 400ms);
  CHECK_FALSE(machine.refuses(10'000, 1s));
}

TEST_CASE("two short pauses foretell no long wait", "[overload]") {
  Judged machine;
  for (int times = 0; times < 2; ++times) machine.job(2, 200ms);
  CHECK_FALSE(machine.refuses(10'000, 30s));
}

TEST_CASE("commands are refused once the machine has stood for a whole deadline", "[overload]") {
  const Judged machine;
  CHECK_FALSE(machine.refuses(1, 1s, 900ms));
  CHECK(machine.refuses(1, 1s, 1s));
  CHECK_FALSE(machine.refuses(1, 1ms, 5ms));
}

TEST_CASE("the commands that wait for the machine are limited in bytes", "[overload]") {
  TunedOptions options;
  options.limits.uncommitted_bytes_max = 8000;
  options.tuning.apply_bytes_max = 2000;
  options.hand_over_when_slow = false;
  Texts t(true, options);
  const NodeId through = GENERATE(true, false) ? t.leader : t.follower;
  t.group.hold_jobs(t.leader);
  int done = 0;
  int busy = 0;
  for (int sent = 0; sent < 30; ++sent) {
    t.group.replica(through).propose({{}, 0, Bytes(1000, 'x')}, replica::never,
                                     [&](const Result<Applied>& result) {
                                       done += result ? 1 : 0;
                                       busy += !result && result.code() == Errc::busy ? 1 : 0;
                                     });
    t.group.run_for(10ms);
  }
  CHECK(busy >= 20);
  t.group.release_jobs();
  t.group.settle();
  CHECK(t.write_through(through, "served again"));
  CHECK(done >= 9);
  CHECK(done + busy == 30);
}

// Catches a leader that goes on with a chain after a refusal which the sender never hears of.
TEST_CASE("a refused command whose refusal is lost is not passed by a later one", "[overload]") {
  TunedOptions options;
  options.limits.uncommitted_bytes_max = options.tuning.apply_bytes_max = 1000;
  options.hand_over_when_slow = false;
  Texts t(true, options);
  const auto propose = [&](NodeId through, Command command) {
    t.group.replica(through).propose(std::move(command), replica::never,
                                     [](const Result<Applied>&) {});
    t.group.run_for(20ms);
  };
  t.group.hold_jobs(t.leader);
  for (int sent = 0; sent < 3; ++sent) propose(t.leader, {{}, 0, Bytes(900, 'x')});
  t.group.loses = [](const ServiceMessage& message) {
    return std::holds_alternative<ProposeReply>(message.body);
  };
  propose(t.follower, {"one", 1, "first"});
  t.group.release_jobs();
  t.group.settle();
  REQUIRE(t.text[t.leader].content.ends_with("x"));
  propose(t.follower, {"other", 1, "second"});
  t.group.loses = nullptr;
  t.group.isolate(t.follower);
  t.group.reconnect();
  t.group.run_for(2s);
  CHECK(t.text[t.leader].content.ends_with("firstsecond"));
}

// Catches a far follower whose chains each begin with a command that expires on the way.
TEST_CASE("a refused command is sent again only if it has enough time left", "[overload]") {
  Texts t(false, {});
  std::vector<RequestId> sent;
  t.group.loses = [&](const ServiceMessage& message) {
    const auto* request = std::get_if<ProposeRequest>(&message.body);
    if (request != nullptr) sent.push_back(request->id);
    return request != nullptr;
  };
  const bool has_time = GENERATE(false, true);
  const auto told = HandGroup::nobody();
  replica::Replica& follower = t.group.replica(t.follower);
  follower.propose(
      {{}, 0, "far"}, t.group.node(t.follower).driver.time + (has_time ? 1500ms : 1000ms),
      [told](const Result<Applied>& result) { *told = result ? Result<void>() : result.error(); });
  t.group.run_for(210ms);
  ProposeReply refusal;
  refusal.id = sent.at(0);
  refusal.error = static_cast<std::uint8_t>(Errc::not_leader);
  follower.receive(ServiceMessage{t.leader, t.follower, refusal}, {});
  CHECK(t.await(told).code() == (has_time ? Errc::unknown_outcome : Errc::busy));
  CHECK(sent.size() == (has_time ? 2U : 1U));
}

TEST_CASE("a new leader that is behind refuses a command with a session too", "[overload]") {
  Texts t(true, {});
  for (const NodeId id : t.group.ids()) t.group.hold_jobs(id);
  t.group.replica(t.leader).propose({{}, 0, "x"}, replica::never, [](const Result<Applied>&) {});
  t.group.run_for(2s);
  t.group.replica(t.leader).transfer_leadership(t.follower, [](const Result<void>&) {});
  replica::Replica& successor = t.group.replica(t.follower);
  REQUIRE(t.group.run_until([&] { return successor.core().is_leader(); }));
  const auto told = HandGroup::nobody();
  successor.propose(
      {"one", 1, "late"}, t.group.node(t.follower).driver.time + 1s,
      [told](const Result<Applied>& result) { *told = result ? Result<void>() : result.error(); });
  CHECK(t.await(told).code() == Errc::busy);
}

TEST_CASE("commands are refused behind a read that has lasted a whole deadline", "[overload]") {
  Texts t(true, {});
  t.group.hold_jobs(t.leader);
  replica::Replica& leader = t.group.replica(t.leader);
  leader.read(
      ReadLevel::stale, replica::never, [](Index) {}, [](const Result<void>&) {});
  t.group.run_for(2s);
  const auto told = HandGroup::nobody();
  leader.propose(
      {{}, 0, "late"}, t.group.node(t.leader).driver.time + 1s,
      [told](const Result<Applied>& result) { *told = result ? Result<void>() : result.error(); });
  CHECK(t.await(told).code() == Errc::busy);
}

}  // namespace raft::test::overload_cases
