// Peers that lie. A core hears whatever can be decoded, from members, strangers and nodes that only
// claim to be members, while time passes and its disk confirms. It may refuse to go on with a peer,
// but it never breaks an invariant.
#include <chrono>
#include <cstdint>
#include <memory>
#include <utility>

#include <libraft/bytes.hpp>
#include "core/core.hpp"
#include "core/invariants.hpp"
#include "protocol/encoding.hpp"
#include "util/assert.hpp"

namespace raft::fuzz {
namespace {

constexpr NodeId own{1};

RecoveredLog log_of_three() {
  auto members = std::make_shared<Membership>();
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    members->members.push_back({{id}, {id, 7}, "", Role::voter, false, ""});
  }
  RecoveredLog log;
  log.hard_state = {Term{3}, NodeId{}, Index{3}, Duration{0}};
  log.base = {{Term{2}, Index{3}}, {}, {Index{1}, std::move(members)}};
  log.term_runs = {{Index{4}, Term{2}}, {Index{6}, Term{3}}};
  log.last = Index{7};
  return log;
}

class Node {
 public:
  Node() : core_(options(), {log_of_three(), Index{3}}, now_) {}

  void pass(Duration time) {
    now_ += time;
    core_.tick(now_);
    turn();
  }
  void receive(Message message, bool is_proven) {
    message.to = own;
    if (message.from == own) return;
    core_.receive(message, now_, is_proven);
    turn();
  }
  void propose() {
    static_cast<void>(core_.propose(Command{{}, 0, "x"}, now_));
    static_cast<void>(core_.request_read(false, now_));
    turn();
  }

 private:
  static core::Options options() {
    core::Options options;
    options.id = own;
    options.instance = {1, 7};
    options.boot = {1};
    return options;
  }

  // What is asked of the driver is done at once; old entries and snapshots are not to be had.
  void turn() {
    while (core_.has_ready()) {
      const core::Ready ready = core_.take_ready(now_);
      const auto violation = core::check_invariants(core_, previous_);
      RAFT_ASSERT(!violation, *violation);
      if (ready.persist) core_.persisted(ready.persist->number, now_);
      if (ready.restore) core_.applied(ready.restore->last.index);
      if (!ready.apply.empty()) core_.applied(ready.apply.back()->index);
      for (const core::SnapshotSend& wanted : ready.snapshot_to)
        core_.snapshot_failed(wanted.to, now_);
      if (ready.snapshot_wanted) core_.snapshot_received(*ready.snapshot_wanted, true, now_);
    }
  }

  Instant now_{std::chrono::hours(1)};
  core::Core core_;
  core::Previous previous_;
};

}  // namespace
}  // namespace raft::fuzz

/// input := (step:u8 [message:bytes])*; a step below 4 is a message: of a proven node or not.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace raft;
  util::Reader in({reinterpret_cast<const char*>(data), size});
  fuzz::Node node;
  while (in.remaining() > 0) {
    const std::uint8_t step = in.u8();
    if (step == 4) {
      node.propose();
    } else if (step > 4) {
      node.pass(std::chrono::milliseconds(10) * step);
    } else if (const auto message = decode<Message>(in.bytes())) {
      node.receive(*message, step % 2 == 0);
    }
  }
  return 0;
}
