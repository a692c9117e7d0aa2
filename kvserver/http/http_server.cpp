#include "kvserver/http/http_server.hpp"

#include <algorithm>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <ctime>
#include <random>
#include <set>
#include <utility>

namespace kv {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

// The log and the keys keep up to 256 files open each; the rest is for snapshots and other nodes.
constexpr std::size_t kept_descriptors = 640;
constexpr auto accept_backoff = std::chrono::milliseconds(100);

raft::Error listen_error(const raft::Address& address, const std::string& why) {
  return {raft::Errc::invalid_argument, "cannot listen on " + to_string(address) + ": " + why};
}

// Descriptors or memory are short; they come back when other connections end.
bool is_shortage(error_code error) {
  return error == asio::error::no_descriptors || error == asio::error::no_buffer_space ||
         error == asio::error::no_memory ||
         error == error_code(ENFILE, boost::system::system_category());
}

}  // namespace

raft::Result<std::unique_ptr<HttpListener>> HttpListener::open(const raft::Address& address) {
  auto listener = std::make_unique<HttpListener>();
  error_code error;
  const auto found = tcp::resolver(listener->context_)
                         .resolve(address.host, std::to_string(address.port),
                                  tcp::resolver::passive | tcp::resolver::numeric_service, error);
  std::set<tcp::endpoint> endpoints(found.begin(), found.end());  // A name may have one twice.
  for (tcp::endpoint endpoint : endpoints) {
    Acceptors& acceptors = listener->acceptors_;
    if (!acceptors.empty()) endpoint.port(acceptors.front().local_endpoint().port());
    try {
      acceptors.emplace_back(listener->context_, endpoint);
    } catch (const boost::system::system_error& failure) {
      error = failure.code();
      // Where IPv6 is switched off, "localhost" still has an address of it.
      if (error == asio::error::address_in_use) return listen_error(address, error.message());
    }
  }
  if (listener->acceptors_.empty()) return listen_error(address, error.message());
  return listener;
}

std::string HttpListener::address() const {
  const tcp::endpoint endpoint = acceptors_.front().local_endpoint();
  return to_string(raft::Address{endpoint.address().to_string(), endpoint.port()});
}

Acceptors HttpListener::take(const asio::any_io_executor& executor) {
  Acceptors taken;
  for (tcp::acceptor& acceptor : acceptors_) {
    const auto protocol = acceptor.local_endpoint().protocol();
    taken.emplace_back(executor, protocol, acceptor.release());
  }
  return taken;
}

HttpLimits within(HttpLimits limits, std::size_t descriptors_max) {
  const std::size_t clients = descriptors_max - std::min(descriptors_max / 2, kept_descriptors);
  limits.spare_connections_max = std::min(limits.spare_connections_max, clients / 4);
  limits.connections_max = std::min(limits.connections_max, clients - limits.spare_connections_max);
  return limits;
}

class HttpServer::Impl : public std::enable_shared_from_this<Impl> {
 public:
  Impl(Acceptors acceptors, HttpShared* shared)
      : acceptors_(std::move(acceptors)),
        sweep_timer_(acceptors_.front().get_executor()),
        shared_(shared) {
    // Unique enough to find a request in the logs of several nodes and lives.
    shared_->next_request_id = std::uint64_t{std::random_device{}()} << 32;
    tell_time();
  }

  HttpShared& shared() { return *shared_; }

  void start() {
    for (tcp::acceptor& acceptor : acceptors_) {
      const auto accept_all = [self = shared_from_this(), &acceptor] {
        return self->accept(acceptor);
      };
      asio::co_spawn(acceptor.get_executor(), accept_all, asio::detached);
    }
    sweep();
  }

  void stop_accepting() {
    error_code ignored;
    for (tcp::acceptor& acceptor : acceptors_) acceptor.close(ignored);
  }

  bool has_ended() const {
    return std::all_of(connections_.begin(), connections_.end(),
                       [](const auto& connection) { return connection->has_ended(); });
  }

  void close() {
    stop_accepting();
    sweep_timer_.cancel();
    for (const auto& connection : connections_) connection->close();
    connections_.clear();
    spares_.clear();
  }

 private:
  asio::awaitable<void> accept(tcp::acceptor& acceptor) {
    asio::steady_timer pause(acceptor.get_executor());
    while (acceptor.is_open()) {
      auto [error, socket] = co_await acceptor.async_accept(asio::as_tuple(asio::use_awaitable));
      if (!acceptor.is_open()) co_return;
      if (!error) {
        admit(std::move(socket));
        continue;
      }
      warn("cannot accept a connection: " + error.message());
      if (!is_shortage(error)) continue;
      // Trying again at once would spin: the connection that cannot be taken stays in the queue.
      pause.expires_after(accept_backoff);
      co_await pause.async_wait(asio::as_tuple(asio::use_awaitable));
    }
  }

  void admit(tcp::socket socket) {
    HttpCounters& counters = shared_->counters;
    ++counters.connections_accepted;
    std::erase_if(spares_, [](const auto& spare) { return spare->is_closed(); });
    const std::uint64_t open = counters.connections_open - spares_.size();
    const bool is_spare = open >= shared_->limits.connections_max && !close_idle();
    connections_.push_back(serve_client(std::move(socket), shared_, is_spare));
    if (!is_spare) return;
    warn("refusing connections: " + std::to_string(open) + " are open");
    if (spares_.size() >= shared_->limits.spare_connections_max) {
      spares_.front()->close();
      spares_.erase(spares_.begin());
    }
    spares_.push_back(connections_.back());
  }

  // Of all connections at rest, the one that has rested longest makes room, if that is not a
  // moment.
  bool close_idle() {
    HttpSession* oldest = nullptr;
    auto since = shared_->now - shared_->limits.rest_min;
    for (const auto& connection : connections_) {
      const auto idle = connection->idle_since();
      if (!idle || *idle > since) continue;
      oldest = connection.get();
      since = *idle;
    }
    if (oldest == nullptr) return false;
    ++shared_->counters.connections_idle;
    oldest->close();
    return true;
  }

  // One timer for all connections: setting one per request costs more than answering a read.
  void sweep() {
    tell_time();
    std::size_t at = 0;
    while (at < connections_.size()) {
      connections_[at]->check_deadline();
      if (connections_[at]->is_closed()) {
        connections_[at] = std::move(connections_.back());
        connections_.pop_back();
      } else {
        ++at;
      }
    }
    sweep_timer_.expires_after(shared_->limits.sweep);
    sweep_timer_.async_wait([self = shared_from_this()](error_code cancelled) {
      if (!cancelled) self->sweep();
    });
  }

  void tell_time() {
    shared_->now = HttpShared::Clock::now();
    const std::time_t second = std::time(nullptr);
    if (second == second_) return;
    second_ = second;
    shared_->common_fields = common_fields(second);
  }

  void warn(const std::string& line) {
    if (shared_->now - warned_ < std::chrono::seconds(1)) return;
    warned_ = shared_->now;
    shared_->log(raft::LogLevel::warning, line);
  }

  Acceptors acceptors_;
  asio::steady_timer sweep_timer_;
  const std::shared_ptr<HttpShared> shared_;
  HttpShared::Clock::time_point warned_{};
  std::time_t second_ = 0;
  /// Open ones, those that are being refused, and closed ones until the next sweep.
  std::vector<std::shared_ptr<HttpSession>> connections_;
  /// Of them, those above the cap, oldest first.
  std::vector<std::shared_ptr<HttpSession>> spares_;
};

HttpServer::HttpServer(Acceptors acceptors, Responder& service, HttpCounters& counters,
                       const HttpLimits& limits, HttpLog log)
    : impl_(std::make_shared<Impl>(std::move(acceptors),
                                   new HttpShared{service, counters, limits, std::move(log)})) {}

HttpServer::~HttpServer() { close(); }

void HttpServer::set_tls(HttpTls tls) {
  impl_->shared().counters.certificate = first_expiry(tls);
  impl_->shared().tls = std::move(tls);
}
void HttpServer::start() { impl_->start(); }
void HttpServer::drain() { impl_->stop_accepting(); }
bool HttpServer::has_ended() const { return impl_->has_ended(); }
void HttpServer::close() { impl_->close(); }

}  // namespace kv
