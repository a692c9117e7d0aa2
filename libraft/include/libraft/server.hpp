// The simplest interface: one object with blocking calls.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include <libraft/abi.hpp>
#include <libraft/error.hpp>
#include <libraft/options.hpp>
#include <libraft/state_machine.hpp>

namespace raft {

class Group;
class Node;

struct LIBRAFT_STD_ABI ServerOptions {
  std::uint64_t id = 0;    ///< This process's number among `members`.
  std::string data_dir{};  ///< As NodeOptions::data_dir. Keeps the state over restarts.
  /// "host:port" of each process's Raft port, by id; the same list for all. Together they found a
  /// cluster, once. Later the members are read from the data directory; the list gives this
  /// process's own address, and where to look for members that are not connected. A node that
  /// is added later joins the cluster: see `group.founding.join`.
  std::map<std::uint64_t, std::string> members{};
  /// How long execute() and read() wait before they throw; at most half an hour.
  Duration patience = std::chrono::seconds(30);
  /// All other options: the log's sink, an address to listen on other than that in `members`,
  /// limits, attributes, another way to found or join (then without `members`).
  NodeOptions node{};
  GroupOptions group{};
};

/// One replica of a state machine, with a thread of its own. It is a thin layer
/// on Node and Group, to which group() leads.
///
/// Errors are thrown as Failure, a std::runtime_error whose what() is one sentence.
class Server {
 public:
  /// Opens the data directory and starts; does not wait for other processes. `machine` must outlive
  /// the server, whose threads call it.
  Server(ServerOptions options, StateMachine& machine);
  /// Hands leadership over, completes pending work, and stops. No other call may be running.
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  /// Replicates and applies one command, on any node, and returns what the machine replied. Waits
  /// for a leader, and for the next one when it dies: the command is executed once. Any thread but
  /// those of libraft itself: not from within the machine or a handler.
  /// Throws when `patience` is over, or at once if it never can succeed. Failure::code() says
  /// whether the command may have been executed (unknown_outcome) or certainly was not.
  Bytes execute(const Bytes& command);
  /// The same for a command that needs this version of the state machine. While the cluster runs an
  /// older one it throws version_too_old, with the members that are still old.
  Bytes execute_at_version(std::uint32_t machine_version, const Bytes& command);

  /// Runs `function` between two applies, once this node's machine has applied everything that was
  /// executed before the call on any node, and returns its result or rethrows its exception.
  /// Threads as for execute(). `function` may only read.
  template <class Function>
  std::invoke_result_t<Function&> read(Function&& function) {
    using Value = std::invoke_result_t<Function&>;
    static_assert(!std::is_reference_v<Value>, "return a copy: the machine goes on");
    if constexpr (std::is_void_v<Value>) {
      run_read([&] { function(); });
    } else {
      std::optional<Value> value;
      run_read([&] { value.emplace(function()); });
      return *std::move(value);
    }
  }

  /// For everything else: members, leadership, status. Include <libraft/node.hpp>.
  Group& group();
  /// For TLS, the state of connections, and further groups, which the server stops at its end.
  Node& node();

 private:
  void run_read(const std::function<void()>& function);

  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace raft
