#include "kvserver/cache/cache.hpp"

#include <boost/asio/experimental/awaitable_operators.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <utility>

namespace kv {
namespace {

boost::asio::awaitable<void> store_result(Backend::Task<> change, raft::Result<void>& result) {
  result = co_await std::move(change);
}

}  // namespace

Cache::Cache(Backend& backend, const CacheLimits& limits)
    : backend_(backend),
      store_(backend.store()),
      limits_(limits),
      watchers_(backend.executor(), store_.changes()),
      wait_queues_(watchers_, limits.watchers_max),
      scheduler_(std::make_shared<Scheduler>(backend.executor(), limits.reply_bytes_max)) {}

Cache::~Cache() { backend_.readers().shut_down(); }

Cache::Awaitable<raft::LoggedMembership> Cache::members(Access& access) {
  co_await backend_.read(raft::ReadLevel::linearizable, access.time_left(), {});
  co_return backend_.status().membership;
}

Backend::Task<> Cache::finish(Access& access, Backend::Task<> change, Attempt attempt) {
  using namespace boost::asio::experimental::awaitable_operators;
  boost::asio::steady_timer deadline(backend_.executor(), access.time_left());
  raft::Result<void> result = raft::Errc::unknown_outcome;
  const auto ended = co_await (store_result(std::move(change), result) ||
                               deadline.async_wait(boost::asio::use_awaitable));
  // At the deadline, `change` is cancelled. If `change` was waiting for a node to restore a
  // snapshot, it fails with a `conflict` error that identifies the node. Return that error instead
  // of a timeout.
  if (ended.index() == 0 || (!result && result.code() == raft::Errc::conflict)) co_return result;
  attempt.deadline_passed = true;
  throw Refusal({raft::Errc::unknown_outcome}, attempt);
}

std::uint64_t Cache::own_limit() const {
  const State state = store_.state();
  return limits_.limit_for(state, std::max(state.version, backend_.status().version.machine));
}

Facts Cache::facts() const {
  Facts facts;
  facts.status = backend_.status();
  facts.transport = backend_.transport_status();
  facts.identity = backend_.identity();
  facts.state = store_.state();
  facts.data_bytes_max = own_limit();
  facts.hits = hits_;
  facts.misses = misses_;
  facts.writes = store_.writes();
  facts.watchers = watchers_.size();
  facts.watch_overflows = watchers_.overflows();
  facts.free_bytes = backend_.free_bytes();
  facts.uptime = Access::Clock::now() - started_;
  facts.draining = draining();
  facts.lacks_room = lacks_room();
  if (!first_commit_ && facts.status.leader) first_commit_ = facts.status.commit;
  facts.is_replaying = !first_commit_ || facts.status.applied < *first_commit_;
  return facts;
}

// Returns facts(), with `is_current` set if a linearizable read succeeds. The read is needed
// because a node cannot tell from its own state whether it lags behind the leader.
Cache::Awaitable<Facts> Cache::confirmed_facts() {
  constexpr auto patience = std::chrono::seconds(1);
  Facts known = facts();
  if (!known.status.leader) co_return known;
  try {
    co_await backend_.read(raft::ReadLevel::linearizable, patience, {});
    known.is_current = true;
  } catch (const Refusal&) {
    known.is_current = false;
  }
  co_return known;
}

bool Cache::hears_of_changes() const {
  const Position position = backend_.position();
  return position.leader && !position.is_healing;
}

bool Cache::is_cut_off() const {
  return Access::Clock::now() - last_in_touch_ >= limits_.cut_off_after && !hears_of_changes();
}

void Cache::check_contact() {
  if (hears_of_changes()) last_in_touch_ = Access::Clock::now();
  if (is_cut_off()) watchers_.notify();
}

void Cache::refuse_if_cut_off() const {
  if (!is_cut_off()) return;
  const auto why = backend_.position().is_healing ? raft::Errc::healing : raft::Errc::no_leader;
  throw Refusal({why}, {.is_write = false});
}

void Cache::drain() { watchers_.close(); }

void Cache::refuse_if_draining() const {
  if (draining()) throw Refusal(Refusal::Cause::draining, "ask another node");
}

}  // namespace kv
