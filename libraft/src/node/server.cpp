// The node of a Server outside simulations: a Node with one Group, on a thread of its own.
#include <libraft/server.hpp>

#include <atomic>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/use_future.hpp>
#include <chrono>
#include <filesystem>
#include <future>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <libraft/file_snapshot.hpp>
#include <libraft/node.hpp>
#include <libraft/offline.hpp>
#include <libraft/session_pool.hpp>
#include <libraft/settings.hpp>
#include "node/pending_call.hpp"
#include "server/port.hpp"
#include "transport/addresses.hpp"
#include "util/mutex.hpp"
#include "util/threads.hpp"

namespace raft {
namespace {

namespace asio = boost::asio;

Failure invalid(const std::string& why) { return Failure({Errc::invalid_argument, why}); }

std::string names_of(const std::map<std::uint64_t, std::string>& members) {
  std::string names;
  for (const auto& [id, address] : members) {
    names += (names.empty() ? "" : ", ") + std::to_string(id);
  }
  return names;
}

ServerOptions completed(ServerOptions options) {
  detail::check_patience(options.patience);
  options.node.id = {options.id};
  options.node.data_dir = options.data_dir;
  if (options.members.empty() && options.node.listen.empty() && options.node.advertise.empty()) {
    throw invalid(
        "members is empty: name all nodes, or say in node.listen and group.founding how "
        "this one begins");
  }
  if (options.members.empty()) return options;
  const auto own = options.members.find(options.id);
  if (own == options.members.end()) {
    throw invalid("node " + std::to_string(options.id) + " is not among the members " +
                  names_of(options.members) + ": add its own address to the list");
  }
  // A lone member may ask for any free port.
  const Result<Address> address = parse_address(own->second);
  const bool takes_any_port =
      options.members.size() == 1 && address && address->port == 0 && !is_wildcard(*address);
  if (options.node.listen.empty()) options.node.listen = own->second;
  options.node.advertise = takes_any_port && options.node.listen == own->second ? "" : own->second;
  std::vector<InitialMember>& initial = options.group.founding.initial_members;
  for (const auto& [id, listed] : options.members) initial.push_back({{id}, listed});
  wire::check_distinct(initial).value();
  return options;
}

class RealPort final : public detail::ServerPort {
 public:
  RealPort(ServerOptions options, StateMachine& machine);
  ~RealPort() override;

  Time now() const override { return Time::clock::now(); }
  void sleep(Duration duration) override { std::this_thread::sleep_for(duration); }
  void wait(detail::Latch& latch, Time until) override { latch.wait_until(until); }
  bool is_own_thread() const override {
    return work_.get_executor().running_in_this_thread() || node_->is_worker_thread();
  }
  SessionPool new_sessions() override { return {}; }

  Result<Applied> propose(const Bytes& command, const ProposeOptions& options) override {
    return group_->async_propose(command, options, as_result(asio::use_future)).get();
  }
  Result<void> read(ReadLevel level, Time until,
                    const std::function<void(Index)>& function) override;
  Result<Index> backup(const std::string& path, Time until) override;

  Result<LogPage> read_log(Index from, std::size_t bytes_max, Time until) override {
    return wait<LogPage>(
        until, [&](auto token) { group_->async_read_log(from, bytes_max, std::move(token)); });
  }
  Result<void> await_applied(Index index, Time until) override {
    return wait<void>(until,
                      [&](auto token) { group_->async_await_applied(index, std::move(token)); });
  }
  Result<Term> await_leadership(Time until) override {
    return wait<Term>(until, [&](auto token) { group_->async_await_leadership(std::move(token)); });
  }
  Result<LoggedMembership> await_membership(Index after, Time until) override {
    return wait<LoggedMembership>(
        until, [&](auto token) { group_->async_await_membership(after, std::move(token)); });
  }
  Result<void> add_member(const Member& member, Time until) override {
    return wait<void>(until,
                      [&](auto token) { group_->async_add_member(member, std::move(token)); });
  }
  Result<void> change_membership(const MembershipChange& change, Time until) override {
    return wait<void>(
        until, [&](auto token) { group_->async_change_membership(change, std::move(token)); });
  }
  Result<void> transfer_leadership(NodeId target, Time until) override {
    return wait<void>(
        until, [&](auto token) { group_->async_transfer_leadership(target, std::move(token)); });
  }

  void start_read(ReadLevel level, Time until, std::function<void(Index)> function,
                  Done<void> done) override;
  void start_await_applied(Index index, Done<Index> done) override;
  void start_await_leadership_end(Term term, Done<void> done) override {
    group_->async_await_leadership_end(term, as_result(std::move(done)));
  }
  void start_stop() override;

  Status status(Duration wait) override;
  std::vector<TransportStatus::Peer> peers() override { return node_->transport_status().peers; }
  std::string address() override { return node_->address(); }
  Group& group() override { return *group_; }
  Node& node() override { return *node_; }

 private:
  /// Runs an operation that has no deadline of its own: `start` gets its token.
  template <class Value, class Start>
  Result<Value> wait(Time until, Start start);

  asio::io_context context_{1};
  asio::executor_work_guard<asio::io_context::executor_type> work_{context_.get_executor()};
  std::unique_ptr<Node> node_;
  Group* group_ = nullptr;
  std::unique_ptr<ControlSocket> control_socket_;

  util::Mutex backups_;  // Two backups to one path would share their temporary file.

  std::atomic<bool> is_stopping_{false};
  detail::Latch has_stopped_;

  std::thread thread_;
};

RealPort::RealPort(ServerOptions options, StateMachine& machine) {
  node_ = Node::open(context_, std::move(options.node)).value();
  group_ = node_->start_group(std::move(options.group), machine).value();
  if (options.control_socket) control_socket_ = node_->open_control_socket({group_->id()});
  thread_ = util::start_thread([this] { context_.run(); }).value();
}

RealPort::~RealPort() {
  control_socket_.reset();
  start_stop();
  has_stopped_.wait_until(Time::max());
  work_.reset();
  thread_.join();
}

void RealPort::start_stop() {
  if (is_stopping_.exchange(true)) return;
  const auto stop = [this] {
    node_->async_stop(detail::stop_grace,
                      [this](boost::system::error_code) { has_stopped_.set(); });
  };
  // The state machine may be the caller, and the replica must not stop in the middle of its call.
  is_own_thread() ? asio::post(node_->executor(), stop) : stop();
}

template <class Value, class Start>
Result<Value> RealPort::wait(Time until, Start start) {
  node::PendingCall<Value> call(start);
  if (call.result.wait_until(until) != std::future_status::ready) call.cancel(*node_);
  return call.result.get();
}

Result<void> RealPort::read(ReadLevel level, Time until,
                            const std::function<void(Index)>& function) {
  const Duration deadline = time_until(until);
  if (!function) {
    return group_->async_read_barrier(level, deadline, as_result(asio::use_future)).get();
  }
  const auto run = [&function](Index applied) {
    function(applied);
    return true;
  };
  const Result<bool> done =
      group_->async_read(level, deadline, run, as_result(asio::use_future)).get();
  return done ? Result<void>() : done.error();
}

void RealPort::start_read(ReadLevel level, Time until, std::function<void(Index)> function,
                          Done<void> done) {
  auto run = [function = std::move(function)](Index applied) {
    function(applied);
    return true;
  };
  group_->async_read(level, time_until(until), std::move(run),
                     as_result([done = std::move(done)](const Result<bool>& read) {
                       done(read ? Result<void>() : read.error());
                     }));
}

void RealPort::start_await_applied(Index index, Done<Index> done) {
  Done<void> reached = [this, done = std::move(done)](const Result<void>& result) {
    done(result ? Result<Index>(group_->status().applied) : result.error());
  };
  group_->async_await_applied(index, as_result(std::move(reached)));
}

Result<Index> RealPort::backup(const std::string& path, Time until) {
  // restore_file() would replace a directory or a device too.
  std::error_code unknown;
  const auto found = std::filesystem::status(path, unknown);
  if (path.empty() ||
      (std::filesystem::exists(found) && !std::filesystem::is_regular_file(found))) {
    throw invalid("cannot write a backup to \"" + path + "\": it is no regular file");
  }
  const auto reader =
      group_->async_backup(ReadLevel::linearizable, time_until(until), as_result(asio::use_future))
          .get();
  if (!reader) return reader.error();
  const util::MutexLock lock(backups_);
  restore_file(**reader, path).value();
  return verify_backup(path).value().last.index;
}

// Off the executor, Group::status() may not show a call that has just returned.
Status RealPort::status(Duration wait) {
  if (is_own_thread()) return group_->status();
  std::packaged_task<Status()> read([this] { return group_->status(); });
  std::future<Status> exact = read.get_future();
  asio::post(node_->executor(), [task = std::move(read)]() mutable { task(); });
  return exact.wait_for(wait) == std::future_status::ready ? exact.get() : group_->status();
}

}  // namespace

Server::Server(ServerOptions options, StateMachine& machine)
    : Server(std::make_unique<RealPort>(completed(options), machine), options.patience) {}

}  // namespace raft
