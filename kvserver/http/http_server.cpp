#include "kvserver/http/http_server.hpp"

#include <algorithm>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <set>
#include <utility>

#include "kvserver/http/io_loop.hpp"

namespace kv {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

// The log and the keys keep up to 256 files open each; the rest is for snapshots and other nodes.
constexpr std::size_t kept_descriptors = 640;
constexpr auto accept_backoff = std::chrono::milliseconds(100);
// Connections that busy I/O threads have yet to take hold descriptors beyond the cap.
constexpr std::uint64_t arriving_max = 32;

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
  Impl(Acceptors acceptors, std::shared_ptr<const HttpSetup> setup, std::size_t io_threads)
      : acceptors_(std::move(acceptors)), setup_(std::move(setup)) {
    while (loops_.size() < std::max<std::size_t>(io_threads, 1)) {
      loops_.push_back(std::make_unique<IoLoop>(setup_, io_threads));
    }
  }

  void set_tls(const HttpTls& tls) {
    for (const auto& loop : loops_) loop->set_tls(tls);
  }

  void start() {
    for (tcp::acceptor& acceptor : acceptors_) {
      const auto accept_all = [self = shared_from_this(), &acceptor] {
        return self->accept(acceptor);
      };
      asio::co_spawn(acceptor.get_executor(), accept_all, asio::detached);
    }
  }

  void drain() {
    error_code ignored;
    for (tcp::acceptor& acceptor : acceptors_) acceptor.close(ignored);
    for (const auto& loop : loops_) loop->drain();
  }

  // In this order: a connection is counted as unended before it has arrived.
  bool has_ended() const {
    return setup_->counters.connections_arriving == 0 && setup_->counters.connections_unended == 0;
  }

  void close() {
    drain();
    loops_.clear();
  }

 private:
  asio::awaitable<void> accept(tcp::acceptor& acceptor) {
    asio::steady_timer pause(acceptor.get_executor());
    while (acceptor.is_open()) {
      auto [error, socket] = co_await acceptor.async_accept(asio::as_tuple(asio::use_awaitable));
      if (!acceptor.is_open()) co_return;
      if (error) {
        warn("cannot accept a connection: " + error.message());
      } else {
        next_loop().admit(std::move(socket));
      }
      // Trying again at once would spin: the connection that cannot be taken stays in the queue.
      if (is_shortage(error)) {
        pause.expires_after(accept_backoff);
        co_await pause.async_wait(asio::as_tuple(asio::use_awaitable));
      }
      while (acceptor.is_open() && setup_->counters.connections_arriving >= arriving_max) {
        pause.expires_after(std::chrono::milliseconds(1));
        co_await pause.async_wait(asio::as_tuple(asio::use_awaitable));
      }
    }
  }

  // The loops take turns. A loop can close only its own connections, so at the limit the turn
  // passes to one that has an unauthorized connection.
  IoLoop& next_loop() {
    HttpCounters& counters = setup_->counters;
    const std::uint64_t turn = counters.connections_accepted++;
    const bool is_full = counters.connections_arriving + counters.connections_regular >=
                         setup_->limits.connections_max;
    for (std::size_t skipped = 0; is_full && skipped < loops_.size(); ++skipped) {
      IoLoop& loop = *loops_[(turn + skipped) % loops_.size()];
      if (loop.has_unauthorized()) return loop;
    }
    return *loops_[turn % loops_.size()];
  }

  void warn(const std::string& line) {
    const auto now = HttpShared::Clock::now();
    if (now - warned_ < std::chrono::seconds(1)) return;
    warned_ = now;
    setup_->log(raft::LogLevel::warning, line);
  }

  Acceptors acceptors_;
  const std::shared_ptr<const HttpSetup> setup_;
  std::vector<std::unique_ptr<IoLoop>> loops_;
  HttpShared::Clock::time_point warned_{};
};

HttpServer::HttpServer(Acceptors acceptors, Responder& service, HttpCounters& counters,
                       const HttpLimits& limits, HttpLog log, std::size_t io_threads) {
  auto setup = std::make_shared<const HttpSetup>(
      HttpSetup{service, acceptors.front().get_executor(), counters, limits, std::move(log)});
  impl_ = std::make_shared<Impl>(std::move(acceptors), std::move(setup), io_threads);
}

HttpServer::~HttpServer() { close(); }

void HttpServer::set_tls(const HttpTls& tls) { impl_->set_tls(tls); }
void HttpServer::start() { impl_->start(); }
void HttpServer::drain() { impl_->drain(); }
bool HttpServer::has_ended() const { return impl_->has_ended(); }
void HttpServer::close() { impl_->close(); }

}  // namespace kv
