#include "kvserver/cache/group_backend.hpp"

#include <algorithm>
#include <atomic>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <exception>
#include <memory>
#include <tuple>
#include <utility>

#include <libraft/error_code.hpp>

namespace kv {
namespace {

namespace asio = boost::asio;
using boost::system::error_code;

constexpr auto position_age_max = std::chrono::milliseconds(5);
constexpr auto backlog_age = std::chrono::milliseconds(10);
constexpr auto failed_load_pause = std::chrono::milliseconds(100);
constexpr auto as_results = asio::as_tuple(asio::deferred);
constexpr Attempt a_read{.is_write = false};

// An error from outside libraft, such as a cancellation, becomes `unknown_outcome`.
raft::Result<void> result_of(error_code error) {
  if (!error) return {};
  const bool is_known = error.category() == raft::raft_category();
  const auto code = is_known ? static_cast<raft::Errc>(error.value()) : raft::Errc::unknown_outcome;
  return raft::Error{code, {}};
}

}  // namespace

GroupBackend::GroupBackend(raft::Node& node, Store& store)
    : node_(node), store_(store), executor_(node.executor()) {}

Position GroupBackend::position() const {
  const auto now = Clock::now();
  // Always refresh a cached position that names no leader. Otherwise a request that has just waited
  // for an election could be told that there is no leader.
  if (!position_.leader || now - position_taken_ >= position_age_max) {
    const raft::Status status = this->status();
    position_ = {
        status.id,    status.leader, status.term, status.applied, status.damage.has_value(),
        status.commit};
    position_taken_ = now;
  }
  return position_;
}

std::string GroupBackend::client_address(raft::NodeId id) const {
  const raft::Status status = this->status();
  const raft::Member* member = status.membership.membership->find(id);
  return member != nullptr ? member->attributes : std::string();
}

// Waits up to `limit` while a starting member reads its log and restores its store. Returns the
// remaining time.
asio::awaitable<raft::Duration> GroupBackend::wait_for_group(raft::Duration limit) {
  const raft::NodeIdentity identity = node_.identity();
  const auto until = Clock::now() + limit;
  asio::steady_timer pause(executor_);
  while (group_ == nullptr && identity.cluster && !identity.joining && Clock::now() < until) {
    error_code ignored;
    pause.expires_after(std::chrono::milliseconds(5));
    co_await pause.async_wait(asio::redirect_error(asio::use_awaitable, ignored));
  }
  co_return std::max<raft::Duration>(until - Clock::now(), std::chrono::milliseconds(1));
}

Backend::Task<raft::Applied> GroupBackend::propose(Bytes command, raft::ProposeOptions options) {
  if (group_ == nullptr) co_return raft::Errc::no_leader;
  auto [error, applied] =
      co_await group_->async_propose(std::move(command), std::move(options), as_results);
  if (error) co_return result_of(error).error();
  co_return std::move(applied);
}

asio::awaitable<void> GroupBackend::read(raft::ReadLevel level, raft::Duration deadline,
                                         Look look) {
  if (group_ == nullptr) deadline = co_await wait_for_group(deadline);
  if (group_ == nullptr) throw Refusal({raft::Errc::no_leader}, a_read);
  const auto until = Clock::now() + deadline;
  error_code error;
  if (level != raft::ReadLevel::stale || !has_replayed_) {
    std::tie(error) = co_await group_->async_read_barrier(level, deadline, as_results);
    if (!error) has_replayed_ = true;
  } else if (position().is_healing) {
    error = raft::Errc::healing;
  }
  raft::Result<void> looked = result_of(error);
  if (store_.machine().may_block()) {
    if (looked && look) looked = co_await look_elsewhere(look, until);
  } else {
    while (looked) {
      looked = look ? look(store_) : store_.check_loaded();
      if (looked || looked.code() != raft::Errc::busy) break;
      looked = co_await wait_for_load(until);
    }
  }
  if (!looked) throw Refusal(looked.error(), a_read);
}

// Waits until the store may have loaded its snapshot. libraft runs no read function during a
// restore, and fails the read if the group fails or stops. A stale read needs no leader for that.
Backend::Task<> GroupBackend::wait_for_load(Clock::time_point until) {
  const raft::Duration left = until - Clock::now();
  if (left <= raft::Duration{0}) co_return raft::Errc::timed_out;
  const auto nothing = [] { return true; };
  const auto [error, has_run] =
      co_await group_->async_read(raft::ReadLevel::stale, left, nothing, as_results);
  if (error != raft::Errc::storage_full) co_return result_of(error);
  // The load ran out of file descriptors. libraft repeats it, and refuses read functions until
  // then.
  asio::steady_timer pause(executor_, std::min(until, Clock::now() + failed_load_pause));
  co_await pause.async_wait(as_results);
  co_return raft::Result<void>();
}

struct GroupBackend::Pending {
  Pending(const Look& what, const asio::any_io_executor& executor, Clock::time_point until)
      : look(what), timer(executor, until) {}

  // The read function to run. The waiting request owns it, so this reference dangles once the
  // request times out. To prevent a late call, the timeout and the reader thread both try to set
  // `is_taken`, and only the first to do so proceeds.
  const Look& look;
  const Clock::time_point queued = Clock::now();
  asio::steady_timer timer;
  std::atomic_flag is_taken{};
  bool is_done = false;
  raft::Result<void> result{};
  std::exception_ptr thrown{};
};

// Picks the next queued read. Under a backlog, it alternates between the oldest and the newest, so
// that a small read need not wait for a whole burst of large ones. Picking by size is not possible,
// because a read's size is unknown until it runs.
std::shared_ptr<GroupBackend::Pending> GroupBackend::next_look() {
  const std::lock_guard lock(looks_mutex_);
  takes_newest_ = !takes_newest_ && Clock::now() - looks_.front()->queued > backlog_age;
  const auto next = takes_newest_ ? looks_.end() - 1 : looks_.begin();
  std::shared_ptr<Pending> pending = std::move(*next);
  looks_.erase(next);
  return pending;
}

/// Runs the read function `look` on a reader thread, where it may block on the disk. Returns
/// `timed_out` if `look` has not started by `until`.
asio::awaitable<raft::Result<void>> GroupBackend::look_elsewhere(const Look& look,
                                                                 Clock::time_point until) {
  const auto pending = std::make_shared<Pending>(look, executor_, until);
  {
    const std::lock_guard lock(looks_mutex_);
    looks_.push_back(pending);
  }
  asio::post(readers_, [this] {
    const std::shared_ptr<Pending> next = next_look();
    if (next->is_taken.test_and_set()) return;
    try {
      next->result = next->look(store_);
    } catch (...) {
      next->thrown = std::current_exception();
    }
    asio::post(executor_, [next] {
      next->is_done = true;
      next->timer.cancel();
    });
  });
  while (!pending->is_done) {
    const auto [cancelled] = co_await pending->timer.async_wait(as_results);
    if (cancelled) continue;
    if (!pending->is_taken.test_and_set()) co_return raft::Errc::timed_out;
    pending->timer.expires_at(Clock::time_point::max());
  }
  if (pending->thrown) std::rethrow_exception(pending->thrown);
  co_return pending->result;
}

asio::awaitable<std::unique_ptr<raft::SnapshotReader>> GroupBackend::back_up(
    raft::ReadLevel level, raft::Duration deadline) {
  if (group_ == nullptr) deadline = co_await wait_for_group(deadline);
  if (group_ == nullptr) throw Refusal({raft::Errc::no_leader}, a_read);
  auto [error, backup] = co_await group_->async_backup(level, deadline, as_results);
  if (error) throw Refusal(result_of(error).error(), a_read);
  co_return std::move(backup);
}

// Reclaims the disk space of deleted data: an in-memory store writes a new snapshot, and an on-disk
// store compacts its files. The Raft log can then be compacted too. A failure leaves the files
// unchanged.
asio::awaitable<void> GroupBackend::rewrite_files() {
  store_.request_compaction();
  co_await group_->async_take_snapshot(as_results);
}

Backend::Task<> GroupBackend::add_member(raft::Member member) {
  co_return co_await group_->async_add_member(std::move(member),
                                              raft::as_result(asio::use_awaitable));
}

Backend::Task<> GroupBackend::change_membership(raft::MembershipChange change) {
  co_return co_await group_->async_change_membership(std::move(change),
                                                     raft::as_result(asio::use_awaitable));
}

Backend::Task<> GroupBackend::transfer_leadership(raft::NodeId to) {
  co_return co_await group_->async_transfer_leadership(to, raft::as_result(asio::use_awaitable));
}

Backend::Task<> GroupBackend::compare() {
  if (group_ == nullptr) co_return raft::Errc::no_leader;
  const auto [error, comparison] = co_await group_->async_compare(as_results);
  co_return result_of(error);
}

Backend::Task<> GroupBackend::trust(raft::NodeId trusted) {
  if (group_ == nullptr) co_return raft::Errc::no_leader;
  const auto [error] = co_await group_->async_trust_state(trusted, as_results);
  co_return result_of(error);
}

raft::Status GroupBackend::status() const {
  if (group_ != nullptr) return group_->status();
  raft::Status status;
  status.id = node_.identity().id;
  return status;
}

raft::TransportStatus GroupBackend::transport_status() const { return node_.transport_status(); }
raft::NodeIdentity GroupBackend::identity() const { return node_.identity(); }

}  // namespace kv
