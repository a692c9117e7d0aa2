#include "transport/tcp/environment.hpp"

#include <boost/asio/ip/tcp.hpp>
#include <boost/system/error_code.hpp>
#include <utility>

#include "transport/tcp/connection.hpp"
#include "transport/tcp/dial.hpp"

namespace raft::net {

Environment::Environment(boost::asio::any_io_executor strand, NodeId own, const TcpOptions& options,
                         TransportHandler& handler, util::Log log)
    : LinkEnvironment(own, options, handler, std::move(log)),
      executor_(std::move(strand)),
      refusal_timeout_(options.refusal_timeout) {}

void Environment::set_tls(TlsCredentials credentials) {
  tls_ = std::move(credentials);
  if (encrypted_.empty()) return;
  after(Duration{0}, [this] {
    for (const std::weak_ptr<Connection>& each : std::vector(encrypted_)) {
      if (const auto connection = each.lock()) connection->end_unless_trusted();
    }
  });
}

void Environment::warn_unless_listed(const std::string& name) {
  if (tls_->accept_name(name) || std::exchange(has_warned_of_names_, true)) return;
  RAFT_LOG(log(), warning,
           "a member's certificate is for '" + name +
               "', so a join or a replacement would be refused; list all nodes' names in the "
               "setting tls-peer-names (TlsFiles::peer_names) on each node");
}

void Environment::add_encrypted(std::weak_ptr<Connection> connection) {
  std::erase_if(encrypted_, [](const auto& each) { return each.expired(); });
  encrypted_.push_back(std::move(connection));
}

Duration Environment::now() const { return std::chrono::steady_clock::now().time_since_epoch(); }

void Environment::after(Duration delay, util::UniqueFunction<void()> function) {
  const auto timer = std::make_shared<boost::asio::steady_timer>(executor_, delay);
  timers_.push_back(timer);
  timer->async_wait([this, weak = std::weak_ptr(timer),
                     function = std::move(function)](const boost::system::error_code&) mutable {
    // A wait that ended just before the transport was closed arrives here without an error.
    const auto alive = weak.lock();
    if (!alive) return;
    std::erase(timers_, alive);
    function();
  });
}

std::shared_ptr<wire::Dial> Environment::dial(const std::string& address, Duration pause,
                                              Dialled done) {
  return Dial::start(
      executor_, names_, address, {pause, rules().connect_timeout},
      [this, done = std::move(done)](Result<boost::asio::ip::tcp::socket> socket) mutable {
        if (!socket) return done(socket.error());
        done(Connection::opened(*this, *std::move(socket), Connection::Side::dialler));
      });
}

}  // namespace raft::net
