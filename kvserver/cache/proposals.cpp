// Proposes writes to Raft in each client's order. A write that is forwarded to the leader is given
// a session, so that it can be resent safely.
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/steady_timer.hpp>
#include <utility>

#include "kvserver/cache/cache.hpp"

namespace kv {
namespace {

// The cluster forgets an active session only after this many other clients have written; see
// raft::Session.
constexpr std::uint64_t remembered_clients = 65'536;

}  // namespace

// Proposes the command. This function must not suspend before it passes the command to libraft, or
// the client's next write could be proposed first.
Backend::Task<raft::Applied> Cache::submit(Access& access, Bytes command, const Shape& shape) {
  // Refuse a write whose deadline has passed. Its client may have given up and written a newer
  // value through another node, which this write would overwrite.
  if (access.is_late()) throw Refusal({raft::Errc::timed_out}, {.deadline_passed = true});
  raft::ProposeOptions options(access.session, access.time_left());
  options.machine_version = writable_version;
  options.frees_space = shape.frees_space;
  if (WriteOrder* const order = access.order) {
    ++order->proposed;
    ++order->unanswered;
    if (shape.lets_next_begin) order->let_next_begin();
  }
  // A forwarded write needs a session, so that it can be resent safely if the leader fails. A write
  // received by the leader needs none: if the leader dies, the client's connection ends too.
  const Position where = backend_.position();
  if (options.session.client.empty() && where.leader != where.self) {
    return forward(access, std::move(command), std::move(options));
  }
  return backend_.propose(std::move(command), std::move(options));
}

// Proposes the command with a session from this node's pool. If the session has expired, this
// retries with a new one when that is safe. The client cannot handle the expiry, because the
// session is internal to this node.
Backend::Task<raft::Applied> Cache::forward(Access& access, Bytes command,
                                            raft::ProposeOptions options) {
  const std::uint64_t number = access.order != nullptr ? access.order->proposed : 0;
  for (;;) {
    const Index before = backend_.position().applied;
    options.session = sessions_.take();
    auto applied = co_await backend_.propose(command, options);
    if (applied) sessions_.give_back(std::move(options.session));
    if (applied || applied.code() != raft::Errc::session_expired) co_return applied;
    // Discard the whole pool, because its other sessions have probably expired too.
    sessions_ = raft::SessionPool();

    // Check that a retry cannot apply the command twice. `session_expired` may be the answer to a
    // resend by libraft, after the original was applied and its session evicted. Such an eviction
    // takes at least `remembered_clients` log entries. Catch up with the leader, and retry only if
    // the log has advanced by fewer entries than that.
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

// Runs `look` as a linearizable read that sees the client's earlier pipelined writes. A read
// barrier covers only answered writes, so this first waits for those writes to be answered. The
// wait needs no timeout, since each write has its own deadline.
Cache::Awaitable<> Cache::read_after_earlier_writes(Access& access, const Look& look) {
  if (access.order != nullptr && access.order->unanswered != 0) {
    boost::asio::steady_timer timer(backend_.executor(), Access::Clock::time_point::max());
    access.order->on_all_answered = [&timer] { timer.cancel(); };
    co_await timer.async_wait(boost::asio::as_tuple(boost::asio::deferred));
  }
  co_await backend_.read(raft::ReadLevel::linearizable, access.time_left(), look);
}

}  // namespace kv
