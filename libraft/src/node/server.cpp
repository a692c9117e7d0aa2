#include <libraft/server.hpp>

#include <algorithm>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/use_future.hpp>
#include <chrono>
#include <exception>
#include <filesystem>
#include <future>
#include <set>
#include <string>
#include <thread>
#include <utility>

#include <libraft/file_snapshot.hpp>
#include <libraft/node.hpp>
#include <libraft/offline.hpp>
#include <libraft/session_pool.hpp>
#include "util/mutex.hpp"

namespace raft {
namespace {

namespace asio = boost::asio;
using Clock = std::chrono::steady_clock;

constexpr Duration patience_max = std::chrono::minutes(30);  // A session is remembered for longer.
constexpr Duration stop_grace = std::chrono::seconds(5);
constexpr Duration retry_pause = std::chrono::milliseconds(10);

Failure invalid(const std::string& why) { return Failure({Errc::invalid_argument, why}); }

std::string names_of(const std::map<std::uint64_t, std::string>& members) {
  std::string names;
  for (const auto& [id, address] : members) {
    names += (names.empty() ? "" : ", ") + std::to_string(id);
  }
  return names;
}

/// Never 0, which would mean default_deadline.
Duration time_until(Clock::time_point until) { return std::max(until - Clock::now(), Duration{1}); }

/// Calls `attempt` again after each error that `may_pass`, for as long as there is time.
template <class Attempt, class MayPass = bool (*)(Errc)>
auto retried(Clock::time_point until, Attempt attempt, MayPass may_pass = may_retry) {
  while (true) {
    auto result = attempt();
    if (result || !may_pass(result.code()) || time_until(until) <= 2 * retry_pause) return result;
    std::this_thread::sleep_for(retry_pause);
  }
}

ServerOptions completed(ServerOptions options) {
  if (options.patience <= Duration{0} || options.patience > patience_max) {
    throw invalid("patience must be above 0 and at most half an hour");
  }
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
                  names_of(options.members));
  }
  options.node.advertise = own->second;
  if (options.node.listen.empty()) options.node.listen = own->second;
  std::set<std::string> addresses;
  for (const auto& [id, address] : options.members) {
    if (!addresses.insert(address).second) throw invalid("two members have the address " + address);
    options.group.founding.initial_members.push_back({{id}, address});
  }
  return options;
}

}  // namespace

class Server::Impl {
 public:
  Impl(ServerOptions options, StateMachine& machine);
  ~Impl();

  /// Checks that the caller may block, and returns the end of its call.
  Clock::time_point begin_call(Duration deadline);
  /// Runs an operation that has no deadline of its own: `start` gets its token.
  template <class Value, class Start>
  Result<Value> wait(Clock::time_point until, Start start);
  /// The same for a whole call, with retries. Throws.
  template <class Value, class Start>
  Value call(Duration deadline, Start start);
  template <class Value>
  Value value_of(Result<Value> result) {
    if (!result) throw explained(result.error());
    return std::move(result).value();
  }

  Applied propose(const Bytes& command, ProposeOptions options);
  void add(Member member, Duration deadline);
  Index write_backup(SnapshotReader& backup, const std::string& path);
  Status status(Duration wait);
  Status status() { return status(patience_); }
  Group& group() { return *group_; }
  Node& node() { return *node_; }

 private:
  bool is_own_thread();
  Result<Applied> propose_in_own_session(const Bytes& command, ProposeOptions options);
  Failure explained(const Error& error);

  const Duration patience_;
  asio::io_context context_{1};
  asio::executor_work_guard<asio::io_context::executor_type> work_{context_.get_executor()};
  std::unique_ptr<Node> node_;
  Group* group_ = nullptr;

  util::Mutex mutex_;
  SessionPool sessions_ RAFT_GUARDED_BY(mutex_);

  util::Mutex backups_;  // Two backups to one path would share their temporary file.

  std::thread thread_;
};

Server::Impl::Impl(ServerOptions options, StateMachine& machine) : patience_(options.patience) {
  node_ = Node::open(context_, std::move(options.node)).value();
  group_ = node_->start_group(std::move(options.group), machine).value();
  thread_ = std::thread([this] { context_.run(); });
}

Server::Impl::~Impl() {
  node_->async_stop(stop_grace, as_result(asio::use_future)).wait();
  work_.reset();
  thread_.join();
}

bool Server::Impl::is_own_thread() {
  return context_.get_executor().running_in_this_thread() || node_->is_worker_thread();
}

Clock::time_point Server::Impl::begin_call(Duration deadline) {
  if (is_own_thread()) throw invalid("a call that blocks was made by a thread that answers it");
  if (deadline < Duration{0} || deadline > patience_max) {
    throw invalid("a deadline must not be negative or above half an hour");
  }
  return Clock::now() + (deadline == Duration{0} ? patience_ : deadline);
}

template <class Value, class Start>
Result<Value> Server::Impl::wait(Clock::time_point until, Start start) {
  std::promise<Result<Value>> promise;
  std::future<Result<Value>> future = promise.get_future();
  const auto signal = std::make_shared<asio::cancellation_signal>();
  start(as_result(asio::bind_cancellation_slot(
      signal->slot(), [promise = std::move(promise)](Result<Value> result) mutable {
        promise.set_value(std::move(result));
      })));
  if (future.wait_until(until) == std::future_status::ready) return future.get();
  // A signal is not thread-safe, and the operation completes on the node's executor.
  asio::post(node_->executor(), [signal] { signal->emit(asio::cancellation_type::terminal); });
  Result<Value> result = future.get();
  if (result || result.error().detail != "cancelled") return result;
  return Error{result.code(), "no answer within the deadline"};
}

template <class Value, class Start>
Value Server::Impl::call(Duration deadline, Start start) {
  const Clock::time_point until = begin_call(deadline);
  return value_of(retried(until, [&] { return wait<Value>(until, start); }));
}

Applied Server::Impl::propose(const Bytes& command, ProposeOptions options) {
  const Clock::time_point until = begin_call(options.deadline);
  const bool has_session = !options.session.client.empty();
  const auto attempt = [&] {
    options.deadline = time_until(until);
    if (!has_session) return propose_in_own_session(command, options);
    return group_->async_propose(command, options, as_result(asio::use_future)).get();
  };
  return value_of(retried(until, attempt, [&](Errc code) {
    if (code == Errc::session_expired) return !has_session;  // The next attempt has a new one.
    return may_retry(code) && (code != Errc::not_leader || options.term == Term{});
  }));
}

Result<Applied> Server::Impl::propose_in_own_session(const Bytes& command, ProposeOptions options) {
  {
    const util::MutexLock lock(mutex_);
    options.session = sessions_.take();
  }
  Result<Applied> applied =
      group_->async_propose(command, options, as_result(asio::use_future)).get();
  if (applied) {
    const util::MutexLock lock(mutex_);
    sessions_.give_back(std::move(options.session));
  }
  return applied;
}

void Server::Impl::add(Member member, Duration deadline) {
  const Clock::time_point until = begin_call(deadline);
  if (!member.id) throw invalid("0 is no id of a node");
  const auto attempt = [&] {
    return wait<void>(until,
                      [&](auto token) { group_->async_add_member(member, std::move(token)); });
  };
  // With timed_out, the new node may still be starting.
  value_of(retried(until, attempt,
                   [](Errc code) { return may_retry(code) || code == Errc::timed_out; }));
  if (!member.promote) return;
  const auto not_voting = [&](const Error& why) {
    return explained({Errc::unknown_outcome, "node " + to_string(member.id) +
                                                 " was added, but does not vote yet" +
                                                 (why.detail.empty() ? "" : ": " + why.detail)});
  };
  // The leader's answer may reach a follower before the entry that adds the member.
  const auto current = retried(until, [&] {
    return group_
        ->async_read_barrier(ReadLevel::linearizable, time_until(until),
                             as_result(asio::use_future))
        .get();
  });
  if (!current) throw not_voting(current.error());
  for (Index known = status().membership.index.prev();;) {
    const auto next = wait<LoggedMembership>(
        until, [&](auto token) { group_->async_await_membership(known, std::move(token)); });
    if (!next) throw not_voting(next.error());
    const Membership& members = *next->membership;
    if (members.is_voter(member.id) && !members.is_joint()) return;
    if (members.find(member.id) == nullptr) {
      throw Failure({Errc::conflict, "node " + to_string(member.id) + " was removed meanwhile"});
    }
    known = next->index;
  }
}

Index Server::Impl::write_backup(SnapshotReader& backup, const std::string& path) {
  const util::MutexLock lock(backups_);
  restore_file(backup, path).value();
  return verify_backup(path).value().last.index;
}

// Off the executor, Group::status() may not show a call that has just returned.
Status Server::Impl::status(Duration wait) {
  if (is_own_thread()) return group_->status();
  auto exact = asio::post(node_->executor(), asio::use_future([this] { return group_->status(); }));
  return exact.wait_for(wait) == std::future_status::ready ? exact.get() : group_->status();
}

/// The code says whether the request was carried out; the text adds why it failed, for example
/// which nodes cannot be reached.
Failure Server::Impl::explained(const Error& error) {
  const Status now = status(std::chrono::milliseconds(100));
  if (now.failure) {
    const bool is_open = error.code == Errc::unknown_outcome;
    return Failure(
        {error.code, now.failure->detail + (is_open ? "; this request may be executed" : "")});
  }
  std::string text = message(error.code);
  if (!error.detail.empty()) {
    // The messages of these codes would only guess at the cause.
    const bool is_vague = error.code == Errc::conflict || error.code == Errc::invalid_argument;
    text = is_vague ? error.detail : text + " (" + error.detail + ")";
  }
  if (error.code == Errc::version_too_old) {
    text += "; the cluster has version " + to_string(now.version);
    if (!now.version_waits_for.empty()) text += ", and " + now.version_waits_for;
  } else if (!now.waiting_for.empty()) {
    if (!error.detail.starts_with("waiting for ")) text += "; waiting for " + now.waiting_for;
  } else if (now.voters_reached < now.voters_needed) {
    for (const TransportStatus::Peer& peer : node_->transport_status().peers) {
      if (peer.connected) continue;
      text += "; node " + to_string(peer.id) + " at " + peer.address + " is not connected";
      if (!peer.last_error.empty()) text += ": " + peer.last_error;
    }
  }
  return Failure({error.code, text});
}

// --- the handle ---

Server::Server(ServerOptions options, StateMachine& machine)
    : impl_(std::make_unique<Impl>(completed(std::move(options)), machine)) {}
Server::~Server() = default;

Bytes Server::execute(const Bytes& command) { return propose(command).reply; }

Bytes Server::execute_at_version(std::uint32_t machine_version, const Bytes& command) {
  ProposeOptions options;
  options.machine_version = machine_version;
  return propose(command, options).reply;
}

Applied Server::propose(const Bytes& command, const ProposeOptions& options) {
  return impl_->propose(command, options);
}

void Server::run_read(ReadLevel level, Duration deadline,
                      const std::function<void(Index)>& function) {
  const Clock::time_point until = impl_->begin_call(deadline);
  const auto guarded = [&](Index applied) -> std::exception_ptr {
    try {
      function(applied);
      return nullptr;
    } catch (...) {
      return std::current_exception();
    }
  };
  const auto attempt = [&] {
    return group().async_read(level, time_until(until), guarded, as_result(asio::use_future)).get();
  };
  const std::exception_ptr thrown = impl_->value_of(retried(until, attempt));
  if (thrown) std::rethrow_exception(thrown);
}

LogPage Server::read_log(Index from, std::size_t bytes_max, Duration deadline) {
  return impl_->call<LogPage>(
      deadline, [&](auto token) { group().async_read_log(from, bytes_max, std::move(token)); });
}

void Server::await_applied(Index index, Duration deadline) {
  impl_->call<void>(deadline,
                    [&](auto token) { group().async_await_applied(index, std::move(token)); });
}

Term Server::await_leadership(Duration deadline) {
  return impl_->call<Term>(deadline,
                           [&](auto token) { group().async_await_leadership(std::move(token)); });
}

Status Server::status() const { return impl_->status(); }
std::string Server::address() const { return impl_->node().address(); }

void Server::add_member(std::uint64_t id, const std::string& address, Duration deadline) {
  Member member(NodeId{id}, address);
  member.promote = true;
  impl_->add(std::move(member), deadline);
}

void Server::add_learner(std::uint64_t id, const std::string& address, Duration deadline) {
  impl_->add(Member(NodeId{id}, address), deadline);
}

void Server::remove_member(std::uint64_t id, Duration deadline) {
  MembershipChange change;
  change.remove.push_back({id});
  change_membership(change, deadline);
}

void Server::change_membership(const MembershipChange& change, Duration deadline) {
  impl_->call<void>(deadline,
                    [&](auto token) { group().async_change_membership(change, std::move(token)); });
}

void Server::transfer_leadership(std::uint64_t id, Duration deadline) {
  impl_->call<void>(deadline, [&](auto token) {
    group().async_transfer_leadership(NodeId{id}, std::move(token));
  });
}

Index Server::backup(const std::string& path, Duration deadline) {
  const Clock::time_point until = impl_->begin_call(deadline);
  // restore_file() would replace a directory or a device too.
  std::error_code unknown;
  const auto found = std::filesystem::status(path, unknown);
  if (path.empty() ||
      (std::filesystem::exists(found) && !std::filesystem::is_regular_file(found))) {
    throw invalid("cannot write a backup to \"" + path + "\": it is no regular file");
  }
  const auto attempt = [&] {
    return group()
        .async_backup(ReadLevel::linearizable, time_until(until), as_result(asio::use_future))
        .get();
  };
  const auto reader = impl_->value_of(retried(until, attempt));
  return impl_->write_backup(*reader, path);
}

Group& Server::group() { return impl_->group(); }
Node& Server::node() { return impl_->node(); }

}  // namespace raft
