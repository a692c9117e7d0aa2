// The checks, by the file that contains them. The ids are those of docs/internals/invariants.md.
#pragma once

#include "protocol/message.hpp"
#include "protocol/service.hpp"
#include "sim/checkers/ghost.hpp"

namespace raft::sim {

// --- election.cpp: terms, roles and timers of one node after each step (E1, E2, E5, E7, E8, E11,
// E12, E13, M5, M7).

void check_election(Ghost& ghost, WatchedNode& node, const Sight& now);
/// Of a leader or a candidate: it may be one, and behaves as one (E8, E11, M5, M7).
void check_role(Ghost& ghost, const WatchedNode& node, const Sight& now);
/// The node sends or acts as the leader of a term: no other data directory may (E1).
void claims_term(Ghost& ghost, const WatchedNode& node, Term term);
/// At the start of a life: what was promised in earlier ones is kept (E5, D3).
void check_promises_kept(Ghost& ghost, const WatchedNode& node);

// --- logs.cpp: a node's log, followed entry by entry (L1 to L4, L6, M1, P1, P2, M9).

/// At the start of a life: all entries are read from the disk and compared with what they were.
void reread_log(Ghost& ghost, WatchedNode& node);
/// Reads the changes since the last step, mostly none. Returns whether there were any.
bool follow_log(Ghost& ghost, WatchedNode& node);
/// The membership in force is the newest in the log, else that of its base.
void check_membership_in_force(Ghost& ghost, WatchedNode& node);

// --- commits.cpp: commit indexes (L5, L7, C1, C4, C6), from which the committed log is learnt.

/// Learns how far the node has committed since the last step.
void follow_commit(Ghost& ghost, WatchedNode& node, const Sight& now);
/// The order of a log's indexes (applied, commit, last), and that they never go back while a
/// process runs.
void check_marks(Ghost& ghost, const WatchedNode& node, const Sight& now);
/// A leader commits what it may as soon as it may.
void check_commit_is_prompt(Ghost& ghost, const WatchedNode& node, const Sight& now);

// --- electable.cpp: C2, the strongest of all: no node without a committed entry could win an
// election now, even if every voter lost what it has not yet synced.

/// The node in its present state, if it is up.
void check_electable_now(Ghost& ghost, const WatchedNode& node);
/// The node as a power cut would leave it.
void check_electable_after_power_cut(Ghost& ghost, const WatchedNode& node);
/// Both checks, for all nodes.
void check_electable(Ghost& ghost);

// --- memberships.cpp: which membership may follow which (M3, M6, M8), and what a leader's log may
// hold of them (M2).

/// Two consecutive ones of a log: every change of voters is joint, is left once, and no id changes
/// hands without having been removed.
void check_succession(Report& report, const Membership& before, const Membership& after);
/// One change at a time, none before an entry of the leader's own term is committed.
void check_changes(Ghost& ghost, const WatchedNode& leader, const Sight& now);
/// A leader that knows what is committed leaves a committed joint membership at once (M6), unless
/// it has asked a successor to campaign, or each new voter lacks the entry or declines to lead.
void check_leaving(Ghost& ghost, const WatchedNode& leader, const Sight& now);
/// Of the base that a node's log begins at, or that is offered (P1, M9).
void check_snapshot_meta(Ghost& ghost, NodeId node, const SnapshotMeta& meta);

// --- limits.cpp: what a leader believes of its peers, and that nothing grows without bound (T1,
// T3, T4, D10).

/// One peer as a leader sees it whose log ends at `last` and is committed up to `commit`.
void check_peer(Report& report, const core::Progress& peer, const core::Options& options,
                Index last, Index commit);
/// Behind a turn no more of the log is in memory than allowed, but for what no disk has yet.
void check_cache(Ghost& ghost, const WatchedNode& node);
void check_peers(Ghost& ghost, const WatchedNode& node);
void check_limits(Ghost& ghost, const WatchedNode& node, const Sight& now);

// --- claims.cpp: what a message claims as it leaves: nothing that a power cut could make untrue
// (D2), nothing that contradicts what was said before (E2 to E4, E10, T2, T7, T8, C3, D5, R4, R6,
// R7, P1, P6, M9).

void check_claims(Ghost& ghost, WatchedNode& node, const Message& message);
/// Chunks of snapshots, and the numbers of questions.
void check_claims(Ghost& ghost, WatchedNode& node, const ServiceMessage& message);

// --- reads.cpp: linearizable reads (R1 to R6, M4).

/// The rounds that a leader has begun and believes confirmed.
void check_read_rounds(Ghost& ghost, const WatchedNode& node, const Sight& now);
/// No lease runs once another leads a later term, in true time.
void check_lease(Ghost& ghost, const WatchedNode& node, const Sight& now);
/// Whether a machine that has applied so much lacks a command up to the index.
bool lacks_commands(const Ghost& ghost, Index applied, Index upto);
/// The answer to a client's read, which began when so much was committed.
void check_read(Ghost& ghost, NodeId node, Index committed, Index applied, Index read_index);

// --- machines.cpp: the users' state machines (C5, C6, C7, D6, D8, P3, P4, W1).

void check_applied(Ghost& ghost, WatchedNode& node, Index index, std::uint64_t command,
                   std::uint64_t reply);
void check_state(Ghost& ghost, const WatchedNode& node, Index index, std::uint64_t digest,
                 const char* invariant);
/// Of a machine's sessions and membership.
void check_meta(Ghost& ghost, NodeId node, Index index, std::uint64_t digest);
/// Made anywhere up to one entry, it is the same byte for byte. `digest` covers the file's
/// content. It is absent for an offer, which has only the file's length and CRC.
void check_snapshot(Ghost& ghost, NodeId node, const SnapshotInfo& snapshot,
                    std::optional<std::uint64_t> digest = {});
void check_restored(Ghost& ghost, WatchedNode& node, Index index, std::uint64_t digest);

// --- clients.cpp: what clients are told (D1, D6, D7).

void check_acknowledged(Ghost& ghost, std::uint64_t request, EntryId id, std::uint64_t reply);
void check_refused(Ghost& ghost, std::uint64_t request);

}  // namespace raft::sim
