// A leader's state, made by hand, for tests of single policies. No Core is involved.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "core/leader.hpp"
#include "core/policy/leader_view.hpp"

namespace raft::core::policy_test {

using namespace std::chrono_literals;

inline constexpr Duration timeout = 500ms;
inline constexpr Instant start(1h);
inline constexpr NodeId n1{1}, n2{2}, n3{3}, n4{4}, n5{5};

inline InstanceId instance_of(NodeId id) { return {id.value, 1}; }

/// The learners are meant to be promoted.
inline Membership members(const std::vector<NodeId>& voters,
                          const std::vector<NodeId>& learners = {}) {
  Membership membership;
  membership.version.library = 5;
  for (const NodeId id : voters) membership.members.emplace_back(id, instance_of(id), "address");
  for (const NodeId id : learners) {
    membership.members.emplace_back(id, instance_of(id), "address", Role::learner, true);
  }
  return membership;
}

/// Returns a log without entries, whose base has the membership.
inline Log log_after(EntryId base, const Membership& membership) {
  RecoveredLog recovered;
  recovered.base = {base, {}, {base.index, std::make_shared<const Membership>(membership)}};
  recovered.last = base.index;
  return Log(recovered);
}

inline void append(Log& log, Term term, EntryBody body) {
  log.append(std::make_shared<Entry>(Entry{term, log.last_index().next(), {}, std::move(body)}));
}

inline void append(Log& log, Term term, const Membership& membership) {
  append(log, term, EntryBody(std::make_shared<const Membership>(membership)));
}

/// Node 1 has led for long. All peers are healthy and have the whole log, which ends at index 10.
struct Leading {
  explicit Leading(const Membership& membership = members({n1, n2, n3}))
      : log(log_after({Term{1}, Index{9}}, membership)) {
    append(log, Term{2}, Noop{});
    for (const Member& member : membership.members) {
      if (member.id == n1) continue;
      Progress progress({1}, Index{11}, Inflight(1 << 20, 10, timeout / 4), start);
      progress.accepted(Index{10}, Index{9}, Index{10}, start);
      progress.report.health = own;
      leader.peers.emplace(member.id, std::move(progress));
    }
  }

  Progress& peer(NodeId id) { return leader.peers.at(id); }
  const Membership& membership() const { return *log.membership().membership; }

  /// Lets time pass, in which the peers keep answering.
  void pass(Duration duration) {
    now += duration;
    for (auto& [id, progress] : leader.peers) progress.contact.answered({}, {}, now);
  }

  LeaderView view() const {
    return {n1, leader.peers, log, membership(), Index{10}, now, Instant{}, timeout, own};
  }

  Log log;
  Leader leader{Tuning{}};
  Instant now = start;
  Health own{Health::State::serving, Index{10}};
};

}  // namespace raft::core::policy_test
