// The names, labels and help texts of the metrics are interface: kvserver serves them too.
#include <libraft/metrics.hpp>

#include <algorithm>
#include <array>
#include <chrono>
#include <functional>
#include <span>

#include <libraft/detail/diagnosis.hpp>
#include <libraft/detail/metrics_page.hpp>

namespace raft {
namespace {

using detail::has_answered;
using detail::label;
using detail::peer_label;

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
        page_.sample(values.at_most(bucket.at_most), label("le", detail::decimal(bucket.bound, 6)),
                     "_bucket");
      }
      page_.sample(values.count(), label("le", "+Inf"), "_bucket");
      page_.sample(static_cast<double>(values.sum()) * unit, {}, "_sum");
      page_.sample(values.count(), {}, "_count");
    });
  }

  void peer_gauge(Text name, Text help, const std::function<void(const PeerStatus&)>& sample) {
    family(name, "gauge", help,
           [&](const Status& status) { std::ranges::for_each(status.peers, sample); });
  }

  /// Leaves out the members whose health this node does not know.
  template <class Value>
  void health_gauge(Text name, Text help, Value value) {
    family(name, "gauge", help, [&](const Status& status) {
      for (const MemberVersion& member : status.member_versions) {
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
    gauge("raft_is_member", "Whether the membership names this node.",
          [](const Status& of) { return Number{of.is_member}; });
    gauge("raft_commit_index", "The last entry known to be committed.",
          [](const Status& of) { return of.commit.value; });
    gauge("raft_applied_index", "The last entry applied here.",
          [](const Status& of) { return of.applied.value; });
    gauge("raft_first_index", "The oldest entry still in the log.",
          [](const Status& of) { return of.first_index.value; });
    gauge("raft_last_index", "The newest entry in the log.",
          [](const Status& of) { return of.last_index.value; });
    gauge("raft_pending_proposals", "Writes that wait for their entry.",
          [](const Status& of) { return Number{of.pending_proposals}; });
    gauge("raft_pending_reads", "Reads that wait for their barrier.",
          [](const Status& of) { return Number{of.pending_reads}; });
    family("raft_leader_contact_seconds", "gauge", "Since a follower heard from the leader.",
           [&](const Status& of) { page_.sample(seconds_of(of.since_leader_contact)); });
    gauge("raft_failed", "1 once this node cannot go on.",
          [](const Status& of) { return Number{of.failure.has_value()}; });
    gauge("raft_storage_full", "1 while space or descriptors for the log or the keys are short.",
          [](const Status& of) { return Number{of.shortage.has_value()}; });
    gauge("raft_snapshot_failing", "1 while this node cannot write a snapshot.",
          [](const Status& of) { return Number{of.snapshot_failure.has_value()}; });
  }

  void write_versions() {
    const auto sample = [&](ClusterVersion version, const std::string& labels) {
      page_.sample(Number{version.library}, labels + label("part", "library"));
      page_.sample(Number{version.machine}, labels + label("part", "machine"));
    };
    family("raft_cluster_version", "gauge", "The cluster version in force.",
           [&](const Status& of) { sample(of.version, ""); });
    gauge("raft_version_held_back", "1 while a member keeps it below this node's newest.",
          [](const Status& of) { return Number{!of.version_waits_for.empty()}; });
    family("raft_member_accepted_version", "gauge", "The newest that a connected member allows.",
           [&](const Status& of) {
             for (const MemberVersion& member : of.member_versions) {
               if (member.accepted) sample(*member.accepted, peer_label(member.id) + ",");
             }
           });
  }

  void write_counters() {
    family("raft_proposals_total", "counter", "Proposals made here, by what came of them.",
           [&](const Status& of) {
             for (std::size_t code = 0; code < errc_count; ++code) {
               const Text result = code == 0 ? "applied" : to_string(static_cast<Errc>(code));
               page_.sample(of.counters.proposals[code], label("result", result));
             }
           });
    counter("raft_elections_started_total", "Elections begun here.", &Counters::elections_started);
    counter("raft_elections_won_total", "Elections won here.", &Counters::elections_won);
    counter("raft_snapshots_taken_total", "Snapshots of the own state.",
            &Counters::snapshots_taken);
    counter("raft_snapshots_sent_total", "Snapshots delivered to others.",
            &Counters::snapshots_sent);
    counter("raft_snapshots_installed_total", "Snapshots received and installed.",
            &Counters::snapshots_installed);
    counter("raft_absurd_terms_total", "Messages ignored for a term far beyond this node's.",
            &Counters::absurd_terms);
    histogram("raft_propose_seconds", "From a proposal to its reply.",
              &Counters::propose_to_applied_us, time_buckets, 1e-6);
    histogram("raft_apply_seconds", "One run of entries through the state machine.",
              &Counters::apply_us, time_buckets, 1e-6);
    histogram("raft_sync_seconds", "One synced write of the log.", &Counters::sync_us, time_buckets,
              1e-6);
    histogram("raft_batch_entries", "Entries in one synced write of the log.",
              &Counters::batch_entries, batch_buckets, 1);
  }

  void write_integrity() {
    gauge("raft_healing", "1 while this node replaces its damaged data.",
          [](const Status& of) { return Number{of.damage.has_value()}; });
    counter("raft_healings_total", "Times that it has replaced it.", &Counters::healings);
    counter("raft_comparisons_total", "Comparisons of the replicas that have ended.",
            &Counters::comparisons);
    family("raft_comparison_age_seconds", "gauge", "Since the last one ended.",
           [&](const Status& of) {
             // A split from before the start has no index, and its age is unknown.
             if (!of.comparison || of.comparison->index == Index{}) return;
             page_.sample(seconds_of(of.comparison->age));
           });
    family("raft_comparison_verdict", "gauge", "1 for the verdict of the last one.",
           [&](const Status& of) {
             using enum StateComparison::Verdict;
             for (const auto verdict : {equal, outvoted, split, incomplete}) {
               page_.sample(Number{of.comparison && of.comparison->verdict == verdict},
                            label("verdict", to_string(verdict)));
             }
           });
    family("raft_comparison_absent", "gauge", "1 for a member that gave it no digest.",
           [&](const Status& of) {
             for (const MemberVersion& member : of.member_versions) {
               const bool is_absent =
                   of.comparison && std::ranges::count(of.comparison->absent, member.id) != 0;
               page_.sample(Number{is_absent}, peer_label(member.id));
             }
           });
  }

  void write_peers() {
    peer_gauge("raft_peer_answered", "On the leader: 1 once a peer has taken entries.",
               [&](const PeerStatus& peer) {
                 page_.sample(Number{has_answered(peer)}, peer_label(peer.id));
               });
    family("raft_peer_lag_entries", "gauge", "On the leader: entries not yet on a peer's disk.",
           [&](const Status& of) {
             for (const PeerStatus& peer : of.peers) {
               if (!has_answered(peer)) continue;
               page_.sample(distance(peer.match, of.last_index), peer_label(peer.id));
             }
           });
    peer_gauge("raft_peer_snapshot_failed", "On the leader: 1 if a peer's snapshot failed.",
               [&](const PeerStatus& peer) {
                 page_.sample(Number{peer.snapshot_failed}, peer_label(peer.id));
               });
    peer_gauge("raft_peer_round_trip_seconds", "On the leader: smoothed round trip.",
               [&](const PeerStatus& peer) {
                 if (peer.round_trip == Duration{0}) return;
                 page_.sample(seconds_of(peer.round_trip), peer_label(peer.id));
               });
    peer_gauge("raft_peer_contact_seconds", "On the leader: since a peer was heard from.",
               [&](const PeerStatus& peer) {
                 if (!has_answered(peer)) return;
                 page_.sample(seconds_of(peer.since_contact), peer_label(peer.id));
               });
  }

  void write_member_health() {
    family("raft_member_health", "gauge", "1 for the state of a member, as this node knows it.",
           [&](const Status& of) {
             for (const MemberVersion& member : of.member_versions) {
               const Text present = detail::health_state(of, transport_, member);
               for (const Text state : detail::health_states) {
                 page_.sample(Number{state == present},
                              peer_label(member.id) + "," + label("state", state));
               }
             }
           });
    health_gauge("raft_member_applied_index", "The last entry that a member has applied.",
                 [](const MemberHealth& health) { return health.applied.value; });
    health_gauge("raft_member_sync_seconds", "How long a member's log writes take.",
                 [](const MemberHealth& health) { return seconds_of(health.sync_time); });
    health_gauge("raft_member_apply_delay_seconds", "How long entries wait for its store.",
                 [](const MemberHealth& health) { return seconds_of(health.apply_delay); });
  }

  void write_transport() {
    page_.family("raft_peer_connected", "gauge", "Whether the connection to a peer stands.");
    for (const TransportStatus::Peer& peer : transport_.peers) {
      page_.sample(Number{peer.connected}, peer_label(peer.id));
    }
    page_.counter("raft_connections_refused_total", "Refused by the handshake.",
                  transport_.connections_refused);
    page_.counter("raft_frames_rejected_total", "Malformed frames from other nodes.",
                  transport_.frames_rejected);
    page_.counter("raft_bytes_sent_total", "Bytes sent to other nodes.", transport_.bytes_sent);
    page_.counter("raft_bytes_received_total", "Bytes received from other nodes.",
                  transport_.bytes_received);
    page_.family("raft_certificate_end_seconds", "gauge",
                 "When the first certificate in this node's chain expires.");
    if (transport_.certificate)
      page_.sample(static_cast<Number>(transport_.certificate->expires_at));
  }

  const std::vector<Status>& groups_;
  const TransportStatus& transport_;
  detail::MetricsPage page_;
};

}  // namespace

std::string metrics_text(const std::vector<Status>& groups, const TransportStatus& transport) {
  return NodeMetrics(groups, transport).text();
}

}  // namespace raft
