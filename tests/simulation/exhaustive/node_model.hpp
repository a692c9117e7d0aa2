// One node of the explored cluster: a real core, its disk, and what must be remembered of both.
#pragma once

#include <bit>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/core.hpp"
#include "core/invariants.hpp"
#include "tests/libraft/core/stored_entries.hpp"
#include "tests/libraft/core/violation.hpp"
#include "tests/simulation/exhaustive/bounds.hpp"

namespace raft::exhaustive {

using test::Violation;

/// Messages that differ only in a reading of the log's clock have one number, so none may carry it.
inline Message without_log_time(Message message) {
  std::visit(
      [](auto& body) {
        if constexpr (requires { body.mark.time; }) body.mark.time.reset();
        if constexpr (requires { body.estimate; }) body.estimate = {};
      },
      message.body);
  return message;
}

/// What tells a message from others: neither a clock nor its sender's health does.
inline Message without_readings(const Message& message) {
  Message bare = without_log_time(message);
  bare.clock = {};
  std::visit(
      [](auto& body) {
        if constexpr (requires { body.mark.health; }) body.mark.health = {};
      },
      bare.body);
  return bare;
}

/// All that can happen to a node. The argument is a message's number, a count of batches, the
/// ordinal of a command, a peer's id, or a Read.
enum class InputKind : std::uint8_t {
  deliver,
  deliver_late,  ///< After an election timeout in which nothing came.
  persist,       ///< The oldest so many batches reach the disk, and one confirmation the core.
  time_out,      ///< Its clock passes every deadline: it campaigns, or gives up what it waited for.
  tick,          ///< A leader sends heartbeats.
  propose,
  change,
  transfer,
  crash,  ///< And restart; so many batches that were not confirmed had reached the disk.
  lose_peer,
  connect_peer,
  read,          ///< At this node, or forwarded to it.
  forward_read,  ///< To its leader. This changes only the network.
  erase,         ///< As a crash, but only a tombstone is left, and the replica stays stopped.
  join,          ///< It starts on the tombstone.
};

/// A linearizable read.
struct Read {
  std::uint8_t committed = 0;  ///< The highest commit index of any node when it began.
  std::uint8_t asker = 0;      ///< The id of the follower that has forwarded it, or 0.

  bool operator==(const Read&) const = default;
};

inline std::uint32_t argument_of(Read read) { return std::bit_cast<std::uint16_t>(read); }
inline Read read_in(std::uint32_t argument) {
  return std::bit_cast<Read>(static_cast<std::uint16_t>(argument));
}

struct Input {
  InputKind kind = InputKind::deliver;
  std::uint32_t argument = 0;

  bool operator==(const Input&) const = default;
};

/// What came of an input.
struct Reaction {
  bool accepted = true;  ///< A request may be refused.
  std::vector<Message> sent;
};

/// An entry that this node once knew to be committed, and the term in which it first did.
struct Witnessed {
  EntryPtr entry;
  Term seen_in;
};

/// A term that this node led, and the log that it was elected with.
struct Led {
  Term term;
  std::vector<EntryPtr> log;  ///< From index 1 on.
};

/// A value; copied to try what would happen. Entries are applied, and old entries fetched, in the
/// turn that asks for it (moves.hpp says why that loses nothing).
///
/// react() throws Violation if the node breaks a rule that needs no other node: the simulator's
/// checkers judge it alone.
class NodeModel {
 public:
  NodeModel(const Bounds& bounds, NodeId id);

  Reaction react(const Input& input, const Message* message);

  /// Everything that its future depends on, and nothing else: equal digests, equal futures.
  Bytes digest() const;
  /// Its leader was heard so recently that it would elect no other.
  bool hears_leader() const;
  /// It does not know that node, and has heard another leader so recently that it would not follow.
  bool ignores_leader(NodeId stranger) const;

  NodeId id() const { return options_.id; }
  const core::Core& core() const { return *core_; }
  const sim::DiskView& disk() const { return disk_; }
  const test::StoredEntries& stored() const { return stored_; }
  std::size_t waiting_batches() const { return batches_.size(); }
  bool is_stopped() const { return is_stopped_; }
  /// Each from index 1 on.
  const std::vector<std::vector<EntryPtr>>& erased_logs() const { return erased_logs_; }
  /// Over all its lives.
  const std::vector<Led>& led() const { return led_; }
  /// From index 1 on, over all its lives.
  const std::vector<Witnessed>& witnessed() const { return witnessed_; }
  /// Entry of its present log; from the disk if the core has let go of it.
  EntryPtr entry(Index index) const;

 private:
  struct Batch {
    PersistWork work;
    Instant taken;
  };

  /// Private fields of the core, followed from outside for the digest.
  struct Mirror {
    HardState handed_out;                 ///< In the last batch that held one.
    std::uint64_t last_session = 0;       ///< The highest number given to a peer.
    std::optional<Index> removed_by;      ///< The membership that does not name it any more.
    std::map<NodeId, bool> votes;         ///< Answers to the present campaign.
    std::optional<Instant> asking_since;  ///< For pre-votes.
    /// When the log's time was 0, by the clock of each term that it has led. A later election may
    /// continue that clock.
    std::map<Term, Instant> clocks;
    /// The ends of the appends under way, and when they left.
    std::map<NodeId, std::deque<std::pair<Index, Instant>>> inflight;
  };

  void start(Reaction& reaction);
  void deliver(const Message& message);
  bool begin_read(Read read);
  void end_read(const core::ReadGrant& grant);
  void stop(std::size_t kept);
  void erase();
  void pump(Reaction& reaction);
  void carry_out(core::Ready ready, Reaction& reaction);
  void write(const PersistWork& work);
  void persist(std::size_t batches);
  void damage_disk();
  MembershipChange planned_change() const;
  bool has_recent_contact() const;

  /// From here to the end of pump() the checkers see the node.
  void watch();
  void stop_watching();
  sim::WatchedNode& watched() { return ghost_->nodes.at(id()); }
  void look();
  void witness();
  void remember(const Witnessed& known);
  void follow_election();
  std::vector<EntryPtr> whole_log() const;
  void check_log(const std::vector<EntryPtr>& before, const Message* message) const;

  void follow(const core::Note& note);
  void follow(const Message& message);
  void follow_sent(const Message& message);
  void follow_peers();

  Bounds bounds_;
  core::Options options_;
  Instant now_;  ///< Its own clock; it moves only where an input says so.
  sim::DiskView disk_;
  test::StoredEntries stored_;  ///< On that disk.

  // One life.
  std::optional<core::Core> core_;  ///< Always there; optional because a core cannot be assigned.
  core::Previous previous_;
  std::deque<Batch> batches_;  ///< Handed over, not confirmed.
  /// By ticket: the index that the reads which wait for a round must cover.
  std::map<std::uint64_t, Index> reads_;
  Mirror mirror_;
  /// Erased and not yet started. It keeps its connections, but misses what arrives meanwhile.
  bool is_stopped_ = false;

  // All lives.
  std::vector<std::vector<EntryPtr>> erased_logs_;
  std::vector<Led> led_;
  std::vector<Witnessed> witnessed_;
  sim::WatchedNode::Promises promised_;  ///< Its vote in the newest term only.

  /// What the checkers know, during a reaction.
  std::optional<sim::Ghost> ghost_;
};

/// Voters at the start, and whoever is to be added.
std::size_t node_count(const Bounds& bounds);

}  // namespace raft::exhaustive
