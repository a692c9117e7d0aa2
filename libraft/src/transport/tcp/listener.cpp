#include "transport/tcp/listener.hpp"

#include <boost/asio/error.hpp>
#include <chrono>
#include <utility>

#include "transport/tcp/socket_options.hpp"

namespace raft::net {

using Tcp = boost::asio::ip::tcp;
using boost::system::error_code;

Listener::Listener(const boost::asio::any_io_executor& executor, Accepted accepted, util::Log log)
    : acceptor_(executor),
      pause_(executor),
      accepted_(std::move(accepted)),
      log_(std::move(log)),
      throttle_(std::chrono::seconds(10)) {}

Result<void> Listener::open(const std::string& address, Reach reach) {
  const Result<Address> parsed = parse_address(address);
  if (!parsed) {
    return parsed.error();
  }
  if (Result<void> bound = bind(*parsed, reach); !bound) {
    error_code ignored;
    acceptor_.close(ignored);
    return bound;
  }
  close_on_exec(acceptor_);
  accept_next();
  return {};
}

void Listener::close() {
  error_code ignored;
  acceptor_.close(ignored);
  pause_.cancel();
}

std::string Listener::address() const { return address_.host.empty() ? "" : to_string(address_); }

Result<void> Listener::bind(const Address& address, Reach reach) {
  const std::string failure = "cannot listen on " + to_string(address);
  error_code error;
  Tcp::resolver resolver(acceptor_.get_executor());
  const auto resolved =
      resolver.resolve(address.host, std::to_string(address.port), Tcp::resolver::passive, error);
  // A name may have addresses of other machines, or one of each kind. IPv4 comes first: a user who
  // listens on "localhost" expects to reach it at 127.0.0.1.
  for (const bool wants_v4 : {true, false}) {
    for (const auto& candidate : resolved) {
      const Tcp::endpoint endpoint = candidate.endpoint();
      if (endpoint.address().is_v4() != wants_v4) continue;
      if (auto allowed = check_reach(reach, endpoint.address(), failure); !allowed) return allowed;
      if (!bind(endpoint, error)) {
        address_ = {address.host, acceptor_.local_endpoint(error).port()};
        return {};
      }
    }
  }
  return Error{Errc::invalid_argument, failure + ": " + error.message()};
}

error_code Listener::bind(const Tcp::endpoint& endpoint, error_code& error) {
  acceptor_.close(error);
  // With BOOST_ASIO_NO_DEPRECATED these calls return nothing.
  acceptor_.open(endpoint.protocol(), error);
  // Without it a restarted node could not listen while connections of its last life linger.
  if (!error) acceptor_.set_option(Tcp::acceptor::reuse_address(true), error);
  if (!error) acceptor_.bind(endpoint, error);
  if (!error) acceptor_.listen(Tcp::acceptor::max_listen_connections, error);
  return error;
}

void Listener::accept_next() {
  acceptor_.async_accept([self = shared_from_this()](const error_code& error, Tcp::socket socket) {
    if (!self->acceptor_.is_open()) {
      return;
    }
    if (!error) {
      self->accepted_(std::move(socket));
    } else if (error != boost::asio::error::connection_aborted) {
      const auto line =
          self->throttle_.pass(error.message(), "cannot accept a connection: " + error.message(),
                               std::chrono::steady_clock::now().time_since_epoch());
      if (line) {
        RAFT_LOG(self->log_, warning, *line);
      }
      return self->pause();
    }
    if (self->acceptor_.is_open()) {
      self->accept_next();
    }
  });
}

// Out of file descriptors or memory: the connection stays in the system's queue, and accepting it
// at once would fail again, for ever, at full speed.
void Listener::pause() {
  pause_.expires_after(std::chrono::milliseconds(100));
  pause_.async_wait([self = shared_from_this()](const error_code& error) {
    if (!error && self->acceptor_.is_open()) {
      self->accept_next();
    }
  });
}

}  // namespace raft::net
