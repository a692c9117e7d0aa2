// Accepts client connections and hands them to the I/O loops.
#pragma once

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/settings.hpp>
#include "kvserver/http/http_shared.hpp"

namespace kv {

using Acceptors = std::vector<boost::asio::ip::tcp::acceptor>;

/// Binds and listens before there is anything to serve, so that a port in use is known before the
/// data directory is touched. Clients that connect already wait in the kernel.
class HttpListener {
 public:
  /// Listens on every address that the name has. Errors: invalid_argument names the address and
  /// why.
  static raft::Result<std::unique_ptr<HttpListener>> open(const raft::Address& address);

  /// "host:port" of the first, with the real port where 0 was asked for.
  std::string address() const;

  /// Gives the listening sockets away, to be served on `executor`.
  Acceptors take(const boost::asio::any_io_executor& executor);

 private:
  boost::asio::io_context context_{1};  // Never run: nothing here is asynchronous.
  Acceptors acceptors_;
};

/// Fewer connections, where so many descriptors are all that the process may have: a share of them
/// is for files and other nodes.
HttpLimits within(HttpLimits limits, std::size_t descriptors_max);

/// The service runs on the acceptors' executor, a strand or a thread, where all members are called,
/// too.
class HttpServer {
 public:
  /// The service and the counters outlive it, and all connections. Sockets, TLS, parsing and
  /// formatting are done by `io_threads` threads; if 0, on the service's executor.
  HttpServer(Acceptors acceptors, Responder& service, HttpCounters& counters,
             const HttpLimits& limits, HttpLog log, std::size_t io_threads = 0);
  /// Closes everything. Handlers that are still queued then do nothing.
  ~HttpServer();
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;

  /// For connections that begin from now on. Null: plain HTTP.
  void set_tls(const HttpTls& tls);

  void start();

  /// Accepts no more. Connections end with their present reply, or once they rest.
  void drain();
  /// Whether every client has got all that it will get.
  bool has_ended() const;

  /// Closes all connections at once and joins the I/O threads. The state of their connections is
  /// freed in the executor's next turn.
  void close();

 private:
  class Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace kv
