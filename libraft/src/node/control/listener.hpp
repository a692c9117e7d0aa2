// The node's end of the control socket: its file, its threads and its limits.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "node/control/channel.hpp"
#include "node/control/request.hpp"
#include "util/log.hpp"

namespace raft::control {

inline constexpr std::size_t connections_max = 8;

/// Serves each connection on a thread of its own, so that it answers while the node's executor
/// hangs.
class Listener {
 public:
  /// Executes a request, and may throw. It must return soon once the channel is closed.
  using Serve = std::function<Outcome(const Request&, const Channel&)>;

  /// Replaces a socket on which no process listens, but nothing else that has the socket's name.
  static Result<std::unique_ptr<Listener>> open(const std::string& directory, Serve serve,
                                                util::Log log);
  /// Removes the socket, closes all connections, and joins the threads.
  ~Listener();
  Listener(const Listener&) = delete;
  Listener& operator=(const Listener&) = delete;

 private:
  struct Connection {
    explicit Connection(storage::FileDescriptor socket) : channel(std::move(socket)) {}

    Channel channel;
    std::thread thread;
    std::atomic<bool> is_served{false};
  };

  Listener(Serve serve, util::Log log) : serve_(std::move(serve)), log_(std::move(log)) {}

  Result<void> listen(const std::string& directory);
  void accept_all();
  void admit(storage::FileDescriptor socket);
  Outcome answer(Channel& channel) const;

  const Serve serve_;
  const util::Log log_;
  storage::FileDescriptor directory_;  ///< Open only if the socket's file in it is this object's.
  storage::FileDescriptor socket_;
  std::list<Connection> connections_;  ///< Only the acceptor uses it, until that is joined.
  std::thread acceptor_;
};

}  // namespace raft::control
