// Every option with its default and advice. Plain values, checked once at the start.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/membership.hpp>
#include <libraft/types.hpp>

namespace rocksdb {
class Cache;
class WriteBufferManager;
}  // namespace rocksdb

namespace raft {

enum class LogLevel : std::uint8_t { debug, info, warning, error };

/// Receives one line without a newline. May be called from any thread, one at a time.
using LogSink = std::function<void(LogLevel, std::string_view component, std::string_view line)>;

/// Heartbeats must be well below the election timeout, and that well above a round trip and a
/// disk sync. Most users should leave this alone.
struct Timing {
  Duration tick = std::chrono::milliseconds(10);
  Duration heartbeat = std::chrono::milliseconds(50);
  /// T: a follower waits for a random time in [T, 2T) before it campaigns.
  Duration election_timeout = std::chrono::milliseconds(500);
};

/// Limits on memory, in bytes unless the name says otherwise.
struct Limits {
  /// Of one command. It travels in one frame of 8 MiB: at most 1 KiB less than that.
  std::size_t command_bytes_max = std::size_t{4} << 20;
  /// Beyond: `busy`. So it is when the commands of waiting callers exceed this by 8 MiB.
  std::size_t uncommitted_bytes_max = std::size_t{64} << 20;
  std::size_t log_cache_bytes = std::size_t{32} << 20;  ///< In memory for peers that lag.
  std::size_t pending_proposals_max = 65536;            ///< Waiting callers; beyond: `busy`.
};

/// When the log is shortened.
struct Retention {
  /// A snapshot is due when the log since the last one exceeds this, or that snapshot's size if
  /// that is larger. Each node waits for up to half as much again, so that they take turns.
  std::size_t snapshot_log_bytes = std::size_t{64} << 20;
  /// A snapshot is also due after so many entries. Absent: 500'000, which grows with the state as
  /// `snapshot_bytes_per_entry` says.
  std::optional<std::uint64_t> snapshot_log_entries{};
  /// Entries kept below a snapshot, so that a follower a little behind needs no snapshot.
  std::uint64_t trailing_entries = 10'000;
  /// Log entries that a snapshot transfer still needs are kept. When they exceed this, or the
  /// snapshot's size if that is larger, the transfer is given up.
  std::size_t log_hold_bytes_max = std::size_t{1} << 30;
  /// Raises `snapshot_log_entries` to one entry for so many bytes of the last snapshot, so that a
  /// large state is written less often and a restart replays more. 0: that limit is fixed. Absent:
  /// 128 if that limit is absent too, and 0 otherwise.
  std::optional<std::size_t> snapshot_bytes_per_entry{};
  /// How much of the last snapshot's size counts where it raises `snapshot_log_bytes` and
  /// `snapshot_log_entries`, from 10 to 100. With less, a restart replays less log, but a large
  /// state is written more often, and a follower that was away needs a snapshot sooner. It has no
  /// effect on a durable machine.
  std::uint32_t snapshot_log_percent = 100;
  /// For commands that are batches: how many operations one has. Once the log exceeds
  /// `snapshot_log_bytes`, each counts as an entry for `snapshot_bytes_per_entry`, so that a
  /// restart does not replay millions of small ones. Runs beside apply(), and must not throw.
  std::size_t (*count_operations)(BytesView command) = nullptr;
};

/// How damage of the state machine is found and repaired. The same on all nodes; works from version
/// 2 of the library on.
struct Integrity {
  /// All replicas hash their state at the same index and compare the digests: see
  /// StateMachine::capture_for_digest(). One that differs from the majority fails with `corrupt`,
  /// or heals, and stays out of service after a restart. A state that came from another member's
  /// snapshot counts towards that majority only once a comparison has confirmed it. If no majority
  /// agrees, all go on and report it in Status::comparison.
  bool compare = false;
  /// By the log's clock. 0: only on Group::async_compare().
  Duration compare_every = std::chrono::hours(1);
  /// Limits how fast a comparison reads the state. With 0, it works for a quarter of the time, and
  /// pauses less if it would otherwise read under 16 MiB a second.
  std::size_t compare_bytes_per_second = 0;
  /// A replica whose state differs, is damaged, or is missing at the start, refuses requests with
  /// `healing` until it has restored the snapshot of a sound peer. It still votes and stores the
  /// log. A replica without peers fails as it does without this option.
  bool heal = false;
};

struct InitialMember {
  NodeId id{};
  std::string address{};  ///< "host:port" of its Raft port.
  Bytes attributes{};
};

/// How a node without data of the group founds or joins a cluster. A node that is a member already
/// ignores this, but asks at the addresses given here while a member is not connected.
struct Founding {
  /// Found a cluster of this node alone. Never do this on two nodes of one cluster. A node without
  /// a cluster first waits for two seconds. If members of an existing cluster dial it under its id,
  /// its former directory was lost, and `on_failure` reports `id_taken`.
  bool bootstrap = false;
  /// Join through any of these Raft addresses, as a learner that is promoted once caught up. Once
  /// the request is answered, only a start that names addresses here repeats it.
  std::vector<std::string> join{};
  /// Wait until a member adds this node.
  bool wait_to_be_added = false;
  /// The cluster that `join` must lead to, or in which `initial_members` found the group; absent:
  /// any. Groups that share no node need it, or they found different clusters.
  ClusterId cluster{};
  /// Alternative to all above: every node is started with the same list, and is a voter from the
  /// first entry on. The smallest id founds the cluster once all others have agreed;
  /// Status::waiting_for names the missing ones. `on_failure` reports `conflict` if lists differ or
  /// the nodes belong to different clusters. A founder without a cluster adopts that of the others.
  std::vector<InitialMember> initial_members{};
  /// A file with the bytes of Group::async_backup(): the cluster that this node founds begins with
  /// that state. It is verified as a whole first. A node that founds none does not look at it.
  std::string backup{};
  /// How long joining may take before `on_failure` reports `timed_out`. 0: for ever.
  Duration join_timeout{0};
  /// The cluster that this node founds begins with the data that its DurableStateMachine has
  /// already. The other nodes start empty and receive it as a snapshot.
  bool from_store = false;
  /// A cluster that begins with a backup advances the log's clock by the backup's age, so that what
  /// has expired since stays expired. Off: the clock continues from the backup's last entry.
  bool adds_backup_age = true;
};

// The four ways to start. Each gives a GroupOptions::founding, whose other fields may then be set.

/// All these nodes bootstrap one cluster together: "host:port" of each by id, the same on all.
inline Founding bootstrap_with(const std::map<std::uint64_t, std::string>& members) {
  Founding founding;
  for (const auto& [id, address] : members) founding.initial_members.push_back({{id}, address});
  return founding;
}

/// This node alone bootstraps a cluster, which others can then join.
inline Founding bootstrap_alone() { return {.bootstrap = true}; }

/// This node joins the cluster of the members at these addresses, and votes once it has caught up.
inline Founding join_through(std::vector<std::string> addresses) {
  return {.join = std::move(addresses)};
}

/// This node waits until a member adds it, by Server::add_member() or Group::async_add_member().
inline Founding wait_to_be_added() { return {.wait_to_be_added = true}; }

struct GroupOptions {
  GroupId group{};
  Founding founding{};
  /// Opaque bytes for this node's entry in the membership, at most 4 KiB.
  Bytes attributes{};
  Timing timing{};
  Limits limits{};
  Retention retention{};
  /// ReadLevel::lease asks no other node while the leader has heard from a majority lately. Trusts
  /// clocks to drift less than 10 %. The same on all nodes.
  bool lease_reads = false;
  /// A busy leader sends at once only to the quickest majority, and to the other nodes once a tick,
  /// which saves them most of their syncs. When a node of that majority stalls, requests wait up to
  /// a tick longer; stale reads on the others are up to a tick older. Off: all nodes get everything
  /// at once.
  bool thrifty = true;
  /// The newest version of the state machine that this program can run; it must run all earlier
  /// ones too. Increase it in each release that adds a command or changes what one does, and follow
  /// AppliedEntry::version in apply().
  std::uint32_t machine_version = 1;
  /// While a member has this set, the cluster is not raised above it, so that every node can go
  /// back to the release before. It does not lower the version of a cluster.
  std::optional<ClusterVersion> hold_version{};
  Integrity integrity{};
  /// A leader transfers leadership to a voter with a higher priority once that is healthy and
  /// caught up. A node with priority 0 campaigns only if no other one is elected; it is no witness,
  /// and needs the whole state like any other. See also Group::async_set_priority().
  std::uint32_t priority = 1;
  /// Among voters of equal priority each group prefers one, chosen by the group's id, so that the
  /// leaders of many groups spread over the nodes. The same on all nodes.
  bool spread_leaders = false;
  /// Asks each member every second how it is, so that followers too notice one that hangs or cannot
  /// serve: see Status::members.
  bool probe_members = false;
  /// A leader whose disk or state machine hangs, or is much slower than those of others, transfers
  /// leadership. Off: it stays, and sets the pace of the group.
  bool hand_over_when_slow = true;
};

/// PEM files for TLS between nodes. Both sides of a connection must have a certificate signed
/// by the authority. Names in it are not checked, for addresses change. So its owner may act as any
/// node, and the authority should sign for this cluster alone.
struct TlsFiles {
  /// This node's certificate, then intermediate ones. If it has an extended key usage, that must
  /// include both clients and servers.
  std::string certificate;
  std::string key;        ///< Its private key, without a password.
  std::string authority;  ///< One or more certificates; while the authority changes, old and new.
  /// A peer's certificate must have the common name of this node's, or one of these. A `*` in them
  /// stands for any text. "node 1" and "node 2" count as the same name.
  std::vector<std::string> peer_names{};
};

struct NodeOptions {
  NodeId id{};
  /// Created with mode 0700 when missing; locked against a second process. Takes at least
  /// 100 MB: 64 MiB are a reserve for a full disk.
  std::string data_dir{};
  /// "host:port" for other nodes. Port 0 takes a free one. Empty, with `advertise` set: the node
  /// opens no port, and gets its connections from Node::adopt().
  std::string listen{};
  /// The address that other nodes dial; empty: `listen` with the real port, which must not be
  /// 0.0.0.0 or [::] then.
  std::string advertise{};
  /// Absent: no encryption, and only loopback unless `trusts_network`. All nodes have it, or none.
  std::optional<TlsFiles> tls{};
  /// Threads for state machines that may block, for snapshots and for old log entries. While long
  /// jobs occupy all of them the node adds more, up to this number for each group.
  std::size_t worker_threads = 2;
  /// RocksDB memory shared with the user's own databases; null: libraft's own small ones.
  std::shared_ptr<rocksdb::Cache> block_cache{};
  std::shared_ptr<rocksdb::WriteBufferManager> write_buffer_manager{};
  LogSink log{};  ///< Empty: warnings and errors go to stderr.
  LogLevel log_level = LogLevel::info;
  /// Called at most once for each start of a group, on the node's executor, when the group has
  /// failed: storage or the state machine failed, its identity was refused, it was removed, or
  /// joining timed out. The node stays up to answer pending requests. With `stopped` it reports
  /// that one of its paths has come to name another directory; for group 0 if it runs none.
  std::function<void(GroupId, const Error&)> on_failure{};
  /// Called on the node's executor whenever a group of this node learns of another leader, which
  /// may be this node, or of none (0). The news may be out of date: of two leaders the one with the
  /// higher term is newer.
  std::function<void(GroupId, NodeId leader, Term term)> on_leader_change{};
  /// The directories of durable state machines that may be on other disks than `data_dir`. The node
  /// is short of space if any of these disks is. On another disk, the node keeps a file `reserve`
  /// of 64 MiB in the directory, if the directory exists when the node opens. The node stops if a
  /// disk is mounted over one of them.
  std::vector<std::string> store_dirs{};
  /// Lets a node without `tls` take connections beyond loopback. Any host that reaches its port can
  /// then take over the cluster. Off: Node::open() refuses such an address in `listen`, or in
  /// `advertise` for a shared port, and Node::adopt() refuses such a connection.
  bool trusts_network = false;
};

}  // namespace raft
