// Figure 2: the persistent state is "updated on stable storage before responding to RPCs".
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "core/log.hpp"
#include "core/policy/pace.hpp"
#include "core/ready.hpp"

namespace raft::core {

/// Hands batches to the disk, and holds each message back until all that it claims is durable.
/// `hard` and `log` are always the node's present ones.
class WriteQueue {
 public:
  explicit WriteQueue(const HardState& on_disk) : written_hard_(on_disk), durable_hard_(on_disk) {}

  /// Sends a message as soon as all that it claims is on disk: now, or in a later persisted().
  void send_after_sync(Message&& message, const HardState& hard, const Log& log, Ready& ready);
  /// Hands out one batch, with the hard state and all entries that no batch holds yet.
  void stage(const HardState& hard, Log& log, Instant now, Ready& ready);
  /// All batches up to `number` are on disk.
  void persisted(std::uint64_t number, const HardState& hard, Log& log, Instant now,
                 Duration election_timeout, Ready& ready);
  /// Drops a vote that has not left yet. A new connection may lead to another data directory than
  /// the one that has asked.
  void withhold_vote(NodeId candidate, Ready& ready);
  /// Replaces the report in each answer that has not left yet.
  void renew_health(const Health& health, Ready& ready);
  void stood_still(Duration duration);

  /// The hard state as of the last batch that was handed out.
  const HardState& written() const { return written_hard_; }
  /// The hard state as of the last batch that was confirmed.
  const HardState& durable() const { return durable_hard_; }
  /// A batch was handed out and not yet confirmed.
  bool waits_for_disk() const { return !staged_.empty(); }
  /// When the oldest such batch was handed out.
  std::optional<Instant> writing_since() const {
    return staged_.empty() ? std::nullopt : std::optional(staged_.front().taken);
  }
  /// Messages that leave once all that they claim is on disk.
  const std::vector<Message>& claims() const { return claims_; }
  /// How long the writes of the log take.
  const Pace& pace() const { return pace_; }

 private:
  /// A batch that the driver has and the disk has not yet confirmed.
  struct Staged {
    std::uint64_t number;
    HardState hard_state;              ///< On disk after it.
    std::optional<SnapshotMeta> base;  ///< An installed snapshot.
    Index last;                        ///< The last entry on disk after it.
    Instant taken;
  };

  bool is_confirmed(const Message& message, const HardState& hard, const Log& log) const;
  void check_batch(const PersistWork& work, const HardState& hard, const Log& log) const;

  HardState written_hard_;
  HardState durable_hard_;
  std::deque<Staged> staged_;
  std::vector<Message> claims_;
  Pace pace_;
};

}  // namespace raft::core
