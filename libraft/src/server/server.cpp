#include <libraft/server.hpp>

#include <chrono>
#include <exception>
#include <optional>
#include <string>
#include <utility>

#include <libraft/session_pool.hpp>
#include "server/port.hpp"
#include "server/waits.hpp"
#include "util/mutex.hpp"

namespace raft {
namespace {

using Time = detail::ServerPort::Time;

// The maximum time for which a request is retried. It is shorter than the lifetime of a client
// session, so that retries are still deduplicated.
constexpr Duration patience_max = std::chrono::minutes(30);
constexpr Duration retry_pause = std::chrono::milliseconds(10);

Failure invalid(const std::string& why) { return Failure({Errc::invalid_argument, why}); }

/// Reports a "cancelled" error as a missed deadline. The user did not cancel the request:
/// ServerPort did when the deadline passed.
Error without_cancellation(const Error& error) {
  return error.cause == Cause::cancelled ? Error{error.code, "no answer within the deadline"}
                                         : error;
}

bool awaits_restore(const Result<void>& changed) {
  return !changed && changed.error().cause == Cause::member_restoring;
}

}  // namespace

void detail::check_patience(Duration patience) {
  if (patience <= Duration{0} || patience > patience_max) {
    throw invalid("patience must be above 0 and at most half an hour");
  }
}

class Server::Impl {
 public:
  Impl(std::unique_ptr<detail::ServerPort> port, Duration patience)
      : patience_(patience),
        sessions_(port->new_sessions()),
        waits_(*port),
        port_(std::move(port)) {}

  /// Checks that the calling thread may block, and returns the call's absolute deadline.
  Time begin_call(Duration deadline);
  /// Retries `attempt` until the deadline `until`, as long as `may_pass` classifies its error as
  /// transient.
  template <class Attempt, class MayPass = bool (*)(Errc)>
  auto retried(Time until, Attempt attempt, MayPass may_pass = may_retry);
  /// Runs `attempt(port, until)` with retries. Returns its value, or throws its error.
  template <class Attempt>
  auto call(Duration deadline, Attempt attempt);
  template <class Value>
  Value value_of(Result<Value>&& result) {
    if (!result) throw explained(without_cancellation(result.error()));
    return std::move(result).value();
  }

  Applied propose(const Bytes& command, ProposeOptions options);
  void add(const Member& member, Duration deadline);
  Status status() { return port_->status(patience_); }
  detail::ServerPort& port() { return *port_; }
  detail::Waits& waits() { return waits_; }

 private:
  Result<Applied> propose_in_own_session(const Bytes& command, ProposeOptions options);
  Failure explained(const Error& error);

  const Duration patience_;

  util::Mutex mutex_;
  SessionPool sessions_ RAFT_GUARDED_BY(mutex_);

  detail::Waits waits_;

  /// Declared last, because its destructor completes the pending calls, which use all of the above.
  const std::unique_ptr<detail::ServerPort> port_;
};

Time Server::Impl::begin_call(Duration deadline) {
  if (port_->is_own_thread()) {
    throw invalid("a call that blocks was made by a thread that answers it");
  }
  if (deadline < Duration{0} || deadline > patience_max) {
    throw invalid("a deadline must not be negative or above half an hour");
  }
  return port_->now() + (deadline == Duration{0} ? patience_ : deadline);
}

template <class Attempt, class MayPass>
auto Server::Impl::retried(Time until, Attempt attempt, MayPass may_pass) {
  while (true) {
    auto result = attempt();
    if (result || !may_pass(result.code()) || port_->time_until(until) <= 2 * retry_pause) {
      return result;
    }
    port_->sleep(retry_pause);
  }
}

template <class Attempt>
auto Server::Impl::call(Duration deadline, Attempt attempt) {
  const Time until = begin_call(deadline);
  return value_of(retried(until, [&] { return attempt(*port_, until); }));
}

Applied Server::Impl::propose(const Bytes& command, ProposeOptions options) {
  const Time until = begin_call(options.deadline);
  const bool has_session = !options.session.client.empty();
  const auto attempt = [&] {
    options.deadline = port_->time_until(until);
    if (!has_session) return propose_in_own_session(command, options);
    return port_->propose(command, options);
  };
  return value_of(retried(until, attempt, [&](Errc code) {
    // If the session has expired, retry in a new one, unless the caller supplied the session.
    if (code == Errc::session_expired) return !has_session;
    return may_retry(code) && (code != Errc::not_leader || options.term == Term{});
  }));
}

Result<Applied> Server::Impl::propose_in_own_session(const Bytes& command, ProposeOptions options) {
  {
    const util::MutexLock lock(mutex_);
    options.session = sessions_.take(port_->now());
  }
  Result<Applied> applied = port_->propose(command, options);
  if (applied) {
    const util::MutexLock lock(mutex_);
    sessions_.give_back(std::move(options.session), port_->now());
  }
  return applied;
}

void Server::Impl::add(const Member& member, Duration deadline) {
  const Time until = begin_call(deadline);
  // timed_out is retried too, because the new node may still be starting.
  value_of(retried(
      until, [&] { return port_->add_member(member, until); },
      [](Errc code) { return may_retry(code) || code == Errc::timed_out; }));
  if (!member.promote) return;
  const auto not_voting = [&](const Error& error) {
    const std::string why = without_cancellation(error).detail;
    return explained({Errc::unknown_outcome, "node " + to_string(member.id) +
                                                 " was added, but does not vote yet" +
                                                 (why.empty() ? "" : ": " + why)});
  };
  // If this node is a follower, it may receive the leader's reply before it has the log entry that
  // adds the member. A linearizable read waits until this node has that entry.
  const auto current =
      retried(until, [&] { return port_->read(ReadLevel::linearizable, until, {}); });
  if (!current) throw not_voting(current.error());
  for (Index known = status().membership.index.prev();;) {
    const auto next = port_->await_membership(known, until);
    if (!next) throw not_voting(next.error());
    const Membership& members = *next->membership;
    if (members.is_voter(member.id) && !members.is_joint()) return;
    if (members.find(member.id) == nullptr) {
      throw Failure({Errc::conflict, "node " + to_string(member.id) + " was removed meanwhile"});
    }
    known = next->index;
  }
}

/// Adds the cause to an error's text, for example which nodes cannot be reached. The error code is
/// preserved, because it says whether the request was executed.
Failure Server::Impl::explained(const Error& error) {
  const Status now = port_->status(std::chrono::milliseconds(100));
  if (now.failure) {
    const bool is_open = error.code == Errc::unknown_outcome;
    return Failure({error.code,
                    now.failure->detail + (is_open ? "; this request may be executed" : ""),
                    now.failure->cause});
  }
  std::string text = message(error.code);
  if (!error.detail.empty()) {
    // The generic message of these codes would only guess at the cause, so the detail replaces it.
    const bool is_vague = error.code == Errc::conflict || error.code == Errc::invalid_argument;
    text = is_vague ? error.detail : text + " (" + error.detail + ")";
  }
  // These requests would fail in a healthy cluster too.
  if (error.code == Errc::invalid_argument || error.code == Errc::too_large) {
    return Failure({error.code, text, error.cause});
  }
  if (error.code == Errc::version_too_old) {
    if (!error.detail.empty())
      return Failure({error.code, message(error.code) + ("; " + error.detail)});
    text += "; the cluster has version " + to_string(now.version);
    if (!now.version_waits_for.empty()) text += ", and " + now.version_waits_for;
  } else if (!now.waiting_for.empty()) {
    if (error.cause != Cause::not_started) text += "; waiting for " + now.waiting_for;
  } else if (now.voters_reached < now.voters_needed) {
    for (const TransportStatus::Peer& peer : port_->peers()) {
      if (peer.connected) continue;
      text += "; node " + to_string(peer.id) + " at " + peer.address + " is not connected";
      if (!peer.last_error.empty()) text += ": " + peer.last_error;
    }
  }
  return Failure({error.code, text, error.cause});
}

// --- the public Server class ---

Server::Server(std::unique_ptr<detail::ServerPort> port, Duration patience)
    : impl_(std::make_unique<Impl>(std::move(port), patience)) {}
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
  std::exception_ptr thrown;
  const std::function<void(Index)> guarded = [&](Index applied) {
    try {
      thrown = nullptr;  // Discard any exception from an earlier, failed attempt.
      function(applied);
    } catch (...) {
      thrown = std::current_exception();
    }
  };
  impl_->call(deadline, [&](auto& port, Time until) { return port.read(level, until, guarded); });
  if (thrown) std::rethrow_exception(thrown);
}

void Server::run_read_when(Term term, const std::function<bool(Index)>& query, Duration timeout,
                           const Notifier* notifier) {
  impl_->begin_call({});
  impl_->value_of(impl_->waits().read_when(term, query, timeout, notifier));
}

void Server::while_leading(const std::function<void(Leadership&)>& job) {
  impl_->begin_call({});
  if (!job) throw invalid("while_leading() needs a function");
  while (true) {
    Result<Term> term = impl_->waits().await_leadership();
    if (!term && term.code() == Errc::stopped) {
      // A replica that has failed may refuse with `stopped` too.
      const std::optional<Error> failure = status().failure;
      if (!failure || failure->code == Errc::stopped) return;
    }
    Leadership leadership(*this, impl_->value_of(std::move(term)));
    Duration pause = forever;
    try {
      job(leadership);
    } catch (const Failure& failure) {
      if (!detail::is_temporary(failure.code()) && failure.code() != Errc::stopped) throw;
      pause = detail::wait_retry_pause;
    }
    static_cast<void>(impl_->waits().sleep(leadership.term(), pause));  // It ends with the term.
  }
}

void Server::stop() {
  // In this order, a wait that begins too late for end_all() is refused by the node.
  impl_->port().start_stop();
  impl_->waits().end_all({Errc::stopped, {}});
}

Time Server::now() const { return impl_->port().now(); }

LogPage Server::read_log(Index from, std::size_t bytes_max, Duration deadline) {
  return impl_->call(deadline,
                     [&](auto& port, Time until) { return port.read_log(from, bytes_max, until); });
}

void Server::await_applied(Index index, Duration deadline) {
  impl_->call(deadline, [&](auto& port, Time until) { return port.await_applied(index, until); });
}

Term Server::await_leadership(Duration deadline) {
  return impl_->call(deadline, [](auto& port, Time until) { return port.await_leadership(until); });
}

Status Server::status() const { return impl_->status(); }
std::string Server::address() const { return impl_->port().address(); }

void Server::add_member(std::uint64_t id, const std::string& address, Duration deadline) {
  Member member(NodeId{id}, address);
  member.promote = true;
  impl_->add(member, deadline);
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
  impl_->call(deadline, [&](auto& port, Time until) {
    // The change may have to wait for a member to restore a snapshot. One attempt waits at most
    // default_deadline, so retry until this call's own deadline.
    while (true) {
      Result<void> changed = port.change_membership(change, until);
      if (!awaits_restore(changed) || port.time_until(until) <= std::chrono::seconds(1))
        return changed;
    }
  });
}

void Server::transfer_leadership(std::uint64_t id, Duration deadline) {
  impl_->call(deadline,
              [&](auto& port, Time until) { return port.transfer_leadership(NodeId{id}, until); });
}

Index Server::backup(const std::string& path, Duration deadline) {
  return impl_->call(deadline, [&](auto& port, Time until) { return port.backup(path, until); });
}

Group& Server::group() { return impl_->port().group(); }
Node& Server::node() { return impl_->port().node(); }

// --- the public Leadership class ---

Applied Leadership::propose(const Bytes& command, ProposeOptions options) {
  options.term = term_;
  return server_.propose(command, options);
}

void Leadership::sleep(Duration duration) {
  Server::Impl& server = *server_.impl_;
  server.begin_call({});
  server.value_of(server.waits().sleep(term_, duration));
}

}  // namespace raft
