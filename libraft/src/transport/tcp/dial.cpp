#include "transport/tcp/dial.hpp"

#include <algorithm>
#include <boost/asio/ip/address.hpp>
#include <chrono>
#include <utility>

namespace raft::net {

using Tcp = boost::asio::ip::tcp;
using boost::system::error_code;

namespace {

// The first pause before asking again whether a name is resolved. Local names are at once.
constexpr Duration resolve_pause_first = std::chrono::microseconds(500);
constexpr Duration look_again_max = std::chrono::milliseconds(20);

std::string to_string(const Tcp::endpoint& endpoint) {
  return to_string(Address{endpoint.address().to_string(), endpoint.port()});
}

}  // namespace

std::shared_ptr<Dial> Dial::start(const boost::asio::any_io_executor& executor, Names& names,
                                  const std::string& address, Times times, Done done) {
  auto dial = std::make_shared<Dial>(executor, names, times, std::move(done));
  // Without a pause it uses the timer as well, so that `done` is never called from within start().
  dial->after(times.pause, dial->next_step(), [dial, address] { dial->begin(address); });
  return dial;
}

Dial::Dial(const boost::asio::any_io_executor& executor, Names& names, Times times, Done done)
    : times_(times), done_(std::move(done)), names_(names), socket_(executor), timer_(executor) {}

void Dial::cancel() { finish(Errc::stopped); }

void Dial::begin(const std::string& text) {
  const Result<Address> address = parse_address(text);
  if (!address) {
    return finish(address.error());
  }
  error_code not_numeric;
  const auto numeric = boost::asio::ip::make_address(address->host, not_numeric);
  if (not_numeric) {
    return resolve(*address, Duration{0});
  }
  endpoints_ = {Tcp::endpoint(numeric, address->port)};
  connect_next();
}

void Dial::resolve(const Address& address, Duration waited) {
  const std::string question = "cannot resolve '" + address.host + "'";
  const auto answer = names_.look_up(address);
  if (!answer && waited >= times_.timeout) {
    return finish(Error{Errc::timed_out, question + ": no answer in time"});
  }
  if (!answer) {
    const Duration pause = std::clamp<Duration>(waited, resolve_pause_first, look_again_max);
    return after(pause, next_step(), [self = shared_from_this(), address, waited, pause] {
      self->resolve(address, waited + pause);
    });
  }
  if (answer->error) {
    return finish(Error{Errc::timed_out, question + ": " + answer->error.message()});
  }
  endpoints_ = answer->endpoints;
  was_resolved_ = true;
  connect_next();
}

void Dial::connect_next() {
  if (tried_ == endpoints_.size()) {
    return finish(Error{Errc::timed_out, failure_});
  }
  const Tcp::endpoint endpoint = endpoints_[tried_++];
  const std::uint64_t step = next_step();
  socket_ = Tcp::socket(socket_.get_executor());
  // The system chooses a local port. With this option a server of this machine can still listen on
  // it.
  error_code ignored;
  socket_.open(endpoint.protocol(), ignored);
  socket_.set_option(Tcp::socket::reuse_address(true), ignored);
  // Each address gets an equal share of the time, so that a silent one does not use up all of it.
  const Duration share = times_.timeout / static_cast<Duration::rep>(endpoints_.size());
  after(share, step, [self = shared_from_this(), endpoint] {
    self->failure_ = "no answer from " + to_string(endpoint) + " in time";
    self->connect_next();
  });
  const auto done = [self = shared_from_this(), step, endpoint](const error_code& error) {
    if (step != self->step_) {
      return;
    }
    if (error) {
      // The caller knows the address unless it gave a name.
      self->failure_ = (self->was_resolved_ ? to_string(endpoint) + ": " : "") + error.message();
      return self->connect_next();
    }
    self->connected(endpoint);
  };
  socket_.async_connect(endpoint, done);
}

void Dial::connected(const Tcp::endpoint& endpoint) {
  // If no server listens on an ephemeral port, the system may give that port to the dialling
  // socket, and TCP connects it to itself.
  error_code unknown;
  if (socket_.local_endpoint(unknown) == endpoint && !unknown) {
    failure_ = to_string(endpoint) + ": Connection refused";
    return connect_next();
  }
  finish(std::move(socket_));
}

void Dial::finish(Result<Tcp::socket> result) {
  next_step();
  timer_.cancel();
  error_code ignored;
  socket_.close(ignored);
  Done done = std::move(done_);
  const bool is_cancelled = !result && result.code() == Errc::stopped;
  if (done && !is_cancelled) {
    done(std::move(result));
  }
}

template <class Function>
void Dial::after(Duration wait, std::uint64_t step, Function function) {
  timer_.expires_after(wait);
  timer_.async_wait([self = shared_from_this(), step,
                     function = std::move(function)](const error_code& error) mutable {
    if (!error && step == self->step_) {
      function();
    }
  });
}

}  // namespace raft::net
