#include "kvserver/api/service.hpp"

#include <algorithm>
#include <boost/algorithm/hex.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/experimental/awaitable_operators.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <iterator>
#include <utility>

#include <libraft/settings.hpp>
#include "kvserver/api/browser_policy.hpp"

namespace kv {
namespace {

using raft::format_size;
namespace asio = boost::asio;

// To the same target at the leader, with the scheme of this request: all nodes have the same.
Response redirect_to(const std::string& leader, const Call& call) {
  // The parser let no control bytes through; what is not ASCII has no place in a header either.
  std::string location = (call.request.is_encrypted ? "https://" : "http://") + leader;
  const auto& [path, query] = call.target;
  for (const char c : Bytes(path) + (query.empty() ? "" : "?") + Bytes(query)) {
    if (c > 0x20 && c < 0x7f) {
      location.push_back(c);
    } else {
      location.push_back('%');
      boost::algorithm::hex(&c, &c + 1, std::back_inserter(location));
    }
  }
  Response response;
  response.status = 307;
  response.add("Location", location);
  return response;
}

// Why nothing has changed. In a batch, which operation is to blame.
Problem problem_of(const Replies& replies, std::size_t operations) {
  const Reply reply = replies.empty() ? Reply{} : replies.back();
  if (!has_failed(reply.outcome) || reply.outcome == Outcome::malformed) {
    return {ProblemCode::internal, "the store could not apply the command"};
  }
  Problem problem{ProblemCode::precondition_failed, ""};
  if (operations > 1) {
    problem.operation = replies.size() - 1;
    problem.detail = "operation " + std::to_string(*problem.operation) + ": ";
  }
  if (reply.outcome == Outcome::too_large) {
    problem.code = ProblemCode::too_large;
    problem.detail += too_much_read;
    return problem;
  }
  if (reply.outcome == Outcome::not_a_number) {
    problem.detail += "the value is no whole number of 64 bits, or would become none";
  } else if (reply.change_index.value == 0) {
    problem.detail += "there is no such key";
  } else {
    problem.detail += "the key was last changed at index " + raft::to_string(reply.change_index);
  }
  problem.current_index = reply.change_index;
  return problem;
}

}  // namespace

Service::Service(Backend& backend, const RouteLimits& limits, const HttpCounters& counters)
    : backend_(backend),
      limits_(limits),
      counters_(counters),
      watchers_(backend.executor(), backend.store().changes()),
      started_(Call::Clock::now()) {}

void Service::drain() {
  draining_ = true;
  watchers_.close();
}

Answer Service::serve(Call& call) {
  const Route& route = call.find_route();
  check_page(call.request, route.right, limits_.host_names);
  if (tokens_) tokens_->demand(route.right, call.request.headers.authorization.value_or(""));
  // Every node may give a stale answer, so there is no better one to redirect to.
  const bool may_redirect = call.redirects(route) && call.level() != raft::ReadLevel::stale;
  return may_redirect ? serve_or_redirect(call, route) : route.handle(*this, call);
}

// The client does not want to be forwarded: what is for the leader, it asks the leader itself.
Answer Service::serve_or_redirect(Call& call, const Route& route) {
  if (!backend_.position().leader) co_await members(call);  // Which waits for a leader.
  const Position position = backend_.position();
  if (position.leader && position.leader == position.self) {
    co_return co_await route.handle(*this, call);
  }
  const std::string leader = position.leader ? backend_.http_address(position.leader) : "";
  if (leader.empty()) throw backend_.failure({raft::Errc::no_leader}, {});
  co_return redirect_to(leader, call);
}

void Service::refuse_if_draining() const {
  if (draining_) throw Problem{ProblemCode::draining, "ask another node"};
}

asio::awaitable<Replies> Service::write(Call& call, Command command) {
  // Any one of several ETags is enough. Which of them it can be, the present value tells.
  const std::vector<Index>& tags = call.expected;
  if (tags.size() > 1) {
    const Look look = [&](const Store& store) -> raft::Result<void> {
      const auto item = store.get(command.front().key);
      if (!item) return item.error();
      const Index present = *item ? (*item)->change_index : Index{};
      const bool is_expected = std::find(tags.begin(), tags.end(), present) != tags.end();
      if (is_expected) command.front().condition = Unchanged{present};
      return {};
    };
    co_await read(call, raft::ReadLevel::linearizable, look);
  }
  raft::ProposeOptions options(call.session(), call.time_left());
  if (backend_.store().state().full != 0) co_await refuse_if_full(call, command);
  const std::size_t operations = command.size();
  const bool changes = std::any_of(command.begin(), command.end(), [](const Operation& operation) {
    return operation.kind == Kind::put || operation.kind == Kind::increment ||
           operation.kind == Kind::erase;
  });
  Bytes bytes = encode(std::exchange(command, {}));
  std::string().swap(call.request.body);  // It may be large, and the command has it now.
  const auto applied = co_await backend_.propose(std::move(bytes), std::move(options));
  if (!applied) throw backend_.failure(applied.error(), {true, call.is_late()});
  call.entry = applied->id;
  auto replies = decode_replies(applied->reply);
  if (!replies) throw problem_of({}, operations);
  const bool succeeded = replies->size() == operations && !has_failed(replies->back().outcome);
  if (!succeeded) throw problem_of(*replies, operations);
  // A repeated command has an entry of its own, but was carried out by the first one. What that has
  // changed is the newest in the replies.
  Index changed;
  for (const Reply& reply : *replies) changed = std::max(changed, reply.change_index);
  if (changes && changed != Index{}) call.entry->index = changed;
  co_return *std::move(replies);
}

// Above the bound, what adds data is refused before it costs an entry.
asio::awaitable<void> Service::refuse_if_full(Call& call, const Command& command) {
  std::uint64_t added = 0;
  std::uint64_t removed = 0;
  const Look look = [&](const Store& store) -> raft::Result<void> {
    for (const Operation& operation : command) {
      const bool puts = operation.kind == Kind::put;
      const bool erases = operation.kind == Kind::erase;
      if (!puts && !erases && operation.kind != Kind::increment) continue;
      const auto old = store.get(operation.key);
      if (!old) return old.error();
      const std::uint64_t key_bytes = State::key_overhead + operation.key.size();
      if (puts) added += operation.value.size();
      if (!*old && !erases) added += key_bytes * (operation.ttl.count() != 0 ? 2 : 1);
      if (*old && erases) removed += key_bytes * ((*old)->expires != LogTime{} ? 2 : 1);
      if (*old && (puts || erases)) removed += (*old)->value.size();
    }
    return {};
  };
  co_await read(call, raft::ReadLevel::stale, look);
  if (added <= removed) co_return;
  const State state = backend_.store().state();
  throw Problem{ProblemCode::memory_full,
                std::to_string(state.bytes) +
                    " bytes of data are above --max-data=" + format_size(state.limit) + ", and " +
                    std::to_string(state.keys - state.expiring) + " of " +
                    std::to_string(state.keys) +
                    " keys have no ttl and are never evicted; delete some, or give them a ttl"};
}

// No coroutine: another frame would make each read a tenth dearer.
asio::awaitable<void> Service::read(Call& call, raft::ReadLevel level, const Look& look) {
  return backend_.read(level, call.time_left(), look);
}

asio::awaitable<void> Service::scan(Call& call, const Look& look) {
  if (store().machine().may_block()) co_return co_await read(call, call.level(), look);
  if (call.level() != raft::ReadLevel::stale) co_await read(call, call.level(), {});
  while (Call::Clock::now() < next_scan_) {
    co_await asio::post(backend_.executor(), asio::deferred);
  }
  const auto begun = Call::Clock::now();
  co_await read(call, raft::ReadLevel::stale, look);
  const auto ended = Call::Clock::now();
  if (ended - begun > turn / 10) next_scan_ = ended + (ended - begun);
}

asio::awaitable<raft::LoggedMembership> Service::members(Call& call) {
  co_await read(call, raft::ReadLevel::linearizable, {});
  co_return backend_.status().membership;
}

Backend::Task<> Service::finish(Call& call, Backend::Task<> change) {
  using namespace asio::experimental::awaitable_operators;
  asio::steady_timer deadline(backend_.executor(), call.time_left());
  auto ended = co_await (std::move(change) || deadline.async_wait(asio::use_awaitable));
  if (ended.index() == 0) co_return std::get<0>(std::move(ended));
  throw backend_.failure({raft::Errc::unknown_outcome}, {.deadline_passed = true});
}

Facts Service::facts() const {
  Facts facts;
  facts.status = backend_.status();
  facts.transport = backend_.transport_status();
  facts.identity = backend_.identity();
  facts.state = backend_.store().state();
  facts.data_bytes_max = limits_.data_bytes_max;
  facts.hits = hits_;
  facts.misses = misses_;
  facts.watchers = watchers_.size();
  facts.watch_overflows = watchers_.overflows();
  facts.free_bytes = backend_.free_bytes();
  facts.uptime = Call::Clock::now() - started_;
  facts.draining = draining_;
  return facts;
}

}  // namespace kv
