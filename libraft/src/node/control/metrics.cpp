// The names and labels of the metrics are interface: kvserver serves them too. A browser of
// metrics shows each help text alone, so none may refer to its neighbour.
#include <libraft/metrics.hpp>

#include <algorithm>
#include <array>
#include <chrono>
#include <functional>
#include <span>

#include <libraft/metrics_page.hpp>

namespace raft {
namespace {

using metrics::label;
using metrics::peer_label;

double seconds_of(Duration duration) { return std::chrono::duration<double>(duration).count(); }

struct Bucket {
  /// The largest value that counts. It is one below a power of two, so that no bucket of Histogram
  /// is cut in two.
  std::uint64_t at_most;
  double bound;  ///< What the label `le` says.
};

/// From 16 us to 16 s. Times are recorded in whole microseconds, so "at most 1023" means "below
/// 1.024 ms".
constexpr auto time_buckets = [] {
  std::array<Bucket, 21> buckets{};
  for (std::size_t i = 0; i < buckets.size(); ++i) {
    const std::uint64_t bound = std::uint64_t{16} << i;
    buckets[i] = {bound - 1, static_cast<double>(bound) * 1e-6};
  }
  return buckets;
}();
constexpr std::array<Bucket, 7> batch_buckets{
    {{1, 1}, {3, 3}, {7, 7}, {15, 15}, {63, 63}, {255, 255}, {1023, 1023}}};

/// Prometheus requires all samples of a family to stand together, so each family visits all groups.
class NodeMetrics {
 public:
  NodeMetrics(const std::vector<Status>& groups, const TransportStatus& transport)
      : groups_(groups), transport_(transport) {}

  std::string text() && {
    write_state();
    write_versions();
    write_counters();
    write_integrity();
    write_peers();
    write_member_health();
    write_transport();
    return page_.take();
  }

 private:
  using Text = std::string_view;
  using Number = std::uint64_t;

  void family(Text name, Text type, Text help, const std::function<void(const Status&)>& samples) {
    page_.family(name, type, help);
    for (const Status& status : groups_) {
      page_.set_group(status.group);
      samples(status);
    }
  }

  void gauge(Text name, Text help, Number (*value)(const Status&)) {
    family(name, "gauge", help, [&](const Status& status) { page_.sample(value(status)); });
  }

  void counter(Text name, Text help, Number Counters::*count) {
    family(name, "counter", help,
           [&](const Status& status) { page_.sample(status.counters.*count); });
  }

  void histogram(Text name, Text help, Histogram Counters::*field, std::span<const Bucket> buckets,
                 double unit) {
    family(name, "histogram", help, [&](const Status& status) {
      const Histogram& values = status.counters.*field;
      for (const Bucket& bucket : buckets) {
        page_.sample(values.at_most(bucket.at_most), label("le", metrics::decimal(bucket.bound, 6)),
                     "_bucket");
      }
      page_.sample(values.count(), label("le", "+Inf"), "_bucket");
      page_.sample(static_cast<double>(values.sum()) * unit, {}, "_sum");
      page_.sample(values.count(), {}, "_count");
    });
  }

  /// On the leader, `sample` gets each other member and its label.
  void peer_gauge(Text name, Text help,
                  const std::function<void(const Replication&, const std::string&)>& sample) {
    family(name, "gauge", help, [&](const Status& status) {
      for (const MemberStatus& member : status.members) {
        if (member.replication) sample(*member.replication, peer_label(member.id));
      }
    });
  }

  /// Leaves out the members whose health this node does not know.
  template <class Value>
  void health_gauge(Text name, Text help, Value value) {
    family(name, "gauge", help, [&](const Status& status) {
      for (const MemberStatus& member : status.members) {
        if (member.health) page_.sample(value(*member.health), peer_label(member.id));
      }
    });
  }

  void write_state() {
    gauge("raft_term", "The present term.", [](const Status& of) { return of.term.value; });
    family("raft_role", "gauge", "1 for the role that this node has now.", [&](const Status& of) {
      using enum RoleNow;
      for (const RoleNow role : {follower, pre_candidate, candidate, leader}) {
        page_.sample(Number{of.role == role}, label("role", to_string(role)));
      }
    });
    gauge("raft_leader_id", "The leader's node id, 0 while unknown.",
          [](const Status& of) { return of.leader.value; });
    gauge("raft_is_member", "1 if this node is a member of the group.",
          [](const Status& of) { return Number{of.is_member}; });
    gauge("raft_commit_index", "The index of the last entry that this node knows to be committed.",
          [](const Status& of) { return of.commit.value; });
    gauge("raft_applied_index", "The index of the last entry that this node has applied.",
          [](const Status& of) { return of.applied.value; });
    gauge("raft_first_index", "The index of the oldest entry in the log.",
          [](const Status& of) { return of.first_index.value; });
    gauge("raft_last_index", "The index of the newest entry in the log.",
          [](const Status& of) { return of.last_index.value; });
    gauge("raft_pending_proposals",
          "Commands and membership changes that this node has proposed and that have not finished "
          "yet.",
          [](const Status& of) { return Number{of.pending_proposals}; });
    gauge("raft_pending_reads", "Linearizable reads that wait for the leader's confirmation.",
          [](const Status& of) { return Number{of.pending_reads}; });
    family("raft_leader_contact_seconds", "gauge",
           "The time since this follower last heard from a leader, or since it started if it has "
           "heard from none.",
           [&](const Status& of) { page_.sample(seconds_of(of.since_leader_contact)); });
    gauge("raft_failed", "1 once this node has had a fatal error and cannot continue.",
          [](const Status& of) { return Number{of.failure.has_value()}; });
    gauge("raft_storage_full", "1 while this node is short of disk space or file descriptors.",
          [](const Status& of) { return Number{of.shortage.has_value()}; });
    gauge("raft_snapshot_failing", "1 while this node cannot write a snapshot.",
          [](const Status& of) { return Number{of.snapshot_failure.has_value()}; });
  }

  void write_versions() {
    const auto sample = [&](ClusterVersion version, const std::string& labels) {
      page_.sample(Number{version.library}, labels + label("part", "library"));
      page_.sample(Number{version.machine}, labels + label("part", "machine"));
    };
    family("raft_cluster_version", "gauge",
           "The current cluster version of the library and of the state machine.",
           [&](const Status& of) { sample(of.version, ""); });
    gauge("raft_version_held_back",
          "1 while a member keeps the cluster below this node's newest version.",
          [](const Status& of) { return Number{!of.version_waits_for.empty()}; });
    family("raft_member_accepted_version", "gauge",
           "The newest cluster version that each connected member allows.", [&](const Status& of) {
             for (const MemberStatus& member : of.members) {
               if (member.accepted) sample(*member.accepted, peer_label(member.id) + ",");
             }
           });
  }

  void write_counters() {
    family("raft_proposals_total", "counter", "Commands that this node has proposed, by result.",
           [&](const Status& of) {
             for (std::size_t code = 0; code < errc_count; ++code) {
               const Text result = code == 0 ? "applied" : to_string(static_cast<Errc>(code));
               page_.sample(of.counters.proposals[code], label("result", result));
             }
           });
    counter("raft_elections_started_total", "Elections that this node started.",
            &Counters::elections_started);
    counter("raft_elections_won_total", "Elections that this node won.", &Counters::elections_won);
    counter("raft_snapshots_taken_total", "Snapshots that this node has taken of its state.",
            &Counters::snapshots_taken);
    counter("raft_snapshots_sent_total", "Snapshots delivered to peers.",
            &Counters::snapshots_sent);
    counter("raft_snapshots_installed_total", "Snapshots received and installed.",
            &Counters::snapshots_installed);
    counter("raft_absurd_terms_total", "Messages ignored for a term far beyond this node's.",
            &Counters::absurd_terms);
    histogram("raft_propose_seconds", "The time from proposing a command until its result.",
              &Counters::propose_to_applied_us, time_buckets, 1e-6);
    histogram("raft_apply_seconds", "The time to apply one batch of log entries.",
              &Counters::apply_us, time_buckets, 1e-6);
    histogram("raft_sync_seconds", "The time to write and sync one batch of log entries.",
              &Counters::sync_us, time_buckets, 1e-6);
    histogram("raft_batch_entries", "Entries in one synced write of the log.",
              &Counters::batch_entries, batch_buckets, 1);
  }

  void write_integrity() {
    gauge("raft_healing", "1 while this node replaces its damaged data.",
          [](const Status& of) { return Number{of.damage.has_value()}; });
    counter("raft_healings_total", "How many times this node has replaced its damaged data.",
            &Counters::healings);
    counter("raft_comparisons_total", "Comparisons of the replicas that have ended.",
            &Counters::comparisons);
    family("raft_comparison_age_seconds", "gauge",
           "The time since the last comparison of the replicas ended.", [&](const Status& of) {
             // A split from before the start has no index, and its age is unknown.
             if (!of.comparison || of.comparison->index == Index{}) return;
             page_.sample(seconds_of(of.comparison->age));
           });
    family("raft_comparison_verdict", "gauge",
           "1 for the verdict of the last comparison of the replicas.", [&](const Status& of) {
             using enum StateComparison::Verdict;
             for (const auto verdict : {equal, outvoted, split, incomplete}) {
               page_.sample(Number{of.comparison && of.comparison->verdict == verdict},
                            label("verdict", to_string(verdict)));
             }
           });
    family("raft_comparison_absent", "gauge",
           "1 if the peer sent no hash in the last comparison of the replicas.",
           [&](const Status& of) {
             for (const MemberStatus& member : of.members) {
               const bool is_absent =
                   of.comparison && std::ranges::count(of.comparison->absent, member.id) != 0;
               page_.sample(Number{is_absent}, peer_label(member.id));
             }
           });
  }

  void write_peers() {
    peer_gauge("raft_peer_answered",
               "On the leader: 1 once the peer has acknowledged entries to this leader.",
               [&](const Replication& peer, const std::string& labels) {
                 page_.sample(Number{peer.has_answered()}, labels);
               });
    family("raft_peer_lag_entries", "gauge", "On the leader: entries not yet on a peer's disk.",
           [&](const Status& of) {
             for (const MemberStatus& member : of.members) {
               const std::optional<Replication>& peer = member.replication;
               if (!peer || !peer->has_answered()) continue;
               page_.sample(distance(peer->match, of.last_index), peer_label(member.id));
             }
           });
    peer_gauge("raft_peer_snapshot_failed",
               "On the leader: 1 while the peer fails to get a snapshot.",
               [&](const Replication& peer, const std::string& labels) {
                 page_.sample(Number{peer.snapshot_failed}, labels);
               });
    peer_gauge("raft_peer_round_trip_seconds",
               "On the leader: the smoothed round-trip time to the peer.",
               [&](const Replication& peer, const std::string& labels) {
                 if (peer.round_trip == Duration{0}) return;
                 page_.sample(seconds_of(peer.round_trip), labels);
               });
    peer_gauge("raft_peer_contact_seconds",
               "On the leader: the time since it last heard from the peer.",
               [&](const Replication& peer, const std::string& labels) {
                 if (!peer.has_answered()) return;
                 page_.sample(seconds_of(peer.since_contact), labels);
               });
  }

  void write_member_health() {
    family(
        "raft_member_health", "gauge", "1 for the state of a member, as this node knows it.",
        [&](const Status& of) {
          for (const MemberStatus& member : of.members) {
            using enum MemberState;
            for (const MemberState state : {ok, slow, storage_full, restoring, healing, silent}) {
              page_.sample(Number{state == member.state},
                           peer_label(member.id) + "," + label("state", to_string(state)));
            }
          }
        });
    health_gauge("raft_member_applied_index",
                 "The index of the last entry that a member has applied.",
                 [](const MemberHealth& health) { return health.applied.value; });
    health_gauge("raft_member_sync_seconds", "How long a member's log writes take.",
                 [](const MemberHealth& health) { return seconds_of(health.sync_time); });
    health_gauge("raft_member_apply_delay_seconds",
                 "How long committed entries wait until a member has applied them.",
                 [](const MemberHealth& health) { return seconds_of(health.apply_delay); });
  }

  void write_transport() {
    page_.family("raft_peer_connected", "gauge", "1 while the connection to the peer is up.");
    for (const TransportStatus::Peer& peer : transport_.peers) {
      page_.sample(Number{peer.connected}, peer_label(peer.id));
    }
    page_.counter("raft_connections_refused_total",
                  "Raft connections that either side has rejected during the handshake.",
                  transport_.connections_refused);
    page_.counter("raft_frames_rejected_total", "Malformed frames from other nodes.",
                  transport_.frames_rejected);
    page_.counter("raft_bytes_sent_total", "Bytes sent to other nodes.", transport_.bytes_sent);
    page_.counter("raft_bytes_received_total", "Bytes received from other nodes.",
                  transport_.bytes_received);
    page_.family("raft_certificate_end_seconds", "gauge",
                 "The earliest expiry (Unix time) of the Raft port's certificate and its CAs.");
    if (transport_.certificate)
      page_.sample(static_cast<Number>(transport_.certificate->expires_at));
  }

  const std::vector<Status>& groups_;
  const TransportStatus& transport_;
  metrics::Page page_;
};

}  // namespace

std::string metrics_text(const std::vector<Status>& groups, const TransportStatus& transport) {
  return NodeMetrics(groups, transport).text();
}

}  // namespace raft
