// A TLS connection to an HTTP server on loopback, whose test decides when each byte is sent.
#pragma once

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <functional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include "tests/support/tls_peer.hpp"

namespace test {

/// Its members throw if the server keeps them waiting for a minute.
class TlsConnection : public TlsPeer {
 public:
  /// `turn` lets the server work for a moment.
  TlsConnection(int port, std::function<void()> turn, int version, const TlsTicket& resumed = {},
                std::uint64_t options = 0)
      : TlsPeer(version, resumed, options), turn_(std::move(turn)) {
    const int on = 1;
    ::setsockopt(socket_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    sockaddr_in to{};
    to.sin_family = AF_INET;
    to.sin_port = htons(static_cast<std::uint16_t>(port));
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (::connect(socket_, reinterpret_cast<const sockaddr*>(&to), sizeof to) != 0) {
      ::close(socket_);
      throw std::runtime_error("cannot connect");
    }
  }
  ~TlsConnection() { ::close(socket_); }

  void shake_hands(std::size_t piece = std::string::npos) {
    wait([&] {
      receive();
      send_raw(output(), piece);
      return is_ready() || has_ended;
    });
  }

  void send(std::string_view text) { send_raw(encrypt(text)); }
  /// The server gets a turn after each piece but the last. Gives up if the server has closed.
  void send_raw(std::string_view bytes, std::size_t piece = std::string::npos) {
    wait([&] {
      const bool is_open = offer(bytes, piece);
      return bytes.empty() || !is_open;
    });
  }
  /// Removes from `bytes` what the kernel takes at once. False: the server has closed.
  bool offer(std::string_view& bytes, std::size_t piece = std::string::npos) const {
    const ssize_t count =
        ::send(socket_, bytes.data(), std::min(piece, bytes.size()), MSG_DONTWAIT | MSG_NOSIGNAL);
    if (count > 0) bytes.remove_prefix(static_cast<std::size_t>(count));
    return count >= 0 || errno == EAGAIN;
  }
  void close_sending() const { ::shutdown(socket_, SHUT_WR); }

  /// Takes what has arrived, without waiting.
  void receive() {
    std::array<char, 65536> buffer;
    ssize_t count = 0;
    while ((count = ::recv(socket_, buffer.data(), buffer.size(), MSG_DONTWAIT)) > 0) {
      take({buffer.data(), static_cast<std::size_t>(count)});
    }
    has_ended = count == 0 || errno != EAGAIN;
  }
  /// The next reply, with its head. Empty if the connection ends before the reply does.
  std::string reply() {
    std::size_t size = std::string::npos;
    wait([&] {
      receive();
      if (const std::size_t end = plain.find("\r\n\r\n"); end != std::string::npos) {
        const std::size_t field = std::string_view(plain).substr(0, end).find("Content-Length: ");
        size = end + 4 + (field == std::string::npos ? 0 : std::stoul(plain.substr(field + 16, 9)));
      }
      return plain.size() >= size || has_ended;
    });
    if (plain.size() < size) return {};
    std::string first = plain.substr(0, size);
    plain.erase(0, size);
    return first;
  }
  /// Reads until the server closes. Returns whether it has sent its closing alert.
  bool ends_with_alert() {
    wait([&] {
      receive();
      return has_ended;
    });
    return has_closing_alert;
  }

  void wait(const std::function<bool()>& condition) const {
    const auto until = std::chrono::steady_clock::now() + std::chrono::minutes(1);
    while (!condition()) {
      if (std::chrono::steady_clock::now() > until) throw std::runtime_error("the server hangs");
      turn_();
    }
  }

  bool has_ended = false;

 private:
  const std::function<void()> turn_;
  const int socket_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
};

/// Bytes in which a lost, repeated or misplaced part shows.
inline std::string numbered_bytes(std::size_t size) {
  std::string text;
  for (int i = 0; text.size() < size; ++i) text += std::to_string(i) + std::string(990, '.');
  return text.substr(0, size);
}

}  // namespace test
