#include "tests/kvserver/http/fake_backend.hpp"

#include <boost/asio/as_tuple.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/post.hpp>
#include <utility>

namespace http_test {

namespace asio = boost::asio;

void FakeBackend::set_members(const std::vector<raft::NodeId>& voters) {
  auto membership = std::make_shared<raft::Membership>();
  for (const raft::NodeId id : voters) membership->members.emplace_back().id = id;
  state.membership = {{5}, std::move(membership)};
}

std::string FakeBackend::client_address(raft::NodeId id) const {
  const auto found = addresses.find(id);
  return found == addresses.end() ? "" : found->second;
}

kv::Bytes FakeBackend::apply_bytes(kv::BytesView command) {
  state.applied = where.applied = where.applied.next();
  return store_->machine().apply({where.applied, where.term, {time}, command, state.version});
}

// A copy of the store goes on to that entry, and this one takes over its state.
void FakeBackend::jump(std::uint64_t index) {
  const auto other = kv::Store::in_memory();
  const auto before = store_->machine().capture();
  static_cast<void>(other->machine().restore(*before));
  other->machine().apply({{index}, where.term, {time}, kv::encode(kv::Command{})});
  const auto after = other->machine().capture();
  static_cast<void>(store_->machine().restore(*after));
  state.applied = where.applied = {index};
}

// No operation completes at once, nor before release_one() while they are held back.
asio::awaitable<void> FakeBackend::turn() {
  if (!holding) co_return co_await asio::post(context_, asio::deferred);
  const auto timer =
      std::make_shared<asio::steady_timer>(context_, asio::steady_timer::time_point::max());
  held_.push_back(timer);
  co_await timer->async_wait(asio::as_tuple(asio::deferred));
}

void FakeBackend::release_one() {
  held_.front()->cancel();
  held_.pop_front();
}

void FakeBackend::release_newest() {
  held_.back()->cancel();
  held_.pop_back();
}

kv::Backend::Task<raft::Applied> FakeBackend::propose(kv::Bytes command,
                                                      raft::ProposeOptions with) {
  if (is_starting) co_return raft::Errc::no_leader;
  const auto needed = store_->machine().known_commands().version_of(command);
  if (!needed) co_return raft::Errc::invalid_argument;
  with.machine_version = std::max(with.machine_version, *needed);
  if (with.machine_version > state.version.machine) co_return raft::Errc::version_too_old;
  const auto session = std::pair(with.session.client, with.session.sequence);
  commands.push_back(command);
  options.push_back(std::move(with));
  co_await turn();
  if (failure) co_return *failure;
  if (forgets_sessions && session.second > 1 && session.second != raft::Session::single_number)
    co_return raft::Errc::session_expired;
  raft::Applied applied;
  const auto known = session.first.empty() ? replies_.end() : replies_.find(session);
  const bool is_repeated = remembers_sessions && known != replies_.end() &&
                           !store_->machine().applies_again({.command = command}, known->second);
  if (is_repeated) state.applied = where.applied = where.applied.next();
  applied.reply = is_repeated ? known->second : apply_bytes(command);
  if (!is_repeated) {
    const raft::AppliedEntry entry{where.applied, where.term, {time}, command, state.version};
    replies_[session] = store_->machine().reply_to_remember(entry, applied.reply);
  }
  applied.id = {where.term, where.applied};
  co_return applied;
}

asio::awaitable<void> FakeBackend::read(raft::ReadLevel level, raft::Duration deadline, Look look) {
  read_deadlines.push_back(deadline);
  if (is_starting) co_await turn();
  if (level != raft::ReadLevel::stale) {
    ++barriers;
    if (at_barrier) at_barrier();
    co_await turn();
    if (failure) throw kv::Refusal({*failure}, {.is_write = false});
  }
  auto looked = look ? look(*store_) : raft::Result<void>();
  while (!looked && looked.code() == raft::Errc::busy) {
    co_await turn();
    looked = look(*store_);
  }
  if (!looked) throw kv::Refusal(looked.error(), {.is_write = false});
}

asio::awaitable<std::unique_ptr<raft::SnapshotReader>> FakeBackend::back_up(raft::ReadLevel,
                                                                            raft::Duration) {
  co_await turn();
  if (failure) throw kv::Refusal({*failure}, {.is_write = false});
  co_return std::move(backup);
}

kv::Backend::Task<> FakeBackend::change() {
  co_await turn();
  if (refusal) co_return *refusal;
  co_return raft::Result<void>();
}

kv::Backend::Task<> FakeBackend::add_member(raft::Member member) {
  added.push_back(std::move(member));
  return change();
}

kv::Backend::Task<> FakeBackend::change_membership(raft::MembershipChange what) {
  changes.push_back(std::move(what));
  return change();
}

kv::Backend::Task<> FakeBackend::transfer_leadership(raft::NodeId to) {
  transfers.push_back(to);
  return change();
}

}  // namespace http_test
