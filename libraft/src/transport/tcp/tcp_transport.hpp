// Transport over TCP.
#pragma once

#include <boost/asio/any_io_executor.hpp>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <libraft/status.hpp>
#include "transport/links/links.hpp"
#include "transport/tcp/environment.hpp"
#include "transport/tcp/listener.hpp"

namespace raft::net {

/// Everything runs on one strand: calls come on it, and the handler is called on it, never from
/// within a call into the transport. Nothing blocks but listen() on a named host.
class TcpTransport final : private Environment, public wire::Links {
 public:
  /// `strand` is a strand, or the executor of a context that one thread runs. The handler must
  /// live until close().
  TcpTransport(boost::asio::any_io_executor strand, NodeId own, const TcpOptions& options,
               TransportHandler& handler, util::Log log);
  /// Closes. On the strand, or while no thread runs it; not from within a call of the handler.
  ~TcpTransport() override;
  TcpTransport(const TcpTransport&) = delete;
  TcpTransport& operator=(const TcpTransport&) = delete;

  /// Takes connections at "host:port", once; port 0 takes a free one. A host is numeric or named;
  /// IPv6 stands in brackets. Errors: invalid_argument, naming the address and the reason.
  Result<void> listen(const std::string& address, Reach reach = Reach::loopback);
  /// Takes a connection that another node has dialled. The socket's executor is the strand.
  void accepted(boost::asio::ip::tcp::socket socket);
  /// Where it listens: the host as given, with the real port. Empty before listen().
  std::string local_address() const;

  /// Connections made from now on use TLS with these. Before listen() for all to be encrypted.
  using Environment::set_tls;

  /// Peers may have these names, besides those that the credentials accept.
  using Environment::known_names;

  TransportStatus status() const;

  /// As Links::close(). Operations that the context has yet to complete are harmless from here on,
  /// whether it ever runs again or not.
  void close();

 private:
  std::shared_ptr<Listener> listener_;
  bool is_closed_ = false;
};

}  // namespace raft::net
