// All that a service needs, in one object with blocking calls and without Asio.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include <libraft/abi.hpp>
#include <libraft/detail/read_function.hpp>
#include <libraft/error.hpp>
#include <libraft/membership.hpp>
#include <libraft/notifier.hpp>
#include <libraft/options.hpp>
#include <libraft/request.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/status.hpp>

namespace raft {

class Group;
class Leadership;
class Node;
namespace detail {
class ServerPort;
}

/// The timeout of a wait that has none.
inline constexpr Duration forever = Duration::max();

struct LIBRAFT_STD_ABI ServerOptions {
  std::uint64_t id = 0;    ///< This process's number among `members`.
  std::string data_dir{};  ///< As NodeOptions::data_dir. Keeps the state over restarts.
  /// "host:port" of each process's Raft port, by id; the same list for all. Together they found a
  /// cluster, once. Later the members are read from the data directory; the list gives this
  /// process's own address, and where to look for members that are not connected. A node that
  /// is added later also sets `group.founding`, which goes before the list: see join_through() and
  /// wait_to_be_added().
  std::map<std::uint64_t, std::string> members{};
  /// How long a call without a deadline of its own waits before it throws; at most half an hour.
  Duration patience = std::chrono::seconds(30);
  /// All other options: the log's sink, an address to listen on other than that in `members`,
  /// limits, attributes, another way to start.
  NodeOptions node{};
  GroupOptions group{};
  /// Opens the socket `control` in the data directory, through which raftctl operates this node.
  bool control_socket = false;
};

/// One replica of a state machine, with a thread of its own. It is a thin layer
/// on Node and Group, to which group() leads.
///
/// **Threads.** Every call works on every node, and any thread may make it but those of libraft:
/// not from within the machine, a read's function or a handler. Only stop(), now(), status() and
/// address() work there too.
///
/// **Deadlines.** A call blocks until its `deadline` from now at most: 0 means `patience`, and the
/// maximum is half an hour. Until then it waits for a leader, and tries again after an error that
/// may pass, such as `busy`. A function that holds up the node's thread delays deadlines too.
/// read_when() and while_leading() have rules of their own.
///
/// **Errors** are thrown as Failure, a std::runtime_error whose what() says what has happened and
/// why. After the code() unknown_outcome the request may still take effect. After any other, it
/// has had none.
///
/// **Lifetime.** Destroy a server before main() returns or exit() is called. If a global variable
/// or a singleton still owns it then, RocksDB's own static objects are gone before the log is
/// closed, and the program aborts. The data stays intact. The same holds for a Node and for a map
/// of open_disk_map().
class Server {
 public:
  /// Opens the data directory and starts; does not wait for other processes. `machine` must outlive
  /// the server, whose threads call it. It must be a new object, since the server rebuilds the
  /// state from the data directory. Errors: as Node::open() and Node::start_group().
  Server(ServerOptions options, StateMachine& machine);
  /// For libraft itself: the same calls on any kind of node, such as one of sim::TestCluster.
  explicit Server(std::unique_ptr<detail::ServerPort> port, Duration patience);
  /// Calls stop(), and waits until the node has stopped. No other call may be running.
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  /// Replicates and applies one command, on any node, and returns what the machine replied. Waits
  /// for a leader, and for the next one when it dies: the command is executed once.
  /// Throws when `patience` is over, or at once if it never can succeed or
  /// StateMachine::known_commands() refuses it.
  Bytes execute(const Bytes& command);
  /// The same for a command that needs at least this version of the state machine. While the
  /// cluster runs an older one it throws version_too_old, with the members that are still old.
  Bytes execute_at_version(std::uint32_t machine_version, const Bytes& command);
  /// As execute(), with a deadline, a client's own session or a term, and with the command's place
  /// in the log. Errors: as Group::async_propose().
  Applied propose(const Bytes& command, const ProposeOptions& options = {});

  /// Runs `function` between two applies, once this node's machine has applied everything that was
  /// executed before the call on any node, and returns its result or rethrows its exception.
  /// `function` may only read. If it takes an Index, it gets that of the last applied entry.
  template <class Function>
  detail::ReadResult<Function> read(Function&& function) {
    return read(ReadLevel::linearizable, function);
  }
  /// The same at any level. A function that has begun to run is awaited, also after the deadline.
  template <class Function>
  detail::ReadResult<Function> read(ReadLevel level, Function&& function, Duration deadline = {});

  /// Waits until the result of `query` is true, as a bool or an optional is, and returns that
  /// result. `query` runs as the function of a linearizable read(), and then again after each batch
  /// of entries that this node applies, or with a `notifier` only after Notifier::notify(). So it
  /// must be quick, and can miss a state that later commands of the same batch undo.
  ///
  /// Returns the last, false result once `timeout` has passed. The timeout has no maximum. If it is
  /// zero or negative, the query runs once: its first run always gets at least a second.
  /// Errors: as read(), if the query could not run before the timeout; the query's own exception;
  /// and at once `stopped` after stop(), or the error with which the replica has failed.
  template <class Query>
  detail::ReadResult<Query> read_when(Query&& query, Duration timeout = forever,
                                      const Notifier* notifier = nullptr) {
    return read_when_in(Term{}, query, timeout, notifier);
  }

  /// Calls `job` on this thread in each term that this node leads, once it has applied all earlier
  /// entries. Returns after stop(), and throws the replica's error if that fails.
  ///
  /// When the term ends, the calls of its Leadership throw, which ends the job. If the job lets a
  /// temporary Failure escape, it is called again 100 ms later: one for which may_retry() holds,
  /// timed_out, unknown_outcome or version_too_old. Any other exception reaches the caller.
  void while_leading(const std::function<void(Leadership&)>& job);

  /// Begins to shut the node down, and returns at once. May be repeated. Calls that only wait end
  /// now, and new calls fail, both with `stopped`. Leadership is handed over, and commands and
  /// reads that are under way get up to 5 seconds. Not for a signal handler.
  void stop();

  /// The clock of this server's deadlines, which is simulated in a sim::TestCluster.
  std::chrono::steady_clock::time_point now() const;

  /// Waits until this node has applied `from`, and returns the commands from there on, of about
  /// `bytes_max` in all. The page may be empty; continue at its `next`. Errors: timed_out (nothing
  /// new was applied), compacted (read the state, and continue after the index of that read).
  LogPage read_log(Index from, std::size_t bytes_max = std::size_t{1} << 20,
                   Duration deadline = {});
  /// Waits until this node has applied `index`, so that a stale read sees it. Error: timed_out.
  void await_applied(Index index, Duration deadline = {});
  /// Waits until this node leads and has applied all earlier entries, and returns the term for
  /// ProposeOptions::term. Error: timed_out.
  Term await_leadership(Duration deadline = {});

  /// The present state of this node: its role, the leader, the members. Needs no leader, and never
  /// throws a Failure. Within the machine it may be 100 ms old.
  Status status() const;
  /// The address that other nodes dial, with the real port.
  std::string address() const;

  /// Adds the node that was started at `address` with wait_to_be_added(), and waits until it has
  /// caught up and votes. May be repeated. Errors: timed_out (no node answers there),
  /// unknown_outcome (the leader was lost, or the node is still catching up; it may be no member,
  /// or a learner that becomes a voter once it has caught up), and those of
  /// Group::async_add_member().
  void add_member(std::uint64_t id, const std::string& address, Duration deadline = {});
  /// The same for a member that gets all commands and serves requests, but does not vote. Does not
  /// wait for it to catch up. A voter stays a voter: change_membership() demotes it.
  void add_learner(std::uint64_t id, const std::string& address, Duration deadline = {});
  /// Removes a member, whether it runs or not; also the leader, or this node. All calls of a
  /// removed node fail with `removed`. An id that is no member is no error. If the leader hangs or
  /// is lost before it answers, the call throws unknown_outcome: read the membership, and call
  /// again if the node is still a member. Errors: as below.
  void remove_member(std::uint64_t id, Duration deadline = {});
  /// Promotes, demotes, updates and removes any number of members in one step.
  /// Errors: as Group::async_change_membership().
  void change_membership(const MembershipChange& change, Duration deadline = {});
  /// Waits until the voter `id` leads (0: the one that is fittest).
  /// Errors: as Group::async_transfer_leadership().
  void transfer_leadership(std::uint64_t id = 0, Duration deadline = {});

  /// Writes the state, as a linearizable read sees it, to a file for Founding::backup, while
  /// commands go on. The file is replaced atomically and synced. Returns the index of the state.
  /// The deadline is for the read; writing takes as long as the state needs. Errors: as read();
  /// invalid_argument (`path` is no file), storage_full, storage_failed.
  Index backup(const std::string& path, Duration deadline = {});

  /// For asynchronous calls, snapshots on demand and comparisons. Include <libraft/node.hpp>.
  Group& group();
  /// For TLS, the state of connections, and further groups, which the server stops at its end.
  Node& node();

 private:
  friend class Leadership;

  void run_read(ReadLevel level, Duration deadline, const std::function<void(Index)>& function);
  /// Unless `term` is 0, these two also end when this node no longer leads in that term.
  template <class Query>
  detail::ReadResult<Query> read_when_in(Term term, Query& query, Duration timeout,
                                         const Notifier* notifier);
  void run_read_when(Term term, const std::function<bool(Index)>& query, Duration timeout,
                     const Notifier* notifier);

  class Impl;
  std::unique_ptr<Impl> impl_;
};

/// One term in which this node leads, for the job of Server::while_leading(). Any thread may use it
/// until the job returns. Once this node no longer leads in that term, the calls throw a Failure:
/// not_leader, or the reason why the node has stopped. Waits end at once, but a proposal that is in
/// the log still waits for its outcome.
///
/// A leader may take two election timeouts to notice that it is cut off, so for a moment two nodes
/// may run the job. Only the newer one's proposals succeed.
class Leadership {
 public:
  /// Grows with each new leader, so it is a fencing token for other systems.
  Term term() const { return term_; }

  /// As those of Server, with this term as ProposeOptions::term.
  Bytes execute(const Bytes& command) { return propose(command).reply; }
  Applied propose(const Bytes& command, ProposeOptions options = {});

  /// As Server::read_when().
  template <class Query>
  detail::ReadResult<Query> read_when(Query&& query, Duration timeout = forever,
                                      const Notifier* notifier = nullptr) {
    return server_.read_when_in(term_, query, timeout, notifier);
  }
  void sleep(Duration duration);

 private:
  friend class Server;
  Leadership(Server& server, Term term) : server_(server), term_(term) {}

  Server& server_;
  const Term term_;
};

template <class Function>
detail::ReadResult<Function> Server::read(ReadLevel level, Function&& function, Duration deadline) {
  using Value = detail::ReadResult<Function>;
  static_assert(!std::is_reference_v<Value>, "return a copy: the machine goes on");
  if constexpr (std::is_void_v<Value>) {
    run_read(level, deadline, [&](Index applied) { detail::call_read(function, applied); });
  } else {
    std::optional<Value> value;
    run_read(level, deadline,
             [&](Index applied) { value.emplace(detail::call_read(function, applied)); });
    return *std::move(value);
  }
}

template <class Query>
detail::ReadResult<Query> Server::read_when_in(Term term, Query& query, Duration timeout,
                                               const Notifier* notifier) {
  using Value = detail::ReadResult<Query>;
  static_assert(!std::is_reference_v<Value>, "return a copy: the machine goes on");
  static_assert(std::is_constructible_v<bool, Value&>, "return a bool or a std::optional");
  std::optional<Value> value;
  const auto holds = [&](Index applied) {
    return static_cast<bool>(value.emplace(detail::call_read(query, applied)));
  };
  run_read_when(term, holds, timeout, notifier);
  return *std::move(value);
}

}  // namespace raft
