// How a write reaches the log: in its client's order, and with a session if it is forwarded.
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/steady_timer.hpp>
#include <utility>

#include "kvserver/cache/cache.hpp"
#include "kvserver/kv/features.hpp"

namespace kv {
namespace {

// The cluster forgets an active session only after this many other clients have written; see
// raft::Session.
constexpr std::uint64_t remembered_clients = 65'536;
constexpr raft::Duration session_lifetime = std::chrono::hours(1);

}  // namespace

// Checks whether an Idempotency-Key was used before cluster version 3, when its session had another
// name. An empty command under that former name gets the replies of the first attempt, if there was
// one. Otherwise the empty command uses up the sequence number, so that an attempt which is still
// under way is not executed.
Backend::Task<bool> Cache::keeps_former_name(Access& access, const Shape& shape) {
  const auto is_raised = [this] {
    return has(backend_.status().version.machine, Feature::renamed_sessions);
  };
  if (!is_raised() && !(shape.frees_space && backend_.status().storage_full)) {
    co_await backend_.read(raft::ReadLevel::linearizable, access.time_left(), {});
  }
  if (!is_raised()) co_return true;
  const State state = store_.state();
  const raft::Duration now(static_cast<std::int64_t>(state.time));
  if (!renamed_by_ && has(state.version, Feature::renamed_sessions)) renamed_by_ = now;
  if (renamed_by_ && now - *renamed_by_ > session_lifetime) co_return false;
  raft::ProposeOptions options(raft::Session(access.former_client, 1), access.time_left());
  options.frees_space = shape.frees_space;
  const auto applied = co_await backend_.propose(encode(Command()), std::move(options));
  if (!applied) co_return applied.error();
  const auto replies = decode_replies(applied->reply);
  co_return !replies || !replies->empty();
}

// This must not suspend before libraft has the command, or the next write could overtake it.
Backend::Task<raft::Applied> Cache::submit(Access& access, Bytes command, const Shape& shape) {
  // A late write is refused, because its client may have given up and written a newer value through
  // another node.
  if (access.is_late()) throw Refusal({raft::Errc::timed_out}, {.deadline_passed = true});
  raft::ProposeOptions options(access.session, access.time_left());
  options.machine_version = shape.version;
  options.frees_space = shape.frees_space;
  if (WriteOrder* const order = access.order) {
    ++order->proposed;
    ++order->unanswered;
    if (shape.lets_next_begin && backend_.keeps_order()) order->let_next_begin();
  }
  // The leader's own writes need no session: if it dies, its clients lose their connections too.
  const Position where = backend_.position();
  if (options.session.client.empty() && where.leader != where.self) {
    return forward(access, std::move(command), std::move(options));
  }
  return backend_.propose(std::move(command), std::move(options));
}

// Proposes with a session from this node's pool. The client does not know of that session, so if it
// has expired, this retries with a new one.
Backend::Task<raft::Applied> Cache::forward(Access& access, Bytes command,
                                            raft::ProposeOptions options) {
  const std::uint64_t number = access.order != nullptr ? access.order->proposed : 0;
  for (;;) {
    const Index before = backend_.position().applied;
    options.session = sessions_.take();
    auto applied = co_await backend_.propose(command, options);
    if (applied) sessions_.give_back(std::move(options.session));
    if (applied || applied.code() != raft::Errc::session_expired) co_return applied;
    sessions_ = raft::SessionPool();  // The idle sessions of the pool have expired too.

    // libraft may have sent the command twice. The first attempt can have been applied only if
    // enough entries have followed for the cluster to forget the session.
    try {
      co_await backend_.read(raft::ReadLevel::linearizable, access.time_left(), {});
    } catch (const Refusal&) {
      co_return raft::Errc::unknown_outcome;
    }
    if (backend_.status().applied.value >= before.value + remembered_clients) {
      co_return raft::Errc::unknown_outcome;
    }
    const bool is_overtaken = access.order != nullptr && access.order->proposed != number;
    if (is_overtaken || access.is_late()) co_return raft::Errc::busy;
    options.deadline = access.time_left();
  }
}

void Cache::count_answer(const Access& access) {
  WriteOrder* const order = access.order;
  if (order == nullptr || --order->unanswered != 0 || !order->on_all_answered) return;
  std::exchange(order->on_all_answered, nullptr)();
}

// Waits for the client's earlier writes first, because a read barrier covers only answered writes.
// The wait needs no timeout, since those writes have their own deadlines.
Cache::Awaitable<> Cache::read_after_earlier_writes(Access& access, const Look& look) {
  if (access.order != nullptr && access.order->unanswered != 0) {
    boost::asio::steady_timer timer(backend_.executor(), Access::Clock::time_point::max());
    access.order->on_all_answered = [&timer] { timer.cancel(); };
    co_await timer.async_wait(boost::asio::as_tuple(boost::asio::deferred));
  }
  co_await backend_.read(raft::ReadLevel::linearizable, access.time_left(), look);
}

}  // namespace kv
