#include "transport/tcp/tcp_transport.hpp"

#include <boost/asio/ip/tcp.hpp>
#include <utility>

#include "transport/tcp/connection.hpp"

namespace raft::net {

TcpTransport::TcpTransport(boost::asio::any_io_executor strand, NodeId own,
                           const TcpOptions& options, TransportHandler& handler, util::Log log)
    : Environment(std::move(strand), own, options, handler, std::move(log)),
      Links(static_cast<Environment&>(*this)),
      listener_(std::make_shared<Listener>(
          executor(), [this](boost::asio::ip::tcp::socket socket) { accepted(std::move(socket)); },
          this->log())) {}

TcpTransport::~TcpTransport() { close(); }

Result<void> TcpTransport::listen(const std::string& address, Reach reach) {
  return listener_->open(address, reach);
}

void TcpTransport::accepted(boost::asio::ip::tcp::socket socket) {
  arrived(Connection::opened(*this, std::move(socket), Connection::Side::listener));
}

std::string TcpTransport::local_address() const { return listener_->address(); }

TransportStatus TcpTransport::status() const {
  const Traffic& traffic = this->traffic();
  TransportStatus status{{},
                         traffic.connections_refused,
                         traffic.frames_rejected,
                         traffic.bytes_sent,
                         traffic.bytes_received};
  for (wire::PeerLink& link : peers()) {
    status.peers.push_back({link.node, std::move(link.address), link.is_connected,
                            std::move(link.last_error), link.dial_fails, link.is_of_other_cluster});
  }
  if (tls()) status.certificate = tls()->first_to_expire();
  return status;
}

// The listener is closed once: its last handler may still run on another thread then.
void TcpTransport::close() {
  if (!std::exchange(is_closed_, true)) listener_->close();
  Links::close();
  Environment::close();
}

}  // namespace raft::net
