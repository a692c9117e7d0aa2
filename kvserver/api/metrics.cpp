#include "kvserver/api/documents.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <span>
#include <string_view>
#include <vector>

#include "kvserver/api/process_usage.hpp"
#include "kvserver/kv/command.hpp"

namespace kv {
namespace {

// Writes families of samples: HELP and TYPE once, then the samples.
class Page {
 public:
  void family(std::string_view name, std::string_view type, std::string_view help) {
    name_ = name;
    text_.append("# HELP ").append(name).append(" ").append(help).append("\n");
    text_.append("# TYPE ").append(name).append(" ").append(type).append("\n");
  }

  void sample(std::uint64_t value, std::string_view labels = {}, std::string_view suffix = {}) {
    line(std::to_string(value), labels, suffix);
  }
  void sample(double value, std::string_view labels = {}, std::string_view suffix = {}) {
    std::array<char, 40> digits;
    const int length = std::snprintf(digits.data(), digits.size(), "%.9g", value);
    line({digits.data(), static_cast<std::size_t>(length)}, labels, suffix);
  }

  void gauge(std::string_view name, std::string_view help, std::uint64_t value) {
    family(name, "gauge", help);
    sample(value);
  }
  void counter(std::string_view name, std::string_view help, std::uint64_t value) {
    family(name, "counter", help);
    sample(value);
  }

  std::string take() { return std::move(text_); }

 private:
  void line(std::string_view value, std::string_view labels, std::string_view suffix) {
    text_.append(name_).append(suffix);
    if (!labels.empty()) text_.append("{").append(labels).append("}");
    text_.append(" ").append(value).append("\n");
  }

  std::string text_;
  std::string_view name_;
};

// "2.5e-05", without the trailing zeros of a fixed number of digits.
std::string bound_label(double bound) {
  std::array<char, 40> digits;
  const int length = std::snprintf(digits.data(), digits.size(), "le=\"%g\"", bound);
  return {digits.data(), static_cast<std::size_t>(length)};
}

struct Bucket {
  std::uint64_t at_most;  // The last value that counts: one below a power of two, so that no bucket
                          // of raft::Histogram is cut in two.
  double bound;           // What `le` says.
};

void histogram(Page& page, const raft::Histogram& values, std::span<const Bucket> buckets,
               double unit) {
  for (const Bucket& bucket : buckets) {
    page.sample(values.at_most(bucket.at_most), bound_label(bucket.bound), "_bucket");
  }
  page.sample(values.count(), "le=\"+Inf\"", "_bucket");
  page.sample(static_cast<double>(values.sum()) * unit, {}, "_sum");
  page.sample(values.count(), {}, "_count");
}

void time_histogram(Page& page, std::string_view name, std::string_view help,
                    const raft::Histogram& microseconds) {
  // 16 us to 16 s. A recorded microsecond is a begun one, so "at most 1023" is "below 1.024 ms".
  std::array<Bucket, 21> buckets;
  for (std::size_t i = 0; i < buckets.size(); ++i) {
    const std::uint64_t bound = std::uint64_t{16} << i;
    buckets[i] = {bound - 1, static_cast<double>(bound) * 1e-6};
  }
  page.family(name, "histogram", help);
  histogram(page, microseconds, buckets, 1e-6);
}

std::string label(std::string_view name, std::string_view value) {
  return std::string(name) + "=\"" + std::string(value) + "\"";
}

std::string peer_label(raft::NodeId id) { return label("peer", std::to_string(id.value)); }

void raft_state(Page& page, const raft::Status& status) {
  page.gauge("raft_term", "The present term.", status.term.value);
  page.family("raft_role", "gauge", "1 for the role that this node has now.");
  for (const raft::RoleNow role : {raft::RoleNow::follower, raft::RoleNow::pre_candidate,
                                   raft::RoleNow::candidate, raft::RoleNow::leader}) {
    page.sample(std::uint64_t{status.role == role}, label("role", raft::to_string(role)));
  }
  page.gauge("raft_leader_id", "The leader's node id, 0 while unknown.", status.leader.value);
  page.gauge("raft_is_member", "Whether the membership names this node.", status.is_member);
  page.gauge("raft_commit_index", "The last entry known to be committed.", status.commit.value);
  page.gauge("raft_applied_index", "The last entry applied here.", status.applied.value);
  page.gauge("raft_first_index", "The oldest entry still in the log.", status.first_index.value);
  page.gauge("raft_last_index", "The newest entry in the log.", status.last_index.value);
  page.gauge("raft_pending_proposals", "Writes that wait for their entry.",
             status.pending_proposals);
  page.gauge("raft_pending_reads", "Reads that wait for their barrier.", status.pending_reads);
  page.family("raft_leader_contact_seconds", "gauge", "Since a follower heard from the leader.");
  page.sample(std::chrono::duration<double>(status.since_leader_contact).count());
  page.gauge("raft_failed", "1 once this node cannot go on.", status.failure.has_value());
  page.gauge("raft_storage_full", "1 while space or descriptors for the log or the keys are short.",
             status.shortage.has_value());
}

void versions(Page& page, const raft::Status& status) {
  page.gauge("kv_cluster_version", "The cluster version in force.", status.version.machine);
  page.gauge("kv_max_version", "The newest cluster version that this node can run.",
             machine_version);
  page.family("kv_member_max_version", "gauge", "The same of each connected member.");
  for (const raft::MemberVersion& member : status.member_versions) {
    if (member.newest) page.sample(std::uint64_t{member.newest->machine}, peer_label(member.id));
  }
}

void raft_counters(Page& page, const raft::Counters& counters) {
  page.family("raft_proposals_total", "counter", "Proposals made here, by what came of them.");
  page.sample(counters.proposals[0], label("result", "applied"));
  for (std::size_t code = 1; code < raft::errc_count; ++code) {
    page.sample(counters.proposals[code],
                label("result", raft::to_string(static_cast<raft::Errc>(code))));
  }
  page.counter("raft_elections_started_total", "Elections begun here.", counters.elections_started);
  page.counter("raft_elections_won_total", "Elections won here.", counters.elections_won);
  page.counter("raft_snapshots_taken_total", "Snapshots of the own state.",
               counters.snapshots_taken);
  page.counter("raft_snapshots_sent_total", "Snapshots delivered to others.",
               counters.snapshots_sent);
  page.counter("raft_snapshots_installed_total", "Snapshots received and installed.",
               counters.snapshots_installed);
  page.counter("raft_absurd_terms_total", "Messages ignored for a term far beyond this node's.",
               counters.absurd_terms);
  time_histogram(page, "raft_propose_seconds", "From a proposal to its reply.",
                 counters.propose_to_applied_us);
  time_histogram(page, "raft_apply_seconds", "One run of entries through the state machine.",
                 counters.apply_us);
  time_histogram(page, "raft_sync_seconds", "One synced write of the log.", counters.sync_us);
  static constexpr std::array<Bucket, 7> batch_buckets{
      {{1, 1}, {3, 3}, {7, 7}, {15, 15}, {63, 63}, {255, 255}, {1023, 1023}}};
  page.family("raft_batch_entries", "histogram", "Entries in one synced write of the log.");
  histogram(page, counters.batch_entries, batch_buckets, 1);
}

void integrity(Page& page, const raft::Status& status) {
  page.gauge("raft_healing", "1 while this node replaces its damaged data.",
             status.damage.has_value());
  page.counter("raft_healings_total", "Times that it has replaced it.", status.counters.healings);
  page.counter("raft_comparisons_total", "Comparisons of the replicas that have ended.",
               status.counters.comparisons);
  const auto& last = status.comparison;
  page.family("raft_comparison_age_seconds", "gauge", "Since the last one ended.");
  // A split from before the start has no index, and its age is unknown.
  if (last && last->index != raft::Index{}) {
    page.sample(std::chrono::duration<double>(last->age).count());
  }
  page.family("raft_comparison_verdict", "gauge", "1 for the verdict of the last one.");
  using enum raft::StateComparison::Verdict;
  for (const auto verdict : {equal, outvoted, split, incomplete}) {
    page.sample(std::uint64_t{last && last->verdict == verdict},
                label("verdict", raft::to_string(verdict)));
  }
  page.family("raft_comparison_absent", "gauge", "1 for a member that gave it no digest.");
  for (const raft::MemberVersion& member : status.member_versions) {
    const bool is_absent = last && std::ranges::count(last->absent, member.id) != 0;
    page.sample(std::uint64_t{is_absent}, peer_label(member.id));
  }
}

void member_health(Page& page, const Facts& facts) {
  const std::vector<raft::MemberVersion>& members = facts.status.member_versions;
  page.family("raft_member_health", "gauge", "1 for the state of a member, as this node knows it.");
  for (const raft::MemberVersion& member : members) {
    const std::string_view present = health_of(facts, member);
    for (const std::string_view state : health_states) {
      page.sample(std::uint64_t{state == present},
                  peer_label(member.id) + "," + label("state", state));
    }
  }
  page.family("raft_member_applied_index", "gauge", "The last entry that a member has applied.");
  for (const raft::MemberVersion& member : members) {
    if (member.health) page.sample(member.health->applied.value, peer_label(member.id));
  }
  const auto sample_times = [&](raft::Duration raft::MemberHealth::*time) {
    for (const raft::MemberVersion& member : members) {
      if (!member.health) continue;
      const std::chrono::duration<double> seconds = (*member.health).*time;
      page.sample(seconds.count(), peer_label(member.id));
    }
  };
  page.family("raft_member_sync_seconds", "gauge", "How long a member's log writes take.");
  sample_times(&raft::MemberHealth::sync_time);
  page.family("raft_member_apply_delay_seconds", "gauge", "How long entries wait for its store.");
  sample_times(&raft::MemberHealth::apply_delay);
}

void raft_peers(Page& page, const raft::Status& status) {
  page.family("raft_peer_answered", "gauge", "On the leader: 1 once a peer has taken entries.");
  for (const auto& peer : status.peers) {
    page.sample(std::uint64_t{has_answered(peer)}, peer_label(peer.id));
  }
  page.family("raft_peer_lag_entries", "gauge", "On the leader: entries not yet on a peer's disk.");
  for (const auto& peer : status.peers) {
    if (!has_answered(peer)) continue;
    page.sample(raft::distance(peer.match, status.last_index), peer_label(peer.id));
  }
  page.family("raft_peer_snapshot_failed", "gauge",
              "On the leader: 1 if a peer's snapshot failed.");
  for (const auto& peer : status.peers) {
    page.sample(std::uint64_t{peer.snapshot_failed}, peer_label(peer.id));
  }
  page.family("raft_peer_round_trip_seconds", "gauge", "On the leader: smoothed round trip.");
  for (const auto& peer : status.peers) {
    if (peer.round_trip == raft::Duration{0}) continue;
    page.sample(std::chrono::duration<double>(peer.round_trip).count(), peer_label(peer.id));
  }
  page.family("raft_peer_contact_seconds", "gauge", "On the leader: since a peer was heard from.");
  for (const auto& peer : status.peers) {
    if (!has_answered(peer)) continue;
    page.sample(std::chrono::duration<double>(peer.since_contact).count(), peer_label(peer.id));
  }
}

void transport(Page& page, const raft::TransportStatus& transport) {
  page.family("raft_peer_connected", "gauge", "Whether the connection to a peer stands.");
  for (const auto& peer : transport.peers) {
    page.sample(std::uint64_t{peer.connected}, peer_label(peer.id));
  }
  page.counter("raft_connections_refused_total", "Refused by the handshake.",
               transport.connections_refused);
  page.counter("raft_frames_rejected_total", "Malformed frames from other nodes.",
               transport.frames_rejected);
  page.counter("raft_bytes_sent_total", "Bytes sent to other nodes.", transport.bytes_sent);
  page.counter("raft_bytes_received_total", "Bytes received from other nodes.",
               transport.bytes_received);
}

void replies(Page& page, const HttpCounters& http) {
  page.family("kv_http_requests_total", "counter", "Requests answered, by route and status.");
  for (std::size_t route = 0; route < route_class_count; ++route) {
    const std::string route_label = label("route", to_string(static_cast<RouteClass>(route)));
    for (const auto& [status, count] : http.replies[route]) {
      page.sample(count, route_label + "," + label("status", std::to_string(status)));
    }
  }
}

void http_state(Page& page, const HttpCounters& http) {
  replies(page, http);
  page.gauge("kv_http_connections", "Open client connections.", http.connections_open);
  page.counter("kv_http_connections_accepted_total", "Client connections accepted.",
               http.connections_accepted);
  page.family("kv_http_connections_closed_total", "counter", "Client connections cut, by reason.");
  page.sample(http.connections_refused, label("reason", "limit"));
  page.sample(http.connections_idle, label("reason", "idle"));
  page.sample(http.connections_slow, label("reason", "slow"));
  page.gauge("kv_http_body_bytes_inflight", "Request bodies held in memory.",
             http.body_bytes_inflight);
  page.gauge("kv_certificate_end_seconds",
             "When the first certificate in this node's chain expires; 0: it has none.",
             http.certificate.time);
  page.gauge("kv_files_unusable", "1 while a changed file would stop this node's next start.",
             http.has_unusable_files);
  page.counter("kv_http_bytes_received_total", "Bytes received from clients.", http.bytes_received);
  page.counter("kv_http_bytes_sent_total", "Bytes sent to clients.", http.bytes_sent);
}

void process_state(Page& page, const HttpCounters& http) {
  const ProcessUsage used = process_usage();
  const auto gauge = [&](std::string_view name, std::string_view help,
                         std::optional<std::uint64_t> value) {
    page.family(name, "gauge", help);
    if (value) page.sample(*value);
  };
  page.family("process_cpu_seconds_total", "counter", "User and system time of all threads.");
  page.sample(used.cpu_seconds);
  gauge("process_resident_memory_bytes", "Memory in RAM.", used.resident_bytes);
  gauge("process_virtual_memory_bytes", "Address space in use.", used.virtual_bytes);
  gauge("process_open_fds", "Open file descriptors.", used.descriptors);
  gauge("process_max_fds", "The limit on file descriptors.", used.descriptors_max);
  gauge("process_threads", "Threads.", used.threads);
  gauge("process_start_time_seconds", "When the process began, in Unix time.",
        static_cast<std::uint64_t>(http.began));
}

}  // namespace

std::string metrics_text(const Facts& facts, const HttpCounters& http) {
  Page page;
  page.family("kv_build_info", "gauge", "Always 1; the version is in the label.");
  page.sample(std::uint64_t{1}, label("version", KVSERVER_VERSION));
  page.family("kv_uptime_seconds", "gauge", "Since this process began to serve.");
  page.sample(std::chrono::duration<double>(facts.uptime).count());
  page.gauge("kv_keys", "Keys stored.", facts.state.keys);
  page.gauge("kv_stored_bytes", "Keys and values, and 128 bytes for each key.", facts.state.bytes);
  page.gauge("kv_data_limit_bytes", "The bound of kv_stored_bytes, 0 if there is none.",
             facts.state.limit);
  page.gauge("kv_own_data_limit_bytes", "This node's --max-data, in force while it leads.",
             facts.data_bytes_max);
  page.gauge("kv_full", "1 while writes that add data are refused.", facts.is_full());
  page.family("kv_disk_free_bytes", "gauge", "On the fuller disk of the log and the store.");
  if (facts.free_bytes) page.sample(*facts.free_bytes);
  page.gauge("kv_keys_with_ttl", "Keys that expire.", facts.state.expiring);
  // Prometheus would take a fall for a reset, and count all since the founding again.
  page.family("kv_expired_total", "counter", "Keys that have expired, in the whole cluster.");
  if (!facts.is_replaying) page.sample(facts.state.expired);
  page.family("kv_evicted_total", "counter",
              "Keys evicted for want of room, in the whole cluster.");
  if (!facts.is_replaying) page.sample(facts.state.evicted);
  page.counter("kv_hits_total", "Keys read here that were there.", facts.hits);
  page.counter("kv_misses_total", "Keys read here that were not there.", facts.misses);
  page.family("kv_oldest_session_seconds", "gauge",
              "How long the least recently active client with a session has been remembered.");
  page.sample(std::chrono::duration<double>(facts.status.oldest_session).count());
  page.gauge("kv_watchers", "Open watches and long polls.", facts.watchers);
  page.counter("kv_watch_overflows_total", "Watches dropped because they fell behind.",
               facts.watch_overflows);
  versions(page, facts.status);
  raft_state(page, facts.status);
  raft_counters(page, facts.status.counters);
  integrity(page, facts.status);
  raft_peers(page, facts.status);
  member_health(page, facts);
  transport(page, facts.transport);
  http_state(page, http);
  process_state(page, http);
  return page.take();
}

}  // namespace kv
