// The Asio-facing interface: a Node serves Groups.
#pragma once

#include <boost/asio/any_io_executor.hpp>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <libraft/abi.hpp>
#include <libraft/detail/completion.hpp>
#include <libraft/error_code.hpp>
#include <libraft/options.hpp>
#include <libraft/request.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/status.hpp>

namespace boost::asio {
class io_context;
}

namespace raft {

namespace legacy {
class Converter;
}

/// Adapts a completion token, so that an operation of Group or Node completes with one Result in
/// place of (error_code, value). Its Error has the details that a code cannot carry: which node,
/// which limit. Result::value() throws them as a Failure.
///
///     const raft::Result<raft::Applied> applied =
///         co_await group.async_propose("count", raft::as_result(boost::asio::use_awaitable));
template <class Token>
auto as_result(Token&& token);

/// One Raft group on this node. The object lives as long as the node: while the group is stopped it
/// refuses requests with `stopped`, and a new start gives the same object. All members may be
/// called from any thread. All work on every node: a follower forwards requests to the leader, one
/// hop. While there is no leader, or leadership is handed over, requests wait until their deadline,
/// by default `default_deadline`. If a leader dies during a request, reads and proposals with a
/// session continue with the next leader; other requests that may have been carried out end with
/// `unknown_outcome`. If the leader is replaced but still runs, those requests wait for its answer.
/// Four election timeouts after this node has applied that leader's entries, they end with
/// `unknown_outcome` too, and are never sent again.
///
/// **Completion.** Every operation completes exactly once, on the handler's associated executor (by
/// default the node's), never inside the initiating call. A node that shuts down completes all
/// pending operations: with `stopped` if they were certainly not applied, else with
/// `unknown_outcome`. From async_stop() on, new requests are refused with `stopped`.
/// There is one exception, for a node whose executor is neither that of an io_context nor a strand
/// of one. A thread_pool may have been joined once the node has stopped, so a call that is made
/// after the stop runs its handler on a thread of libraft, unless the handler names an executor.
///
/// **Cancellation** of any type ends the waiting, not the work: operations that only read or wait
/// complete with `timed_out`, others with `unknown_outcome`.
///
/// **Coroutines and g++ 12.** This compiler destroys twice what is made inside a `co_await`
/// expression by braces without a constructor, and every lambda there that owns something: memory
/// is corrupted. So libraft's parameter types have constructors, and async_read() does not compile
/// with such a lambda. Give a lambda that captures more than references and numbers a name first:
///
///     const auto find = [this, key] { return jobs.at(key); };
///     co_await group.async_read(raft::ReadLevel::linearizable, find, boost::asio::use_awaitable);
///
/// **Errors** that all operations share: no_leader (the deadline passed without one; Status tells
/// how many voters are missing), stopped; and once the group has failed, which
/// NodeOptions::on_failure tells, removed, corrupt, storage_failed or machine_failed, or the reason
/// why it could not be founded or joined. A replica that heals (see Integrity) refuses whatever
/// needs its state with `healing`. as_result() gives each error with its text.
class Group {
 public:
  Group(const Group&) = delete;
  Group& operator=(const Group&) = delete;

  /// Replicates and applies one command. Completes with (error_code, Applied).
  /// Errors: busy, dropped, too_large, invalid_argument (StateMachine::known_commands() does not
  /// know it, a session's client is above 64 bytes, or its sequence 0), storage_full,
  /// version_too_old (the text names the old members): not applied; session_expired;
  /// unknown_outcome: cancelled, or ProposeOptions::deadline passed, or the leader died or hung.
  /// timed_out: not applied, for it reached the leader too late.
  ///
  /// Commands that one thread proposes on one node take effect in the order of the calls, whatever
  /// happens to the leader. One may fail, but it is never applied after a later one, unless the
  /// caller proposes it again.
  template <class Token>
  auto async_propose(Bytes command, ProposeOptions options, Token&& token);
  template <class Token>
  auto async_propose(Bytes command, Token&& token);

  /// Completes with (error_code) once this node's machine has applied all entries that the level
  /// requires. For machines that may be read at any time; others use async_read.
  /// Errors: busy; timed_out: cancelled, or `deadline` from now passed (0: default_deadline).
  template <class Token>
  auto async_read_barrier(ReadLevel level, Duration deadline, Token&& token);

  /// Runs `function` between two applies where the machine runs (the node's executor, or a worker
  /// thread if it may block), at a state that the level allows, and completes with (error_code, its
  /// result). The result is default-constructed beside an error. Once the operation has completed,
  /// `function` neither runs nor will run: the operation waits for one that is running. A function
  /// that takes an Index gets that of the last applied entry: async_read_log() continues after it.
  /// Errors: as async_read_barrier; invalid_argument if `function` throws; storage_full while a
  /// restore that has begun to replace the state waits for space.
  template <class Function, class Token>
  auto async_read(ReadLevel level, Duration deadline, Function&& function, Token&& token);
  template <class Function, class Token>
  auto async_read(ReadLevel level, Function&& function, Token&& token);

  /// Completes with (error_code) when the new membership is committed and no longer joint.
  /// A change without MembershipChange::expected_index first waits for one that is under way.
  /// A change also waits for a member that is restoring its snapshot, if no other sound state would
  /// remain. One that takes the leader's vote waits until a new voter reaches the present voters.
  /// Both waits end with conflict at default_deadline, or within a second of a cancellation.
  /// Changes that one thread asks for on one node take effect in the order of the calls, unless the
  /// earlier one ends with unknown_outcome.
  /// Errors: conflict (the other change has not ended, `expected_index` does not match, or the
  /// change needs MembershipChange::force), id_taken, invalid_argument, too_large, busy,
  /// storage_full: nothing changed; unknown_outcome, also where it takes longer than
  /// default_deadline.
  template <class Token>
  auto async_change_membership(MembershipChange change, Token&& token);

  /// Asks the node at `member.address`, which must be up and waiting to be added, for its identity,
  /// and adds it as a learner, which becomes a voter by itself only if `member.promote` is set.
  /// Errors: as async_change_membership; also timed_out (no answer within 5 s), conflict (it is
  /// another node than `member.id`, belongs to another cluster, refuses, or its replica of this
  /// group has failed), newer_format (its libraft is too old for the cluster).
  template <class Token>
  auto async_add_member(Member member, Token&& token);

  /// Completes with (error_code) when `target` leads (0: the voter that is fittest). Errors, after
  /// which the present leader continues: timed_out (after two election timeouts, or at once if
  /// `target` is silent), conflict (it has no usable state, or is much slower than the leader),
  /// invalid_argument (it is no voter).
  template <class Token>
  auto async_transfer_leadership(NodeId target, Token&& token);

  /// Completes with (error_code) when a snapshot of a volatile machine is on disk, or when a
  /// durable machine has made durable everything that was applied at the call. On this node only;
  /// needs no leader. Errors: conflict (nothing is applied yet), storage_full, timed_out
  /// (cancelled; a snapshot under way is completed all the same).
  template <class Token>
  auto async_take_snapshot(Token&& token);

  /// Makes the next start quicker; stop the group or the node afterwards, whatever the result.
  /// Hands the leadership over and takes a snapshot while the group still serves, if that saves
  /// more time than it takes, is expected to fit `budget`, and the disk has the space. Otherwise,
  /// and always for a durable machine, it does nothing. Completes with (error_code).
  /// Errors: timed_out (the budget is used up, or cancelled; the stop abandons the snapshot),
  /// storage_full, invalid_argument (`budget` is negative).
  template <class Token>
  auto async_prepare_stop(Duration budget, Token&& token);

  /// Freezes the state and completes with (error_code, std::unique_ptr<SnapshotReader>) that gives
  /// it as the bytes of a file, while the group goes on: a backup, with which Founding::backup
  /// begins a new cluster. Its read() may block. If no backup can be made, the first read()
  /// returns the error. What is replaced meanwhile takes space until the reader is destroyed.
  /// Errors: as async_read.
  template <class Token>
  auto async_backup(ReadLevel level, Duration deadline, Token&& token);

  /// Has all replicas hash their state at one index, and completes with (error_code,
  /// StateComparison) when this node knows the result. Needs Integrity::compare, else
  /// invalid_argument. Takes as long as the state needs (see Integrity::compare_bytes_per_second),
  /// and waits for a leader without a deadline. Errors also: version_too_old, healing (also if this
  /// comparison finds the node's own state wrong), timed_out (cancelled).
  template <class Token>
  auto async_compare(Token&& token);

  /// Settles a comparison with the verdict `split`: all replicas are compared again, and those that
  /// differ from `trusted` heal or fail. Completes with (error_code) once this node has that
  /// result. Errors: as async_compare; conflict (this node knows of no split, or `trusted` has no
  /// state or one that was replaced during the dispute), unknown_outcome (this node did not reach
  /// `trusted`, but others may have), invalid_argument (`trusted` is no member), version_too_old
  /// (below version 3 of the library).
  template <class Token>
  auto async_trust_state(NodeId trusted, Token&& token);

  /// Completes with (error_code) once this node's machine has applied `index`, for example the
  /// Applied::id of a command that was proposed on another node. Needs no leader, and has no
  /// deadline. Errors: as async_await_leadership().
  template <class Token>
  auto async_await_applied(Index index, Token&& token);

  /// Waits until this node has applied `from`, and completes with (error_code, LogPage): the
  /// applied commands from there on, of about `bytes_max` in all, or one that is larger. libraft's
  /// own entries and commands that a session kept from being executed are left out, so a page may
  /// be empty. Has no deadline. Errors: as async_await_leadership(); healing; version_too_old
  /// (below version 3 of the library); compacted, and LogPage::next is the first index that is not
  /// known to be gone. Retention says how much the log keeps. Entries also count as compacted if
  /// they are older than version 3, or than the last 4,096 commands that were left out.
  template <class Token>
  auto async_read_log(Index from, std::size_t bytes_max, Token&& token);

  /// Replaces GroupOptions::priority of this node until the group stops, and completes with
  /// (error_code). Leadership follows a little later.
  template <class Token>
  auto async_set_priority(std::uint32_t priority, Token&& token);

  /// Completes with (error_code, Term) once this node leads and has applied all entries of earlier
  /// terms; at once if that is so already. Work for the leader alone begins here, and proposes with
  /// ProposeOptions::term. Has no deadline. Errors: timed_out (cancelled), stopped, and the group's
  /// failure.
  template <class Token>
  auto async_await_leadership(Token&& token);

  /// Completes with (error_code) once this node no longer leads in `term`, whatever the reason:
  /// another leader, a lost majority, damage, or, with that error, a failure or a stop. A leader
  /// that is cut off learns it within two election timeouts, so another one may begin earlier.
  template <class Token>
  auto async_await_leadership_end(Term term, Token&& token);

  /// Completes with (error_code, LoggedMembership) once this node has applied a membership whose
  /// index is above `after`. Of several quick changes it may give only the last, and it gives none
  /// from before this replica became a member. Has no deadline.
  /// Errors: as async_await_leadership().
  template <class Token>
  auto async_await_membership(Index after, Token&& token);

  /// A copy of the present state on the node's executor. Elsewhere it is up to 100 ms old, or 5 s
  /// while the group sleeps.
  Status status() const;
  GroupId id() const;
  /// The same as Node::executor().
  boost::asio::any_io_executor executor() const;

  /// The implementation; not for users.
  class Impl;
  explicit Group(Impl&);
  ~Group();

 private:
  template <class... Values>
  using Done = detail::Completion<Values...>;

  boost::asio::any_io_executor default_executor() const;
  LIBRAFT_ASIO_ABI void start_propose(Done<Applied>, Bytes command, ProposeOptions options);
  LIBRAFT_ASIO_ABI void start_read(Done<>, ReadLevel level, Duration deadline,
                                   std::function<void(Index)> function);
  LIBRAFT_ASIO_ABI void start_change(Done<>, MembershipChange change);
  LIBRAFT_ASIO_ABI void start_add(Done<>, Member member);
  LIBRAFT_ASIO_ABI void start_transfer(Done<>, NodeId target);
  LIBRAFT_ASIO_ABI void start_snapshot(Done<>);
  LIBRAFT_ASIO_ABI void start_prepare_stop(Done<>, Duration budget);
  LIBRAFT_ASIO_ABI void start_compare(Done<StateComparison>);
  LIBRAFT_ASIO_ABI void start_await_leadership(Done<Term>);
  LIBRAFT_ASIO_ABI void start_await_leadership_end(Done<>, Term term);
  LIBRAFT_ASIO_ABI void start_await_membership(Done<LoggedMembership>, Index after);
  LIBRAFT_ASIO_ABI void start_trust(Done<>, NodeId trusted);
  LIBRAFT_ASIO_ABI void start_await_applied(Done<>, Index index);
  LIBRAFT_ASIO_ABI void start_read_log(Done<LogPage>, Index from, std::size_t bytes_max);
  LIBRAFT_ASIO_ABI void start_set_priority(Done<>, std::uint32_t priority);
  std::unique_ptr<SnapshotReader> back_up();

  Impl& impl_;
};

/// The socket through which raftctl operates a node: see Node::open_control_socket(). The
/// destructor ends all connections and removes the socket. It waits neither for a tool nor for the
/// executor.
class ControlSocket {
 public:
  virtual ~ControlSocket() = default;
};

/// A process that takes part in Raft groups: the data directory, the port for other nodes, and
/// threads for storage and for state machines that may block. All members but the destructor may be
/// called from any thread.
class Node {
 public:
  using Executor = boost::asio::any_io_executor;

  /// Opens and locks the data directory and listens. Everything of the node then runs on one
  /// strand of `context`, which must outlive the node and be run by the user, on as many threads as
  /// they like. Converts a directory of release aa8bf2e first. Blocks.
  /// Errors name the directory, file, key or address: invalid_argument (options, the files of TLS,
  /// or the address cannot be listened on, or others may write to the directory), busy (another
  /// process has the directory, or the system refuses a thread), corrupt, id_taken (the directory
  /// belongs to another node id), data_missing, newer_format, storage_full, storage_failed.
  LIBRAFT_ASIO_ABI
  static Result<std::unique_ptr<Node>> open(boost::asio::io_context& context, NodeOptions options);
  /// The same on an executor. That of an io_context is as good as the context. Any other one, such
  /// as a strand or that of a thread_pool, costs some allocations for each event.
  LIBRAFT_ASIO_ABI
  static Result<std::unique_ptr<Node>> open(const Executor& executor, NodeOptions options);
  /// For a program whose own formats have changed since release aa8bf2e: see <libraft/legacy.hpp>.
  LIBRAFT_ASIO_ABI
  static Result<std::unique_ptr<Node>> open(boost::asio::io_context& context, NodeOptions options,
                                            const legacy::Converter* converter);

  /// Completes pending operations and joins the threads, which first finish a write or a call of a
  /// state machine. Does not need the executor to run.
  ///
  /// Must not run at the same time as other work on executor(): call it after async_stop() has
  /// completed, or on that executor, or while no thread runs its context. Not within the handler of
  /// another operation of this node. Afterwards its Groups must not be used.
  ///
  /// Destroy the node before main() returns: see Server.
  ~Node();
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  /// Recovers one group and begins to serve it. `machine` must outlive the node, or stay until
  /// async_stop_group() has succeeded. At any time before async_stop(); also for a group that was
  /// stopped, then with a new machine, which is restored as after a restart of the process. Blocks
  /// until the log is read and the machine restored, and calls the machine on this thread. Do not
  /// call it on the executor while other groups run. Not at the same time as the destructor.
  /// The first bootstrap of group 0 begins with the backup that `raftctl restore` has left in the
  /// data directory, if there is one. It fails with `conflict` if that copy is unfinished or lies
  /// in the directory's parent, or if GroupOptions::founding names another first state.
  /// The first start after recover() applies the whole log and writes a snapshot.
  /// Errors: corrupt, invalid_argument (options; the group runs already; the machine is not new;
  /// nothing is on disk and GroupOptions::founding names no way to begin, or contradicts itself),
  /// conflict (the node belongs to another cluster than founding.cluster; the group was deleted; it
  /// was erased and is to be bootstrapped), data_missing, newer_format, storage_full,
  /// storage_failed, stopped, busy, and those of the machine.
  Result<Group*> start_group(GroupOptions options, StateMachine& machine);
  /// The same for a machine that the node owns.
  Result<Group*> start_group(GroupOptions options, std::unique_ptr<StateMachine> machine);

  /// Stops one group, also a failed one, while the others go on: hands leadership over, and
  /// completes pending requests for at most `grace`. Completes with (error_code) once the node has
  /// finished the group's writes and uses its machine no more; a machine that it owns is destroyed,
  /// and readers of async_backup() must be gone by then. The node stays a member and keeps the
  /// data. A group that does not run is no error. Error: stopped, if the node stops first.
  template <class Token>
  auto async_stop_group(GroupId id, Duration grace, Token&& token);

  /// Drops this node's replica of a group that lives on, for a move or a repair. To end the group
  /// itself, call delete_group(). A group's id is used once in a cluster, so this node refuses to
  /// bootstrap an erased id again.
  ///
  /// Erases the log and the snapshots of a group that does not run; the store of a durable machine
  /// is the caller's to move away afterwards. The node can then join the group again. A small
  /// record of its votes stays, so that this is safe even for a member. After a crash the log is
  /// whole or erased; stored_groups() tells which. Blocks, so do not call it on the executor. A
  /// group without data is no error. Errors: invalid_argument (the group runs), busy (it is being
  /// erased), corrupt (its vote cannot be read), newer_format, storage_full, storage_failed,
  /// stopped.
  Result<void> erase_group(GroupId id);
  /// Ends a group for good on this node. Erases it as erase_group() does, and from then on
  /// start_group() and recover_group() refuse its id with `conflict`, also after a restart and if
  /// this node never had the group. This cannot be undone. Call it on every node, each at its own
  /// pace; it is safe to repeat. Errors: as erase_group(), but the vote need not be readable.
  Result<void> delete_group(GroupId id);

  /// For a group that has lost its majority for good: founds the group `fresh`, of this node alone,
  /// on all that this node's replica of `lost` has, the end of its log included, which may never
  /// have been committed. Choose the survivor with the highest Status::last_term, and of those the
  /// one with the highest last_index; Status::term says nothing about the log. Indexes and terms go
  /// on far above any that `lost` can have given out, and its other replicas can never enter the
  /// new group. `lost` must be stopped, and `machine` be a new one on its store, if it has one.
  /// Afterwards `lost` cannot start here any more: delete it, start `fresh` with another new
  /// machine, on the same store or an empty one, and add members. Blocks. After a crash or an
  /// error, call it again with a new machine.
  /// Errors: as erase_group(); conflict (`fresh` has or had data here, or was deleted),
  /// data_missing, and those of the machine.
  Result<void> recover_group(GroupId lost, GroupId fresh, StateMachine& machine);

  /// The groups that were started and have not stopped, failed ones too; ascending.
  std::vector<GroupId> groups() const;
  /// One of groups(), else null.
  Group* group(GroupId id) const;
  /// The groups that have data in the directory or are joining, whether they run or not;
  /// ascending. A deleted group is never among them. start_group() needs no Founding for them.
  /// Blocks. Errors: those of the disk.
  Result<std::vector<GroupId>> stored_groups() const;

  /// Hands leadership over, completes pending requests for at most `grace`, writes the queue and
  /// closes all connections; then completes with (error_code). New requests are refused with
  /// `stopped`. Requests that are pending after the grace complete as with the destructor, and only
  /// that waits for a running call of a state machine. Error: stopped, at once, if the node is
  /// stopping or has stopped already.
  template <class Token>
  auto async_stop(Duration grace, Token&& token);

  /// Exchanges addresses with the node at "host:port". For members that were all moved while
  /// stopped: both nodes then dial each other's new address and tell it to the other members.
  void introduce_to(std::string address);
  /// Does the same, and calls `on_answer` on the executor with the identity of that node, which may
  /// be of any cluster; its `joining` is not known. It is not called once this node has stopped.
  /// Errors: timed_out (no answer, within 5 s at most), id_taken (it has this node's id), conflict.
  void identify(std::string address, std::function<void(const Result<NodeIdentity>&)> on_answer);

  /// For a port that the program shares with libraft: whether a connection that begins with this
  /// byte is that of another node. It is 0xb5, or with NodeOptions::tls 0x16, as for any TLS.
  bool recognizes(unsigned char first_byte) const;
  /// Takes over the descriptor of a TCP connection that the program has accepted and has read
  /// nothing from: look at its first byte with MSG_PEEK. Asio's socket gives it by release(). The
  /// node closes it, also after an error or if it has stopped. Accept from the start on, since
  /// peers dial back during a bootstrap or a join. Error: invalid_argument (it is no TCP socket).
  Result<void> adopt(int descriptor);

  /// The strand of this node. A handler that runs on it calls a group without a hop.
  Executor executor() const;
  /// Whether the caller is one of the threads for machines that may block. Who waits there for this
  /// node may wait for itself.
  bool is_worker_thread() const;
  /// The present identity. The cluster id is set once, while the executor runs.
  NodeIdentity identity() const;
  /// The address for other nodes: NodeOptions::advertise, else "host:port" with the real port.
  std::string address() const;
  /// As of a tick ago at most; empty before the first group.
  TransportStatus transport_status() const;

  /// Reads the files of NodeOptions::tls again. A connection ends only if its CA has left the file.
  /// Without TLS it does nothing. Blocks, so do not call it on the executor. After an error the old
  /// certificates stay. Errors: those of check(), and invalid_argument for a new name that
  /// TlsFiles::peer_names does not allow.
  Result<void> reload_tls();

  /// Opens the Unix socket `control` in the data directory, with mode 0600, and serves raftctl on
  /// threads of its own. Destroy the result before the node. If the socket cannot be opened, the
  /// node logs a warning, and the result is null. A Server calls this if
  /// ServerOptions::control_socket is set.
  ///
  /// `raftctl backup` works only for the groups in `backup_groups`. Their machines must outlive the
  /// result, even if the groups stop, because a backup may still be reading from them.
  [[nodiscard]] std::unique_ptr<ControlSocket> open_control_socket(
      std::vector<GroupId> backup_groups = {});

  /// The free bytes on the fullest disk of the log and NodeOptions::store_dirs, as of about a
  /// second ago. Absent: they cannot be told. A quota that statvfs(3) does not show counts only
  /// while the node has reached it, and then the number is an estimate. Any thread.
  std::optional<std::uint64_t> free_bytes() const;

  class Impl;

 private:
  explicit Node(std::unique_ptr<Impl>);
  static Result<std::unique_ptr<Node>> open_on(const Executor& executor, NodeOptions options,
                                               const legacy::Converter* converter);
  LIBRAFT_ASIO_ABI void start_stop_group(detail::Completion<>, GroupId id, Duration grace);
  LIBRAFT_ASIO_ABI void start_stop(detail::Completion<>, Duration grace);

  std::unique_ptr<Impl> impl_;
};

/// Whether other nodes with the same authority would accept a node with these files today. Reads
/// them. Errors: invalid_argument, naming the file and what is wrong, or why they would not.
Result<void> check(const TlsFiles& files);

}  // namespace raft

#include <libraft/detail/operations.hpp>
