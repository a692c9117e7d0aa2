// An event loop and its thread, which serve a subset of the client connections.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <memory>
#include <thread>

#include "kvserver/http/http_shared.hpp"

namespace kv {

/// An event loop that serves client connections. HttpSetup::service is the application that answers
/// their requests. Call IoLoop's functions only on that service's executor.
class IoLoop {
 public:
  /// `threads` is the server's number of I/O threads, each of which runs one IoLoop. If `threads`
  /// is 0, the server has a single IoLoop, which runs on the service's executor.
  IoLoop(const std::shared_ptr<const HttpSetup>& setup, std::size_t threads);
  /// Closes all connections and joins the thread. Each connection's request pipeline is closed
  /// later, in the next iteration of the service's event loop.
  ~IoLoop();  // NOLINT(bugprone-exception-escape): only a lack of memory throws.
  IoLoop(const IoLoop&) = delete;
  IoLoop& operator=(const IoLoop&) = delete;

  void admit(boost::asio::ip::tcp::socket socket);
  /// Whether the loop had, a moment ago, an unauthorized connection that a new one may replace.
  bool has_unauthorized() const;
  void set_tls(HttpTls tls);
  /// Closes each connection as soon as it is idle.
  void drain();

 private:
  class Connections;

  const std::shared_ptr<const HttpSetup> setup_;
  std::unique_ptr<boost::asio::io_context> context_;  // Null if the loop has no thread of its own.
  std::shared_ptr<Mailbox> mailbox_;
  // Accessed only by tasks that run on the loop's thread, and by has_unauthorized().
  std::shared_ptr<Connections> connections_;
  std::thread thread_;
};

}  // namespace kv
