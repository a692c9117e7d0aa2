#include "kvserver/api/documents.hpp"

#include <chrono>
#include <string_view>

#include <libraft/metrics.hpp>
#include <libraft/metrics_page.hpp>
#include "kvserver/api/process_usage.hpp"
#include "kvserver/store/command.hpp"

namespace kv {
namespace {

using raft::metrics::label;
using raft::metrics::Page;
using raft::metrics::peer_label;

void versions(Page& page, const raft::Status& status) {
  page.gauge("kv_cluster_version", "The current cluster version.", status.version.machine);
  page.gauge("kv_max_version", "The newest cluster version that this node can run.",
             machine_version);
  page.family("kv_member_max_version", "gauge",
              "The newest cluster version that each connected member can run.");
  for (const raft::MemberStatus& member : status.members) {
    if (member.newest) page.sample(std::uint64_t{member.newest->machine}, peer_label(member.id));
  }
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
  page.family("kv_http_connections_closed_total", "counter",
              "Client connections that the server closed, by reason.");
  page.sample(http.connections_refused, label("reason", "limit"));
  page.sample(http.connections_idle, label("reason", "idle"));
  page.sample(http.connections_slow, label("reason", "slow"));
  page.gauge("kv_http_body_bytes_inflight", "Bytes of request bodies that are held in memory.",
             http.body_bytes_inflight);
  page.gauge("kv_certificate_end_seconds",
             "The earliest expiry (Unix time) among this node's certificates and their CAs; 0 "
             "without TLS.",
             http.certificate.time);
  page.gauge("kv_files_unusable",
             "1 if this node's next start would fail because of its settings or files.",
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
  page.family("process_cpu_seconds_total", "counter",
              "CPU time, in user and system mode together.");
  page.sample(used.cpu_seconds);
  gauge("process_resident_memory_bytes", "Memory in RAM.", used.resident_bytes);
  gauge("process_virtual_memory_bytes", "Address space in use.", used.virtual_bytes);
  gauge("process_open_fds", "Open file descriptors.", used.descriptors);
  gauge("process_max_fds", "The limit on file descriptors.", used.descriptors_max);
  gauge("process_threads", "Threads in the process.", used.threads);
  gauge("process_start_time_seconds", "When the process began, in Unix time.",
        static_cast<std::uint64_t>(http.began));
}

}  // namespace

std::string metrics_text(const Facts& facts, const HttpCounters& http) {
  Page page;
  page.family("kv_build_info", "gauge", "Always 1, with the node's release in the label version.");
  page.sample(std::uint64_t{1}, label("version", KVSERVER_VERSION));
  page.family("kv_uptime_seconds", "gauge", "The time since this node began to serve requests.");
  page.sample(std::chrono::duration<double>(facts.uptime).count());
  page.gauge("kv_keys", "Stored keys, including expired keys that have not been removed yet.",
             facts.state.keys);
  page.gauge("kv_stored_bytes",
             "The data size, which --max-data limits. Each key counts its value, its name and 128 "
             "bytes. With a time to live, the name counts twice. If such a key is pinned or large, "
             "the 128 bytes count twice too.",
             facts.state.bytes);
  page.gauge("kv_data_limit_bytes", "The cluster's limit on the data size, or 0 if there is none.",
             facts.state.limit);
  page.gauge("kv_own_data_limit_bytes", "This node's --max-data, in force while it leads.",
             facts.data_bytes_max);
  page.gauge("kv_full",
             "1 while the data is at its limit and no key can be evicted, and for up to 45 s after "
             "this node has refused a write for lack of room.",
             facts.is_full());
  page.family("kv_disk_free_bytes", "gauge",
              "The free space on the fuller disk of the log and the store.");
  if (facts.free_bytes) page.sample(*facts.free_bytes);
  page.gauge("kv_keys_with_ttl", "Keys that have a time to live.", facts.state.expiring);
  page.gauge("kv_pinned_keys", "Pinned keys that have a time to live.", facts.state.pins.keys);
  page.gauge("kv_pinned_bytes", "The data size of those keys.", facts.state.pins.bytes);
  page.family("kv_unevictable_bytes", "gauge",
              "The data size of pinned keys and of keys without a time to live.");
  if (const auto bytes = facts.state.unevictable_bytes()) page.sample(*bytes);
  // Prometheus would take a fall for a reset, and count all since the founding again.
  page.family("kv_expired_total", "counter", "Keys that have expired, in the whole cluster.");
  if (!facts.is_replaying) page.sample(facts.state.expired);
  page.family("kv_evicted_total", "counter",
              "Keys evicted for want of room, in the whole cluster.");
  if (!facts.is_replaying) page.sample(facts.state.evicted);
  page.family("kv_writes_total", "counter",
              "Clients' writes in the whole cluster that this node has applied since it started.");
  if (!facts.is_replaying) page.sample(facts.writes);
  page.counter("kv_hits_total", "Single-key reads on this node that found their key.", facts.hits);
  page.counter("kv_misses_total", "Single-key reads on this node that did not find their key.",
               facts.misses);
  page.family("kv_oldest_session_seconds", "gauge",
              "The time since the last write of the least recently active client that the cluster "
              "remembers for retries.");
  page.sample(std::chrono::duration<double>(facts.status.oldest_session).count());
  page.gauge("kv_watchers", "Open watches and long polls.", facts.watchers);
  page.counter("kv_watch_overflows_total", "Watches that ended because the client read too slowly.",
               facts.watch_overflows);
  versions(page, facts.status);
  page.append(raft::metrics_text({facts.status}, facts.transport));
  http_state(page, http);
  process_state(page, http);
  return page.take();
}

}  // namespace kv
