#include "kvserver/process/caretaker.hpp"

#include <chrono>
#include <ctime>

#include <libraft/settings.hpp>

namespace kv {
namespace {

constexpr auto look_interval = std::chrono::seconds(1);
constexpr auto tick_interval = std::chrono::milliseconds(100);
// Without entries no key expires: a disk that stood still must not keep them alive.
constexpr raft::Duration pause_max = std::chrono::milliseconds(500);
constexpr unsigned leaderless_interval = 5;  // Looks.
constexpr unsigned recovery_looks = 5;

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
         " other nodes are connected" + line;
}

SpaceWatch::News SpaceWatch::look(bool is_full) {
  looks_with_space_ = is_full ? 0 : looks_with_space_ + 1;
  if (is_full == told_short_ || (!is_full && looks_with_space_ < recovery_looks)) return News::none;
  told_short_ = is_full;
  return is_full ? News::short_of_space : News::recovered;
}

Caretaker::Caretaker(raft::Node& node, raft::Group& group, Backend& backend,
                     std::uint64_t data_bytes_max, const HttpCounters& http,
                     const raft::LogWriter& log)
    : node_(node),
      group_(group),
      backend_(backend),
      data_bytes_max_(data_bytes_max),
      http_(http),
      log_(log),
      timer_(node.executor()),
      tick_timer_(node.executor()) {}

void Caretaker::start() {
  wait();
  wait_for_tick(tick_interval);
}

void Caretaker::stop() {
  has_stopped_ = true;
  timer_.cancel();
  tick_timer_.cancel();
}

void Caretaker::wait() {
  timer_.expires_after(look_interval);
  timer_.async_wait([this](boost::system::error_code cancelled) {
    if (!cancelled) look();
  });
}

void Caretaker::look() {
  const raft::Status status = group_.status();
  tell_leaderless(status);
  tell_progress(status);
  tell_space(status);
  tell_certificate();
  wait();
}

void Caretaker::tell_leaderless(const raft::Status& status) {
  const bool is_leaderless = status.is_member && !status.leader;
  leaderless_ = is_leaderless ? leaderless_ + 1 : 0;
  if (!is_leaderless || leaderless_ % leaderless_interval != 0) return;
  log_.warning(leaderless_line(node_.transport_status()));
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
      return log_.warning("this node cannot write, or soon will not: " + status.shortage->detail);
  }
}

// Once a day. With an expired certificate a node keeps its connections and gets no new ones.
void Caretaker::tell_certificate() {
  constexpr std::uint64_t day = 24 * 60 * 60;
  const auto now = static_cast<std::uint64_t>(std::time(nullptr));
  const std::uint64_t end = http_.certificate.time;
  if (end == 0 || now + 30 * day < end || now < certificate_told_ + day) return;
  certificate_told_ = now;
  const std::string when =
      now < end ? "ends in " + std::to_string((end - now) / day) + " days" : "has expired";
  log_.warning(http_.certificate.name + " " + when +
               "; put a new one in its place and send SIGHUP");
}

void Caretaker::wait_for_tick(raft::Duration interval) {
  if (has_stopped_) return;
  tick_timer_.expires_after(interval);
  tick_timer_.async_wait([this](boost::system::error_code cancelled) {
    if (!cancelled) tick();
  });
}

// Keys expire and are evicted with the entries of the log. Where nothing is written, or not enough,
// the leader adds empty ones. They take a tenth of the time as a rule, however many keys are due.
void Caretaker::tick() {
  const Position position = backend_.position();
  const Store& store = backend_.store();
  const auto command = position.leader == position.self
                           ? next_tick(store.state(), store.now(), data_bytes_max_)
                           : std::nullopt;
  if (!command) return wait_for_tick(tick_interval);
  raft::ProposeOptions options;
  options.deadline = std::chrono::seconds(5);
  const auto begun = std::chrono::steady_clock::now();
  group_.async_propose(*command, std::move(options),
                       [this, begun](boost::system::error_code error, const raft::Applied&) {
                         const raft::Duration taken = std::chrono::steady_clock::now() - begun;
                         wait_for_tick(error ? tick_interval : std::min(9 * taken, pause_max));
                       });
}

}  // namespace kv
