// Requests to a group: from the caller to the strand, to the replica, and back to the caller's
// handler.
#include <utility>

#include "node/call.hpp"
#include "node/clock.hpp"
#include "node/group_impl.hpp"
#include "node/node_impl.hpp"
#include "node/read_call.hpp"
#include "replica/bootstrap/admission.hpp"
#include "transport/addresses.hpp"

namespace raft {
namespace {

using boost::asio::cancellation_type;

constexpr cancellation_type ends_the_waiting =
    cancellation_type::terminal | cancellation_type::partial | cancellation_type::total;

Result<void> check_deadline(Duration duration) {
  if (duration >= Duration{0}) return {};
  return Error{Errc::invalid_argument,
               "a deadline must not be negative; for no limit, pass raft::Duration::max()"};
}

Instant deadline_after(Duration duration) {
  return replica::after(node::boot_time_now(),
                        duration == Duration{0} ? default_deadline : duration);
}

/// A `done` for the replica that runs a caller's handler.
replica::Done done_with(node::Call<> call) {
  return [call = std::move(call)](const Result<void>& result) mutable { call.complete(result); };
}

}  // namespace

/// The same for what changes members or the leader. The handler finds the change in the status.
replica::Done Group::Impl::done_changing(node::Call<> call) {
  return [this, call = std::move(call)](const Result<void>& result) mutable {
    publish_status();
    call.complete(result);
  };
}

template <class Start, class... Args>
void Group::Impl::initiate(detail::Completion<Args...> done, Instant deadline, Start start) {
  const auto work = strand().work();
  node::Call<Args...> call = node_.make_call(std::move(done));
  if (alive_.expired()) return call.complete_later(node::node_stopped(), Args{}...);
  // Only calls that can be cancelled need a ticket.
  Ticket ticket;
  if (auto slot = call.cancellation_slot(); slot.is_connected()) {
    ticket = std::make_shared<std::uint64_t>(0);
    slot.assign([this, alive = alive_, strand = node_.strand(), ticket](cancellation_type type) {
      if ((type & ends_the_waiting) == cancellation_type::none) return;
      strand.post([this, alive, ticket] {
        if (!alive.expired()) cancel(*ticket);
      });
    });
  }
  // A call on the strand must not overtake one that its thread has made elsewhere before.
  const bool is_on_strand = strand().running_in_this_thread();
  const bool is_next = is_on_strand && calls_in_transit_ == 0;
  // The usual case needs none of the functions below, into which the request would be moved.
  if (is_next && !ticket && replica()) {
    start(std::move(call), ticket);
    return;
  }
  ++calls_in_transit_;
  auto arrive = [this, alive = alive_, call = std::move(call), ticket, deadline,
                 start = std::move(start)]() mutable {
    if (alive.expired()) return call.complete_later(node::node_stopped(), Args{}...);
    const std::optional<Error> refusal = reason_to_refuse();
    --calls_in_transit_;  // Only now: to find the reason may have run a callback of the user.
    if (refusal) return call.complete_later(*refusal, Args{}...);
    auto go_on = [call = std::move(call), ticket,
                  start = std::move(start)](const Result<void>& opened) mutable {
      if (!opened) return call.complete(opened, Args{}...);
      const std::uint64_t number = start(std::move(call), ticket);
      if (ticket) *ticket = number;
    };
    if (replica()) return go_on({});
    const std::uint64_t number = --last_ticket_;
    if (ticket) *ticket = number;
    early_.emplace(number, Early{deadline, std::move(go_on)});
  };
  to_strand(std::move(arrive), is_on_strand && !is_next);
}

template <class... Args>
void Group::Impl::refuse(detail::Completion<Args...> done, const Error& why) {
  const auto work = strand().work();
  node_.make_call(std::move(done)).complete_later(why, Args{}...);
}

boost::asio::any_io_executor Group::Impl::executor_for_call() const {
  const auto work = strand().work();
  return work && !alive_.expired() ? work : node_.strand_for_call().executor();
}

/// One function for all kinds of calls: each would else compile its own copy of Asio's queueing.
void Group::Impl::to_strand(util::UniqueFunction<void()> function, bool must_queue) {
  if (must_queue) return strand().post(std::move(function));
  strand().dispatch(std::move(function));
}

void Group::Impl::cancel(std::uint64_t ticket) {
  if (auto asking = introductions_.extract(ticket)) {
    return asking.mapped().call.complete(replica::no_introduction(asking.mapped().member.address));
  }
  if (auto early = early_.extract(ticket)) {
    return early.mapped().go_on(Error{Errc::timed_out, "cancelled", Cause::cancelled});
  }
  if (replica()) replica()->cancel(ticket);
}

std::uint64_t Group::Impl::ask_for_introduction(Member member, node::Call<> call, Ticket ticket) {
  if (is_winding_down()) {
    call.complete_later(node::shutting_down());
    return 0;
  }
  const std::uint64_t number = --last_ticket_;
  const std::string address = member.address;
  introductions_.emplace(number, Asking{std::move(member), std::move(call), std::move(ticket)});
  node_.transport().introduce(
      address, id(), AdmissionRequest{{node_.identity().boot, number}},
      [this, alive = alive_, number](const Result<Introduction>& introduction) {
        if (!alive.expired()) introduced(number, introduction);
      });
  return number;
}

void Group::Impl::introduced(std::uint64_t number, const Result<Introduction>& introduction) {
  auto found = introductions_.extract(number);
  if (!found) return;  // Cancelled.
  Asking& asking = found.mapped();
  replica::Done done = done_changing(std::move(asking.call));
  if (!introduction) return done(introduction.error());
  Result<MembershipChange> change =
      replica::change_to_add(std::move(asking.member), *introduction, node_.identity().cluster,
                             replica()->core().membership().membership->version);
  if (!change) return done(change.error());
  const std::uint64_t request = replica()->change_membership(*std::move(change), std::move(done));
  if (asking.ticket) *asking.ticket = request;
}

// --- the handle ---

Group::Group(Impl& impl) : impl_(impl) {}
Group::~Group() = default;

boost::asio::any_io_executor Group::default_executor() const { return impl_.executor_for_call(); }
std::unique_ptr<SnapshotReader> Group::back_up() { return impl_.replica_of_reads().back_up(); }
Status Group::status() const { return impl_.status(); }
GroupId Group::id() const { return impl_.id(); }
boost::asio::any_io_executor Group::executor() const { return impl_.strand().executor(); }

void Group::start_propose(Done<Applied> done, Bytes command, ProposeOptions options) {
  if (const auto checked = check_deadline(options.deadline); !checked)
    return impl_.refuse(std::move(done), checked.error());
  const Instant until = deadline_after(options.deadline);
  impl_.initiate(std::move(done), until,
                 [this, until, command = std::move(command), options = std::move(options)](
                     node::Call<Applied>&& call, const Impl::Ticket&) mutable {
                   Session& session = options.session;
                   return impl_.replica()->submit(
                       {Command{std::move(session.client), session.sequence, std::move(command)},
                        nullptr, options.machine_version, options.term, options.frees_space},
                       until, [call = std::move(call)](Result<Applied>&& result) mutable {
                         if (result) return call.complete({}, *std::move(result));
                         call.complete(result.error(), Applied{});
                       });
                 });
}

void Group::start_read(Done<> done, ReadLevel level, Duration deadline,
                       std::function<void(Index)> function) {
  if (const auto checked = check_deadline(deadline); !checked)
    return impl_.refuse(std::move(done), checked.error());
  const Instant until = deadline_after(deadline);
  impl_.initiate(
      std::move(done), until,
      [this, level, until, function = std::move(function)](node::Call<> call,
                                                           const Impl::Ticket&) mutable {
        replica::Replica& replica = *impl_.replica();
        if (!function) return replica.read(level, until, {}, done_with(std::move(call)));
        auto shared = std::make_shared<node::ReadCall>(std::move(function), std::move(call));
        return replica.read(
            level, until, [shared, &replica](Index) { shared->run(replica.index_of_read()); },
            [shared](const Result<void>& result) { shared->complete(result); });
      });
}

void Group::start_change(Done<> done, MembershipChange change) {
  if (const auto checked = wire::check_addresses(change); !checked)
    return impl_.refuse(std::move(done), checked.error());
  impl_.initiate(
      std::move(done), deadline_after({}),
      [this, change = std::move(change)](node::Call<> call, const Impl::Ticket&) mutable {
        return impl_.replica()->change_membership(std::move(change),
                                                  impl_.done_changing(std::move(call)));
      });
}

void Group::start_add(Done<> done, Member member) {
  if (const auto checked = wire::check_newcomer(member); !checked)
    return impl_.refuse(std::move(done), checked.error());
  impl_.initiate(
      std::move(done), deadline_after({}),
      [this, member = std::move(member)](node::Call<> call, const Impl::Ticket& ticket) mutable {
        return impl_.ask_for_introduction(std::move(member), std::move(call), ticket);
      });
}

void Group::start_transfer(Done<> done, NodeId target) {
  impl_.initiate(
      std::move(done), deadline_after({}), [this, target](node::Call<> call, const Impl::Ticket&) {
        if (impl_.is_winding_down()) {
          call.complete_later(node::shutting_down());
          return std::uint64_t{0};
        }
        return impl_.replica()->transfer_leadership(target, impl_.done_changing(std::move(call)));
      });
}

void Group::start_snapshot(Done<> done) {
  impl_.initiate(std::move(done), deadline_after({}),
                 [this](node::Call<> call, const Impl::Ticket&) {
                   return impl_.replica()->take_snapshot(done_with(std::move(call)));
                 });
}

void Group::start_prepare_stop(Done<> done, Duration budget) {
  if (const auto checked = check_deadline(budget); !checked)
    return impl_.refuse(std::move(done), checked.error());
  // A founder that still waits for its replica has no log, and must not wait for the budget.
  impl_.initiate(std::move(done), Instant{},
                 [this, budget](node::Call<> call, const Impl::Ticket&) {
                   return impl_.replica()->prepare_stop(budget, done_with(std::move(call)));
                 });
}

void Group::start_compare(Done<StateComparison> done) {
  using Call = node::Call<StateComparison>;
  impl_.initiate(std::move(done), replica::never, [this](Call call, const Impl::Ticket&) {
    return impl_.replica()->compare(
        [this, call = std::move(call)](const Result<void>& result) mutable {
          impl_.publish_status();
          const auto last = result ? impl_.status().comparison : std::nullopt;
          call.complete(result, last.value_or(StateComparison{}));
        });
  });
}

void Group::start_trust(Done<> done, NodeId trusted) {
  impl_.initiate(
      std::move(done), replica::never, [this, trusted](node::Call<> call, const Impl::Ticket&) {
        return impl_.replica()->trust_state(trusted, impl_.done_changing(std::move(call)));
      });
}

void Group::start_await_applied(Done<> done, Index index) {
  impl_.initiate(std::move(done), replica::never,
                 [this, index](node::Call<> call, const Impl::Ticket&) {
                   return impl_.replica()->await_applied(index, done_with(std::move(call)));
                 });
}

void Group::start_read_log(Done<LogPage> done, Index from, std::size_t bytes_max) {
  using Call = node::Call<LogPage>;
  impl_.initiate(std::move(done), replica::never,
                 [this, from, bytes_max](Call call, const Impl::Ticket&) {
                   auto page = std::make_shared<LogPage>();
                   return impl_.replica()->read_log(
                       from, bytes_max, page,
                       [page, call = std::move(call)](const Result<void>& result) mutable {
                         call.complete(result, std::move(*page));
                       });
                 });
}

void Group::start_set_priority(Done<> done, std::uint32_t priority) {
  impl_.initiate(std::move(done), deadline_after({}),
                 [this, priority](node::Call<> call, const Impl::Ticket&) {
                   impl_.replica()->set_priority(priority);
                   return impl_.replica()->await_applied(Index{}, done_with(std::move(call)));
                 });
}

void Group::start_await_leadership(Done<Term> done) {
  impl_.initiate(std::move(done), replica::never,
                 [this](node::Call<Term> call, const Impl::Ticket&) {
                   return impl_.replica()->await_leadership(
                       [this, call = std::move(call)](const Result<Applied>& result) mutable {
                         impl_.publish_status();
                         if (result) return call.complete({}, result->id.term);
                         call.complete(result.error(), Term{});
                       });
                 });
}

void Group::start_await_leadership_end(Done<> done, Term term) {
  impl_.initiate(
      std::move(done), replica::never, [this, term](node::Call<> call, const Impl::Ticket&) {
        return impl_.replica()->await_leadership_end(term, impl_.done_changing(std::move(call)));
      });
}

void Group::start_await_membership(Done<LoggedMembership> done, Index after) {
  using Call = node::Call<LoggedMembership>;
  impl_.initiate(std::move(done), replica::never, [this, after](Call call, const Impl::Ticket&) {
    replica::Replica& replica = *impl_.replica();
    return replica.await_membership(
        after, [this, &replica, call = std::move(call)](const Result<void>& result) mutable {
          impl_.publish_status();
          call.complete(result, result ? replica.applied_membership() : LoggedMembership{});
        });
  });
}

}  // namespace raft
