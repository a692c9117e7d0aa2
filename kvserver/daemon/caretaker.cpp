#include "kvserver/daemon/caretaker.hpp"

#include <algorithm>
#include <chrono>
#include <ctime>
#include <utility>

#include <libraft/settings.hpp>

namespace kv {
namespace {

constexpr auto look_interval = std::chrono::seconds(1);
constexpr unsigned leaderless_interval = 5;  // Looks.
constexpr std::chrono::seconds lasting_absence{3};
constexpr unsigned recovery_looks = 5;
constexpr unsigned request_period_looks = 10;

}  // namespace

std::string leaderless_line(const raft::TransportStatus& transport) {
  std::string line;
  std::size_t reached = 0;
  for (const auto& peer : transport.peers) {
    if (peer.connected) {
      ++reached;
      continue;
    }
    line += (line.empty() ? "; cannot reach " : ", ");
    line += "node " + raft::to_string(peer.id) + " at " + peer.address;
    if (!peer.last_error.empty()) line += " (" + peer.last_error + ")";
  }
  return "no leader: " + std::to_string(reached) + " of " + std::to_string(transport.peers.size()) +
         " other nodes are connected" + line +
         (line.empty() ? ""
                       : "; start or reconnect those nodes; only if a majority is lost for good, "
                         "see kvserver help recover");
}

SpaceWatch::News SpaceWatch::look(bool is_full) {
  looks_with_space_ = is_full ? 0 : looks_with_space_ + 1;
  if (is_full == told_short_ || (!is_full && looks_with_space_ < recovery_looks)) return News::none;
  told_short_ = is_full;
  return is_full ? News::short_of_space : News::recovered;
}

Caretaker::Caretaker(const Cache& cache, const HttpCounters& http, RequestLog& requests,
                     const raft::LogWriter& log)
    : cache_(cache),
      backend_(cache.backend()),
      http_(http),
      requests_(requests),
      log_(log),
      timer_(backend_.executor()),
      limit_seen_(cache.limits().data_bytes_max),
      limit_told_(limit_seen_) {}

void Caretaker::start() { wait(); }

void Caretaker::stop() {
  timer_.cancel();
  requests_.end_period();
}

void Caretaker::wait() {
  timer_.expires_after(look_interval);
  timer_.async_wait([this](boost::system::error_code cancelled) {
    if (!cancelled) look();
  });
}

void Caretaker::look() {
  const raft::Status status = backend_.status();
  tell_leaderless(status);
  tell_silence(status);
  tell_progress(status);
  tell_space(status);
  const State state = backend_.store().state();
  tell_full(state);
  if (status.leader && state.applied != Index{}) tell_limit(state);
  tell_certificate();
  if (++looks_ % request_period_looks == 0) requests_.end_period();
  wait();
}

void Caretaker::tell_leaderless(const raft::Status& status) {
  const bool is_leaderless = status.is_member && !status.leader;
  leaderless_ = is_leaderless ? leaderless_ + 1 : 0;
  if (!is_leaderless || leaderless_ % leaderless_interval != 0) return;
  log_.warning(leaderless_line(backend_.transport_status()));
}

void Caretaker::tell_silence(const raft::Status& status) {
  for (const auto& link : backend_.transport_status().peers) {
    const raft::MemberStatus peer = status.member(link.id);
    // libraft logs a lost connection at once, so only the leader reports one that lasts.
    const bool has_lasted = peer.replication && peer.replication->since_contact > lasting_absence;
    if (!link.connected && !has_lasted) continue;
    const bool is_silent = peer.state == raft::MemberState::silent;
    if (!is_silent && !peer.newest) continue;  // It has connected, and not answered yet.
    const bool is_news = is_silent ? silent_.insert(peer.id).second : silent_.erase(peer.id) != 0;
    if (!is_news) continue;
    const std::string node = "node " + raft::to_string(peer.id);
    is_silent
        ? log_.warning(
              node +
              " does not answer; check that it runs, and the network between it and this node")
        : log_.info(node + " answers again");
  }
}

void Caretaker::tell_progress(const raft::Status& status) {
  if (status.receiving_bytes_total == 0) return;
  const std::uint64_t percent = status.receiving_bytes * 100 / status.receiving_bytes_total;
  log_.info("receiving a snapshot: " + std::to_string(percent) + " % of " +
            std::to_string(status.receiving_bytes_total) + " bytes");
}

void Caretaker::tell_space(const raft::Status& status) {
  switch (space_.look(status.shortage.has_value())) {
    case SpaceWatch::News::none:
      return;
    case SpaceWatch::News::recovered:
      return log_.info("this node can write again");
    case SpaceWatch::News::short_of_space:
      return log_.warning(
          "this node cannot write, or soon will not: " + status.shortage->detail +
          "; free disk space (or file descriptors), and this node resumes by itself");
  }
}

void Caretaker::tell_full(const State& state) {
  const SpaceWatch::News news = fullness_.look(state.full != 0 || cache_.lacks_room());
  if (news == SpaceWatch::News::recovered) log_.info("the cache has room again");
  if (news == SpaceWatch::News::short_of_space) {
    log_.warning("the cache is full, and writes that add data are refused: " + why_full(state));
  }
}

// A limit counts once it has lasted for two looks: a new leader needs a moment to set its own.
void Caretaker::tell_limit(const State& state) {
  const bool has_lasted = std::exchange(limit_seen_, state.limit) == state.limit;
  if (!has_lasted || std::exchange(limit_told_, state.limit) == state.limit) return;
  const auto text = [](std::uint64_t limit) {
    return limit == 0 ? "none" : raft::format_size(limit);
  };
  const std::string line = "the limit on data is now " + text(state.limit);
  const std::uint64_t own_limit = cache_.own_limit();
  if (state.limit == own_limit) return log_.info(line + ", as on this node");
  log_.warning(line + ", the leader's --max-data, but this node's is " + text(own_limit) +
               "; give all nodes the same, or the limit changes with the leader");
}

// Once a day. With an expired certificate a node keeps its connections and gets no new ones.
void Caretaker::tell_certificate() {
  constexpr std::uint64_t day = 24 * 60 * 60;
  const auto now = static_cast<std::uint64_t>(std::time(nullptr));
  const std::uint64_t end = http_.certificate.time;
  if (end == 0 || now + 30 * day < end || now < certificate_told_ + day) return;
  certificate_told_ = now;
  const std::string when =
      now < end ? "expires in " + std::to_string((end - now) / day) + " days" : "has expired";
  log_.warning(http_.certificate.name + " " + when +
               "; replace it as \"Rotating certificates\" in security.md describes");
}

}  // namespace kv
