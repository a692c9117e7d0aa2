#include "kvserver/daemon/shutdown.hpp"

#include <unistd.h>

#include <algorithm>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <csignal>
#include <cstdlib>

#include "kvserver/cache/cache.hpp"
#include "kvserver/cache/housekeeper.hpp"
#include "kvserver/config/exit_code.hpp"
#include "kvserver/daemon/caretaker.hpp"
#include "kvserver/daemon/system.hpp"
#include "kvserver/http/http_server.hpp"

namespace kv {
namespace {

namespace asio = boost::asio;

constexpr auto stop_grace = std::chrono::seconds(10);
constexpr auto last_replies_grace = std::chrono::seconds(1);
constexpr unsigned last_steps_seconds = 5;

// Makes `signal` terminate the process immediately. The handler re-raises the signal with its
// default action. That has no effect on PID 1 in a container, so the handler then exits with the
// conventional code, 128 + the signal number.
void end_at_once_on(int signal) {
  struct sigaction action {};
  action.sa_flags = static_cast<int>(SA_RESETHAND | SA_NODEFER);
  action.sa_handler = [](int received) {
    static_cast<void>(std::raise(received));
    std::_Exit(128 + received);
  };
  ::sigaction(signal, &action, nullptr);
}

}  // namespace

Shutdown::Shutdown(asio::io_context& context, const raft::LogWriter& log)
    : context_(context), log_(log), signals_(context) {
  end_at_once_on(SIGINT);
  end_at_once_on(SIGTERM);
}

void Shutdown::defer_signals() {
  signals_.add(SIGINT);
  signals_.add(SIGTERM);
}

void Shutdown::watch(const Parts& parts) {
  parts_ = std::make_unique<const Parts>(parts);
  defer_signals();
  signals_.async_wait([this](boost::system::error_code cancelled, int signal) {
    if (cancelled) return;
    signals_.clear();
    end_at_once_on(SIGINT);
    end_at_once_on(SIGTERM);
    log_.info(std::string(signal == SIGINT ? "SIGINT" : "SIGTERM") +
              ": handing over and finishing; a second one ends at once");
    begin();
  });
}

void Shutdown::prepare_with(raft::Group& group, raft::Duration budget) {
  group_ = &group;
  budget_ = budget;
}

void Shutdown::fail(int code, const std::string& reason) {
  log_.error(reason);
  if (exit_code_ == kv::exit_code::success) exit_code_ = code;
  begin();
}

void Shutdown::begin() {
  if (has_begun_) return;
  has_begun_ = true;
  notify("STOPPING=1");
  // Exit at once if the node is still recovering its data. The next start repeats the recovery.
  if (is_recovering_) {
    log_.flush();
    std::_Exit(exit_code_);
  }
  asio::co_spawn(parts_->node.executor(), stop_in_order(), asio::detached);
}

// Takes a snapshot if that pays, and serves meanwhile. Then waits for the requests in flight,
// including uploads, transfers leadership and stops the node. The wait ends early if there is no
// leader. Requests that are waiting for a leader then fail without being applied.
asio::awaitable<void> Shutdown::stop_in_order() {
  const Parts& parts = *parts_;
  parts.caretaker.stop();
  if (group_ != nullptr && exit_code_ == exit_code::success) {
    const auto [error] =
        co_await group_->async_prepare_stop(budget_, asio::as_tuple(asio::deferred));
    if (error == raft::Errc::timed_out)
      log_.warning("--stop-budget is too short for a snapshot, so the next start replays the log");
  }
  const auto until = std::chrono::steady_clock::now() + stop_grace;
  parts.housekeeper.stop();
  parts.cache.drain();
  parts.server.drain();
  const auto has_leader = [&] { return bool{parts.cache.backend().status().leader}; };
  const std::function<bool()> is_answered = [&] {
    return parts.server.has_ended() || !has_leader();
  };
  const std::function<bool()> is_empty = [&] { return parts.counters.connections_open == 0; };
  co_await wait_until(is_answered, stop_grace);
  const raft::Duration rest = until - std::chrono::steady_clock::now();
  const raft::Duration grace =
      has_leader() ? std::max<raft::Duration>(rest, last_replies_grace) : raft::Duration(0);
  co_await parts.node.async_stop(grace, asio::as_tuple(asio::deferred));
  co_await wait_until(is_empty, last_replies_grace);
  parts.server.close();
  // Yield once, so that the executor frees the state of the closed HTTP connections.
  co_await asio::post(parts.node.executor(), asio::deferred);
  log_.info("stopped");
  context_.stop();
  // After a successful shutdown, set an alarm that ends the process in case a running snapshot
  // restore delays the exit. Interrupting the restore is safe, because the next start repeats it.
  if (exit_code_ != exit_code::success) co_return;
  static_cast<void>(std::signal(SIGALRM, [](int) { std::_Exit(exit_code::success); }));
  ::alarm(last_steps_seconds);
}

asio::awaitable<void> Shutdown::wait_until(const std::function<bool()>& condition,
                                           raft::Duration limit) {
  const auto until = std::chrono::steady_clock::now() + limit;
  asio::steady_timer pause(parts_->node.executor());
  while (!condition() && std::chrono::steady_clock::now() < until) {
    pause.expires_after(std::chrono::milliseconds(5));
    co_await pause.async_wait(asio::as_tuple(asio::deferred));
  }
}

}  // namespace kv
