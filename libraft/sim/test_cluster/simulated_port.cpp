#include "sim/test_cluster/simulated_port.hpp"

#include <functional>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "replica/bootstrap/admission.hpp"
#include "sim/world/digest.hpp"
#include "transport/addresses.hpp"

namespace raft::sim {
namespace {

/// The simulated duration of a refused call. Without this delay, a retry loop would make thousands
/// of calls a second.
constexpr Duration refusal_time = std::chrono::milliseconds(10);
/// A Server may stop retrying a call that is this close to its deadline.
constexpr Duration last_attempts = std::chrono::milliseconds(50);

class SimulatedPort final : public detail::ServerPort {
 public:
  SimulatedPort(World& world, Calls& calls, Tasks& tasks, Story& story, Controls& controls,
                NodeId id)
      : world_(world), calls_(calls), tasks_(tasks), story_(story), controls_(controls), id_(id) {}

  Time now() const override { return Time(time_on(world_, id_)); }
  void sleep(Duration duration) override { tasks_.sleep(duration); }
  void wait(detail::Latch& latch, Time until) override;
  bool is_own_thread() const override { return tasks_.is_within_step(); }
  SessionPool new_sessions() override {
    return SessionPool(std::to_string(world_.profile().seed) + "/" + to_string(id_));
  }

  Result<Applied> propose(const Bytes& command, const ProposeOptions& options) override;
  Result<void> read(ReadLevel level, Time until,
                    const std::function<void(Index)>& function) override;
  Result<Index> backup(const std::string&, Time) override { throw not_simulated("backup()"); }

  Result<LogPage> read_log(Index from, std::size_t bytes_max, Time until) override;
  Result<void> await_applied(Index index, Time until) override;
  Result<Term> await_leadership(Time until) override;
  Result<LoggedMembership> await_membership(Index after, Time until) override;
  Result<void> add_member(const Member& member, Time until) override;
  Result<void> change_membership(const MembershipChange& change, Time until) override;
  Result<void> transfer_leadership(NodeId target, Time until) override;

  void start_read(ReadLevel level, Time until, std::function<void(Index)> function,
                  Done<void> done) override;
  void start_await_applied(Index index, Done<Index> done) override;
  void start_await_leadership_end(Term term, Done<void> done) override;
  void start_stop() override { controls_.stop(id_); }

  Status status(Duration wait) override;
  std::vector<TransportStatus::Peer> peers() override;
  std::string address() override { return world_.node(id_).address; }
  Group& group() override { throw not_simulated("group()"); }
  raft::Node& node() override { throw not_simulated("node()"); }

 private:
  /// Unlike a read, a write may have changed something even if its caller gets no answer.
  enum class Kind : std::uint8_t { read, write };
  template <class Value>
  using Answer = std::function<void(const Result<Value>&)>;
  /// A function that submits a request on the node's event loop. It may run after the requester has
  /// stopped waiting.
  template <class Value>
  using Start = std::function<void(GroupLife&, const Answer<Value>&)>;

  /// Runs a request and waits for its result. `details` returns extra text for the call's line in
  /// the trace and the failure report.
  template <class Value>
  Result<Value> call(const char* what, Kind kind, Time until, const Start<Value>& start,
                     const std::function<std::string()>& details = {});
  template <class Value>
  Result<Value> answer_of(const char* what, Kind kind, Time until, const Start<Value>& start);
  /// Submits a request without waiting. `answer` is called once, also if the node goes down.
  template <class Value>
  void submit(const char* what, Kind kind, const Start<Value>& start, const Answer<Value>& answer);
  Start<void> reading(ReadLevel level, Time until, std::function<void(Index)> function);
  /// Runs a function on the node's loop, once the node's clock shows `until`.
  void at(Time until, GroupLife& life, std::function<void()> function);
  /// Adds a deadline to a replica request that has no deadline parameter. `start` submits the
  /// request and returns its ticket. The request is cancelled if it is still pending at `until`.
  template <class Value, class Request>
  Result<Value> cancellable(const char* what, Kind kind, Time until, const Request& start,
                            const std::function<std::string()>& details = {});
  std::optional<Error> await_replica(Time until);
  Result<Introduction> introduce(const std::string& address, Time until);
  Error down() const { return {Errc::stopped, node_name(id_) + " is down"}; }
  static Error not_started() {
    return {Errc::no_leader, "waiting for other nodes", raft::Cause::not_started};
  }
  static Failure not_simulated(const std::string& call) {
    return Failure({Errc::invalid_argument, "a simulated Server has no " + call});
  }

  World& world_;
  Calls& calls_;
  Tasks& tasks_;
  Story& story_;
  Controls& controls_;
  const NodeId id_;
  std::uint64_t last_request_ = 0;
};

// --- the way of a request ---

template <class Value>
Result<Value> SimulatedPort::call(const char* what, Kind kind, Time until,
                                  const Start<Value>& start,
                                  const std::function<std::string()>& details) {
  if (!tasks_.may_act()) {
    if constexpr (std::is_void_v<Value>) {
      return {};
    } else {
      return Value{};
    }
  }
  const std::string caller = tasks_.name_of_caller();
  const auto line = [&](const char* outcome) {
    return what + (": " + std::string(outcome)) + ", by " + caller + (details ? details() : "");
  };
  const auto trace = [&](const char* outcome) {
    world_.trace().event(id_, "call", {tasks_.caller()}, [&] { return line(outcome); });
  };
  try {
    Result<Value> result = answer_of(what, kind, until, start);
    const char* const outcome = result ? "ok" : to_string(result.code());
    trace(outcome);
    // Record only the errors that may reach the caller. The Server retries after the others.
    const bool is_seen =
        !result && (!may_retry(result.code()) || result.code() == Errc::not_leader ||
                    time_until(until) <= last_attempts);
    if (is_seen) story_.failed_call(id_, what + std::string(outcome), line(outcome));
    return result;
  } catch (...) {
    constexpr const char* outcome = "no answer before the task ends";
    trace(outcome);
    if (kind == Kind::write) story_.failed_call(id_, what, line(outcome));
    throw;
  }
}

template <class Value>
Result<Value> SimulatedPort::answer_of(const char* what, Kind kind, Time until,
                                       const Start<Value>& start) {
  tasks_.sleep({});
  if (auto refusal = await_replica(until)) return *std::move(refusal);
  const auto answer = std::make_shared<std::optional<Result<Value>>>();
  submit<Value>(what, kind, start, [answer](const Result<Value>& result) { *answer = result; });
  // Normally the node enforces the deadline. A paused node cannot, so time the call out here
  // instead.
  if (!tasks_.wait_for([&] { return answer->has_value(); }, time_until(until), id_)) {
    tasks_.wait([&] { return *answer || world_.is_paused(id_); });
  }
  const Errc silence = kind == Kind::write ? Errc::unknown_outcome : Errc::timed_out;
  return answer->value_or(Error{silence, node_name(id_) + " is paused"});
}

template <class Value>
void SimulatedPort::submit(const char* what, Kind kind, const Start<Value>& start,
                           const Answer<Value>& answer) {
  if (!world_.is_up(id_)) return answer(down());
  if (world_.replica(id_) == nullptr) return answer(not_started());
  const std::uint64_t number = calls_.begin(id_, what, [this, kind, answer] {
    answer(Error{kind == Kind::write ? Errc::unknown_outcome : Errc::stopped, down().detail});
  });
  world_.on_node(id_, Duration{0}, [this, start, number, answer] {
    start(*world_.node(id_).process->group({}),
          [this, number, answer](const Result<Value>& result) {
            if (calls_.answered(number)) answer(result);
          });
  });
}

void SimulatedPort::wait(detail::Latch& latch, Time until) {
  // A task may not wait while its stack is being unwound, and the Server has no result to return.
  if (!tasks_.may_act()) tasks_.abandon_caller();
  tasks_.sleep(world_.is_up(id_) ? Duration{0} : refusal_time);
  tasks_.wait_for([&] { return latch.is_set(); }, time_until(until), id_);
}

void SimulatedPort::at(Time until, GroupLife& life, std::function<void()> function) {
  life.later(in_truth(world_, id_, time_until(until)),
             [this, until, &life, function = std::move(function)] {
               now() < until ? at(until, life, function) : function();
             });
}

template <class Value, class Request>
Result<Value> SimulatedPort::cancellable(const char* what, Kind kind, Time until,
                                         const Request& start,
                                         const std::function<std::string()>& details) {
  const auto begin = [=, this](GroupLife& life, const Answer<Value>& answer) {
    const replica::Ticket ticket = start(*life.replica(), answer);
    at(until, life, [&life, ticket] { life.replica()->cancel(ticket); });
  };
  return call<Value>(what, kind, until, begin, details);
}

/// Waits until the node has a replica. An initial member has none until the other nodes have agreed
/// to create the cluster.
std::optional<Error> SimulatedPort::await_replica(Time until) {
  const auto waits = [this] { return world_.is_up(id_) && world_.replica(id_) == nullptr; };
  if (waits() && !tasks_.wait_for([&] { return !waits(); }, time_until(until), id_)) {
    return not_started();
  }
  if (world_.is_up(id_)) return std::nullopt;
  tasks_.sleep(refusal_time);
  return down();
}

// --- the requests ---

Result<Applied> SimulatedPort::propose(const Bytes& command, const ProposeOptions& options) {
  const Time until = now() + options.deadline;
  const replica::Proposal proposal{{options.session.client, options.session.sequence, command},
                                   nullptr,
                                   options.machine_version,
                                   options.term,
                                   options.frees_space};
  const std::uint64_t request = id_.value << 40 | ++last_request_;
  const auto start = [=, this](GroupLife& life, const Answer<Applied>& answer) {
    Checkers& checkers = world_.checkers();
    checkers.proposed(request, proposal.command);
    life.replica()->submit(replica::Proposal(proposal), Instant(until.time_since_epoch()),
                           [&checkers, request, answer](const Result<Applied>& result) {
                             checkers.answered(request, result);
                             answer(result);
                           });
  };
  story_.sent(options.session, id_, tasks_.name_of_caller());
  return call<Applied>("propose", Kind::write, until, start, [&] {
    return ", " + text_of(options.session) + ": " + one_line(described(world_.subject(), command));
  });
}

Result<void> SimulatedPort::read(ReadLevel level, Time until,
                                 const std::function<void(Index)>& function) {
  if (!tasks_.may_act()) {
    // The caller is a destructor that runs during stack unwinding, when a task may not wait.
    // Server::read() must still return a value, so read the local state directly. If there is no
    // replica to read, suspend the task permanently.
    if (world_.replica(id_) == nullptr) tasks_.abandon_caller();
    if (function) function(world_.replica(id_)->core().applied_index());
    return {};
  }
  // `function` refers to the caller's objects, so it must not run after this call has returned. The
  // request therefore holds only a weak pointer to it.
  const auto wanted = std::make_shared<std::function<void(Index)>>(function);
  const auto run = [wanted = std::weak_ptr(wanted)](Index applied) {
    const auto present = wanted.lock();
    if (present && *present) (*present)(applied);
  };
  return call<void>("read", Kind::read, until, reading(level, until, run));
}

SimulatedPort::Start<void> SimulatedPort::reading(ReadLevel level, Time until,
                                                  std::function<void(Index)> function) {
  return [this, level, until, function = std::move(function)](GroupLife& life,
                                                              const Answer<void>& answer) {
    const bool is_stale = level == ReadLevel::stale;
    const Checkers::ReadToken token = world_.checkers().read_invoked();
    life.stale_reads += is_stale ? 1 : 0;
    const auto run = [this, &life, is_stale, token, function](Index granted) {
      life.is_read();
      if (!is_stale) world_.checkers().read_served(id_, token, life.observed().applied(), granted);
      function(life.replica()->index_of_read());
    };
    life.replica()->read(level, Instant(until.time_since_epoch()), run,
                         [&life, is_stale, answer](const Result<void>& result) {
                           life.stale_reads -= is_stale ? 1 : 0;
                           answer(result);
                         });
  };
}

void SimulatedPort::start_read(ReadLevel level, Time until, std::function<void(Index)> function,
                               Done<void> done) {
  submit<void>("read_when", Kind::read, reading(level, until, std::move(function)), done);
}

void SimulatedPort::start_await_applied(Index index, Done<Index> done) {
  const auto start = [index](GroupLife& life, const Answer<Index>& answer) {
    replica::Replica& replica = *life.replica();
    replica.await_applied(index, [&replica, answer](const Result<void>& result) {
      answer(result ? Result<Index>(replica.core().applied_index()) : result.error());
    });
  };
  submit<Index>("await_applied", Kind::read, start, done);
}

void SimulatedPort::start_await_leadership_end(Term term, Done<void> done) {
  const auto start = [term](GroupLife& life, const Answer<void>& answer) {
    life.replica()->await_leadership_end(term, answer);
  };
  submit<void>("await_leadership_end", Kind::read, start, done);
}

Result<LogPage> SimulatedPort::read_log(Index from, std::size_t bytes_max, Time until) {
  const auto start = [=](replica::Replica& replica, const Answer<LogPage>& answer) {
    const auto page = std::make_shared<LogPage>();
    return replica.read_log(from, bytes_max, page, [page, answer](const Result<void>& result) {
      answer(result ? Result<LogPage>(*page) : result.error());
    });
  };
  return cancellable<LogPage>("read_log", Kind::read, until, start,
                              [from] { return ", from index " + to_string(from); });
}

Result<void> SimulatedPort::await_applied(Index index, Time until) {
  return cancellable<void>("await_applied", Kind::read, until,
                           [=](replica::Replica& replica, const Answer<void>& answer) {
                             return replica.await_applied(index, answer);
                           });
}

Result<Term> SimulatedPort::await_leadership(Time until) {
  const auto start = [](replica::Replica& replica, const Answer<Term>& answer) {
    return replica.await_leadership([answer](const Result<Applied>& result) {
      answer(result ? Result<Term>(result->id.term) : result.error());
    });
  };
  return cancellable<Term>("await_leadership", Kind::read, until, start);
}

Result<LoggedMembership> SimulatedPort::await_membership(Index after, Time until) {
  // A task may not wait while its stack is being unwound. Suspend such a caller permanently,
  // because returning an error would make the Server retry forever.
  if (!tasks_.may_act()) tasks_.abandon_caller();
  const auto start = [=](replica::Replica& replica, const Answer<LoggedMembership>& answer) {
    return replica.await_membership(after, [&replica, answer](const Result<void>& result) {
      answer(result ? Result<LoggedMembership>(replica.applied_membership()) : result.error());
    });
  };
  return cancellable<LoggedMembership>("await_membership", Kind::read, until, start);
}

Result<void> SimulatedPort::add_member(const Member& member, Time until) {
  if (!tasks_.may_act()) return {};
  if (Result<void> checked = wire::check_newcomer(member); !checked) return checked;
  const Result<Introduction> introduction = introduce(member.address, until);
  if (!introduction) return introduction.error();
  if (auto refusal = await_replica(until)) return *std::move(refusal);
  const Result<MembershipChange> change =
      replica::change_to_add(member, *introduction, world_.node(id_).process->identity()->cluster,
                             world_.replica(id_)->core().membership().membership->version);
  return change ? change_membership(*change, until) : change.error();
}

Result<Introduction> SimulatedPort::introduce(const std::string& address, Time until) {
  const auto start = [=, this](GroupLife& life, const Answer<Introduction>& answer) {
    const auto once = [answer,
                       is_open = std::make_shared<bool>(true)](const Result<Introduction>& result) {
      if (std::exchange(*is_open, false)) answer(result);
    };
    Process& process = *world_.node(id_).process;
    process.host().driver().transport().introduce(
        address, {}, AdmissionRequest{{process.identity()->boot, ++last_request_}}, once);
    at(until, life, [once, address] { once(replica::no_introduction(address)); });
  };
  return call<Introduction>("introduce", Kind::read, until, start);
}

Result<void> SimulatedPort::change_membership(const MembershipChange& change, Time until) {
  if (const auto checked = wire::check_addresses(change); !checked)
    return tasks_.may_act() ? checked : Result<void>{};
  return cancellable<void>("change_membership", Kind::write, until,
                           [=](replica::Replica& replica, const Answer<void>& answer) {
                             return replica.change_membership(change, answer);
                           });
}

Result<void> SimulatedPort::transfer_leadership(NodeId target, Time until) {
  return cancellable<void>("transfer_leadership", Kind::write, until,
                           [=](replica::Replica& replica, const Answer<void>& answer) {
                             return replica.transfer_leadership(target, answer);
                           });
}

// --- the state ---

Status SimulatedPort::status(Duration) {
  // Simulated time advances only during waits. Sleep here, so that a task that polls the status in
  // a loop does not freeze the clock.
  if (tasks_.caller() != 0 && tasks_.may_act()) tasks_.sleep({});
  tasks_.count(Tasks::Cost::status);
  if (world_.is_up(id_)) return world_.node(id_).process->group({})->hosted().status();
  Status status;
  status.id = id_;
  status.failure = down();
  return status;
}

std::vector<TransportStatus::Peer> SimulatedPort::peers() {
  std::vector<TransportStatus::Peer> peers;
  for (const wire::PeerLink& link : world_.node(id_).process->peers()) {
    peers.push_back({link.node, link.address, link.is_connected, link.last_error});
  }
  return peers;
}

}  // namespace

std::unique_ptr<detail::ServerPort> simulated_port(World& world, Calls& calls, Tasks& tasks,
                                                   Story& story, Controls& controls, NodeId node) {
  return std::make_unique<SimulatedPort>(world, calls, tasks, story, controls, node);
}

}  // namespace raft::sim
