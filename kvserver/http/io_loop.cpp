#include "kvserver/http/io_loop.hpp"

#include <pthread.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <boost/asio/steady_timer.hpp>
#include <ctime>
#include <random>
#include <utility>
#include <vector>

#include "kvserver/http/session.hpp"

namespace kv {

namespace asio = boost::asio;

class IoLoop::Connections : public std::enable_shared_from_this<Connections> {
 public:
  Connections(const asio::any_io_executor& executor, HttpShared shared, std::size_t spares_max)
      : sweep_timer_(executor),
        shared_(std::make_shared<HttpShared>(std::move(shared))),
        spares_max_(spares_max) {
    // A random start keeps request ids distinct in the logs, across nodes and restarts.
    shared_->next_request_id = std::uint64_t{std::random_device{}()} << 32;
  }

  HttpShared& shared() { return *shared_; }
  bool has_unauthorized() const { return has_unauthorized_; }

  void admit(const asio::ip::tcp& protocol, int descriptor) {
    const HttpSetup& setup = *shared_->setup;
    asio::ip::tcp::socket socket(sweep_timer_.get_executor());
    boost::system::error_code error;
    socket.assign(protocol, descriptor, error);
    if (error) {
      ::close(descriptor);
      return;
    }
    std::erase_if(spares_, [](const auto& spare) { return spare->is_closed(); });
    const std::uint64_t open = setup.counters.connections_regular;
    const bool is_spare = open >= setup.limits.connections_max && !make_room();
    sessions_.push_back(serve_client(std::move(socket), shared_, is_spare));
    if (!is_spare) return;
    if (shared_->now - warned_ >= std::chrono::seconds(1)) {
      warned_ = shared_->now;
      setup.log(raft::LogLevel::warning,
                "refusing connections: " + std::to_string(open) + " are open");
    }
    if (spares_.size() >= spares_max_) {
      spares_.front()->close();
      spares_.erase(spares_.begin());
    }
    spares_.push_back(sessions_.back());
  }

  // Periodically checks the deadlines of all connections. They share one timer, because setting a
  // timer for each request would cost more than serving a read.
  void sweep() {
    refresh_time();
    for (const auto& session : sessions_) session->check_deadline();
    std::erase_if(sessions_, [](const auto& session) { return session->is_closed(); });
    has_unauthorized_ = oldest_unauthorized() != nullptr;
    sweep_timer_.expires_after(shared_->setup->limits.sweep);
    sweep_timer_.async_wait([self = shared_from_this()](const boost::system::error_code&) {
      if (!self->is_closed_) self->sweep();
    });
  }

  void close() {
    is_closed_ = true;
    sweep_timer_.cancel();
    for (const auto& session : sessions_) session->close();
    sessions_.clear();
    spares_.clear();
  }

 private:
  // Closes a connection in favour of a new one. Returns false if none may be closed.
  bool make_room() {
    HttpCounters& counters = shared_->setup->counters;
    if (HttpSession* const session = oldest_unauthorized()) {
      ++counters.connections_refused;
      session->close();
      has_unauthorized_ = oldest_unauthorized() != nullptr;
      return true;
    }
    // A flood of connections that are too young to be closed must not displace authorized ones.
    return 2 * counters.connections_unauthorized <= counters.connections_regular && close_idle();
  }

  // Null unless that connection has had `rest_min` for its handshake and its first request.
  HttpSession* oldest_unauthorized() const {
    if (shared_->setup->counters.connections_unauthorized == 0) return nullptr;
    for (const auto& session : sessions_) {
      const auto since = session->unauthorized_since();
      if (!since) continue;
      return shared_->now - *since >= shared_->setup->limits.rest_min ? session.get() : nullptr;
    }
    return nullptr;
  }

  // Closes the connection that has been idle longest, to make room for a new one. Returns false if
  // no connection of this loop has been idle for at least `rest_min`.
  bool close_idle() {
    HttpSession* oldest = nullptr;
    auto since = shared_->now - shared_->setup->limits.rest_min;
    for (const auto& session : sessions_) {
      const auto idle = session->idle_since();
      if (!idle || *idle > since) continue;
      oldest = session.get();
      since = *idle;
    }
    if (oldest == nullptr) return false;
    ++shared_->setup->counters.connections_idle;
    oldest->close();
    return true;
  }

  void refresh_time() {
    const auto now = HttpShared::Clock::now();
    shared_->stalled = shared_->stalled_until(now);
    shared_->previous_now = std::exchange(shared_->now, now);
    const std::time_t second = std::time(nullptr);
    if (second == second_) return;
    second_ = second;
    shared_->common_fields = common_fields(second);
  }

  asio::steady_timer sweep_timer_;
  const std::shared_ptr<HttpShared> shared_;
  const std::size_t spares_max_;
  bool is_closed_ = false;
  std::atomic<bool> has_unauthorized_ = false;  ///< Read by the thread that accepts connections.
  HttpShared::Clock::time_point warned_{};
  std::time_t second_ = 0;
  /// All sessions, oldest first, including spare ones. Closed sessions stay until the next sweep.
  std::vector<std::shared_ptr<HttpSession>> sessions_;
  /// The sessions that exceed the connection limit, oldest first.
  std::vector<std::shared_ptr<HttpSession>> spares_;
};

IoLoop::IoLoop(const std::shared_ptr<const HttpSetup>& setup, std::size_t threads)
    : setup_(setup), context_(threads != 0 ? std::make_unique<asio::io_context>(1) : nullptr) {
  const asio::any_io_executor executor =
      context_ ? asio::any_io_executor(context_->get_executor()) : setup->executor;
  mailbox_ = std::make_shared<Mailbox>(setup->executor, executor);
  HttpShared shared{setup, std::make_shared<Mailbox>(executor, setup->executor), mailbox_};
  const std::size_t spares =
      setup->limits.spare_connections_max / std::max<std::size_t>(threads, 1);
  connections_ =
      std::make_shared<Connections>(executor, std::move(shared), std::max<std::size_t>(spares, 1));
  connections_->sweep();
  if (!context_) return;
  // The thread exits once the sweep timer is cancelled and the last socket operation has completed.
  thread_ = std::thread([context = context_.get()] {
    ::pthread_setname_np(::pthread_self(), "kv-io");
    context->run();
  });
}

// NOLINTNEXTLINE(bugprone-exception-escape): only a lack of memory throws, and that is fatal.
IoLoop::~IoLoop() {
  mailbox_->send([connections = std::move(connections_)] { connections->close(); });
  mailbox_->close();
  if (thread_.joinable()) thread_.join();
}

// Transfers `socket` to this loop's thread. Only the file descriptor is passed, because an Asio
// socket cannot change its executor.
void IoLoop::admit(asio::ip::tcp::socket socket) {
  boost::system::error_code error;
  const asio::ip::tcp protocol = socket.local_endpoint(error).protocol();
  const int descriptor = socket.release(error);
  if (error) return;
  HttpCounters& counters = setup_->counters;
  ++counters.connections_arriving;
  mailbox_->send([connections = connections_, protocol, descriptor, &counters] {
    connections->admit(protocol, descriptor);
    --counters.connections_arriving;
  });
}

bool IoLoop::has_unauthorized() const { return connections_->has_unauthorized(); }

void IoLoop::set_tls(HttpTls tls) {
  mailbox_->send(
      [connections = connections_, tls = std::move(tls)] { connections->shared().tls = tls; });
}

void IoLoop::drain() {
  mailbox_->send([connections = connections_] { connections->shared().is_draining = true; });
}

}  // namespace kv
