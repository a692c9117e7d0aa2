// The state of the checkers, which know more than any node.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include <libraft/status.hpp>
#include "core/core.hpp"
#include "protocol/message.hpp"
#include "replica/ports.hpp"
#include "sim/checkers/committed_log.hpp"
#include "sim/checkers/disk_view.hpp"
#include "sim/checkers/followed_log.hpp"
#include "sim/checkers/report.hpp"

namespace raft::sim {

/// What the checkers read from a core after a step. They compare it with the step before.
struct Sight {
  Term term;
  NodeId vote;
  RoleNow role = RoleNow::follower;
  NodeId leader;
  bool leader_lost = false;
  Index commit;
  Index applied;
  Index handed_out;
  Instant clock{};          ///< The latest that it was told.
  Instant deadline{};       ///< For its next election.
  Instant contact{};        ///< With its leader; Core::stood_still() moves both by as much.
  Index term_start;         ///< Of a leader: its no-op.
  ReadRound begun;          ///< Of a leader: the newest read round,
  ReadRound confirmed;      ///< and the newest of those that ended well.
  bool hears_copy = false;  ///< A leader has a peer that says that its directory is a copy.

  bool leads() const { return role == RoleNow::leader; }
};

Sight look_at(const core::Core& core);

/// One node, over all its processes.
struct WatchedNode {
  NodeId id;
  InstanceId instance;
  const core::Core* core = nullptr;  ///< Null while it is down, as is the storage.
  const replica::Storage* storage = nullptr;
  const DiskView* disk = nullptr;  ///< Null before the first life, and once forgotten.
  std::uint64_t disk_version = 0;
  EntryId disk_last;
  std::uint64_t erasures = 0;  ///< Of its log, as of its last start.

  // As of the last look.
  FollowedLog log;  ///< Stays while the node is down.
  Sight seen;
  MembershipPtr in_force;

  /// What it has promised to others, and must keep after every restart.
  struct Promises {
    Term term;
    std::map<Term, NodeId> votes;
    EntryId acknowledged;  ///< The term of the newest acknowledgement, and its match.
  } promises;
  bool disk_failed = false;  ///< The node knows it; until its process ends.

  /// Its promises of these lives are void: the directory was lost or rolled back.
  std::optional<InstanceId> forgotten;
  Index forgotten_upto;  ///< Nothing above was in any log then.

  /// As a follower, by its own clock.
  std::optional<Instant> leader_heard;
  Duration timeout_drawn{0};  ///< For its election timer,
  int timeout_repeats = 0;    ///< and how often before just the same.
  Instant lease_promised_until{};
  struct LeaseAnswer {
    Term term;
    PeerSession session;
    ReadRound round;
    Duration asked;
  };
  std::map<NodeId, LeaseAnswer> lease_asked;
  /// By candidate and term: whether the pre-vote could be granted when it was asked for.
  std::map<std::pair<NodeId, Term>, bool> pre_votes;

  /// As a leader of the present term.
  std::map<NodeId, Instant> heard;     ///< When each peer last answered within its session.
  std::map<NodeId, ReadRound> rounds;  ///< The newest that each peer has confirmed.
  ReadRound round_sent;
  std::optional<Instant> unheard_since;  ///< No majority has answered for an election timeout.

  struct Traffic {
    std::uint64_t owed = 0;      ///< Requests that are not answered yet.
    std::uint64_t sent = 0;      ///< In this step.
    std::uint64_t answered = 0;  ///< Of these, answers.
    std::uint64_t received = 0;
    std::uint64_t heartbeats = 0;   ///< In all, with their answers.
    std::uint64_t chunk_bytes = 0;  ///< In all.
    std::uint64_t news = 0;         ///< In all: what was more than a heartbeat or its answer.
  };
  std::map<NodeId, Traffic> traffic;
  bool has_traffic = false;         ///< In this step.
  std::uint64_t last_question = 0;  ///< The last request that it passed on in this life.

  Index machine;                    ///< Up to where its machine is.
  std::optional<Index> restorable;  ///< What a power cut leaves of the machine, if it was told.

  bool is_forgotten() const { return forgotten == instance; }
};

struct Ghost {
  Report report;
  std::map<NodeId, WatchedNode> nodes;
  CommittedLog committed;
  std::map<Term, NodeId> leaders;
  std::map<Term, InstanceId> leading_directories;

  struct Known {
    std::uint64_t entry;
    std::uint64_t chain;
  };
  std::map<EntryId, Known> entries;  ///< Every entry that ever was in any log.
  Index longest;                     ///< The highest index among them.

  // Machines.
  struct Effect {
    std::uint64_t command;
    std::uint64_t reply;
    std::uint64_t remembered = reply;
  };
  std::map<Index, Effect> effects;  ///< Of apply() and of on_time().
  /// Whether the first machine that passed each no-op entry was told the time there.
  std::map<Index, bool> told;
  std::map<Index, std::optional<LogTime>> deadlines;  ///< Of the state at each index.
  std::map<std::uint64_t, std::set<Index>> executed;  ///< Where each session's request ran.
  std::set<Index> put_off;                            ///< Where a command was refused for now.
  std::map<Index, std::uint64_t> states;
  std::map<Index, std::uint64_t> user_reads;
  std::map<Index, std::uint64_t> metas;  ///< Sessions and memberships.
  /// Length and checksum: with everything that is replicated in them.
  std::map<EntryId, std::pair<std::uint64_t, std::uint32_t>> snapshots;
  std::map<EntryId, std::uint64_t> snapshot_digests;
  bool allows_unequal_snapshots = false;

  // Clients.
  std::map<std::uint64_t, std::uint64_t> requests;  ///< The command of each.
  std::set<std::uint64_t> refused;                  ///< Commands that are never to be seen.
  /// How many requests have the same command: which of them took effect cannot be told.
  std::map<std::uint64_t, std::uint64_t> requests_of;
  /// How often each command without a session was committed.
  std::map<std::uint64_t, std::uint64_t> plain_commits;
  std::uint64_t last_read = 0;
  std::map<std::uint64_t, Index> reads;  ///< Under way, with what was committed when they began.

  /// Snapshots offered: sender, term, session, last index; and how long they are.
  std::map<std::tuple<NodeId, Term, PeerSession, Index>, std::uint64_t> offers;
};

/// Whether the node's disk holds the entry, or held it in a life that does not count any more.
bool is_held(const Ghost& ghost, NodeId node, EntryId id);

std::string node_name(NodeId node);

}  // namespace raft::sim
