// One TCP connection that drives a wire::ConnectionMachine.
#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/system/error_code.hpp>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <libraft/types.hpp>
#include "transport/connection_machine.hpp"
#include "transport/links/connection.hpp"
#include "transport/links/ending.hpp"
#include "transport/tcp/environment.hpp"
#include "transport/tcp/tls.hpp"

namespace raft::net {

/// Moves bytes between a socket and a machine. Its pending handlers keep it alive. Once it is
/// closed they touch neither owner nor environment, which need not outlive them.
///
/// There is one receive at a time, into one buffer, and one send at a time, of everything queued
/// since the last. A send is tried at once, and waits for the socket only if that takes no more.
class Connection final : public wire::Connection {
 public:
  /// The socket is open. A dialler's hello leaves as soon as the connection is begun.
  static wire::Opened opened(Environment& environment, boost::asio::ip::tcp::socket socket,
                             Side side);

  Connection(Environment&, boost::asio::ip::tcp::socket, Side, const Hello& own, Owner&);

  void send(GroupId group, const Message& message) override { queue(group, message); }
  void send(GroupId group, const ServiceMessage& message) override { queue(group, message); }
  void flush() override;
  void close() override;
  void limit_life(Duration limit, std::string why) override;
  void limit_idleness(Duration limit, std::string why) override;

  /// Ends the connection if the present CAs have not signed the peer's certificate.
  void end_unless_trusted();

 private:
  void begin();
  std::shared_ptr<Connection> shared();

  template <class AnyMessage>
  void queue(GroupId group, const AnyMessage& message);

  void handshake_ended() override;
  void machine_closed(wire::Closed verdict) override;

  void read();
  void handle_received(std::size_t count);
  void take_encrypted(BytesView bytes);
  void check_name(const Hello& hello);
  bool has_name_of(NodeId node) const;

  void write();
  void write_rest();
  void handle_sent(std::size_t count);

  std::string describe(const boost::system::error_code& error) const;
  void shut_down_output();
  void end(const wire::Ending& ending);

  void lift_limit();
  void wait_for_limit();
  void limit_reached();
  void watch_frames();
  bool is_deaf() const;

  Environment& environment_;
  boost::asio::ip::tcp::socket socket_;
  const std::unique_ptr<TlsSession> tls_;  ///< Null: plain text.
  bool was_established_ = false;

  std::vector<char> input_;  ///< Small until the handshake is complete.

  Bytes plain_;  ///< The last bytes received, decrypted.

  Bytes output_;  ///< Being sent; the system has taken `sent_` bytes of it.
  std::size_t sent_ = 0;
  bool is_writing_ = false;  ///< A send is under way that the system could not take at once.

  /// A refused peer reads the reason and closes. Until then the connection stays open, for closing
  /// it earlier could discard the refusal on its way.
  std::optional<wire::Ending> refusal_;

  boost::asio::steady_timer limit_;
  Duration idleness_max_{0};  ///< 0: `limit_` is not about idleness.
  bool was_active_ = false;   ///< Since `limit_` was set.
  std::string limit_reason_;

  boost::asio::steady_timer watch_;  ///< For a frame that never ends.
  wire::ConnectionMachine::Reading watched_;
};

}  // namespace raft::net
