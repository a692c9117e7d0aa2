// The rules of the cache through its typed operations, over a fake cluster and without HTTP.
#include "kvserver/cache/cache.hpp"

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/use_future.hpp>
#include <catch2/catch.hpp>
#include <chrono>
#include <future>

#include "http/fake_backend.hpp"
#include "http/raw_client.hpp"

namespace http_test {
namespace {

using namespace kv;
using namespace std::chrono_literals;

struct CacheFixture {
  explicit CacheFixture(const CacheLimits& limits = {}) : cache(backend, limits) {}

  /// Runs an operation to its end, and returns or throws what it does.
  template <class T>
  T run(Cache::Awaitable<T> operation) {
    auto result = boost::asio::co_spawn(context, std::move(operation), boost::asio::use_future);
    REQUIRE(run_until(context, [&] { return result.wait_for(0s) == std::future_status::ready; }));
    return result.get();
  }

  template <class T>
  Refusal refusal_of(Cache::Awaitable<T> operation) {
    try {
      run(std::move(operation));
    } catch (const Refusal& refusal) {
      return refusal;
    }
    throw std::logic_error("the operation has succeeded");
  }

  boost::asio::io_context context;
  FakeBackend backend{context};
  Cache cache;
  Access access;
};

}  // namespace

// A store on disk gives up a read whose deadline has passed.
TEST_CASE("the wait of a long poll does not count against its timeout", "[http][cache]") {
  CacheFixture f;
  f.access.timeout = 5ms;
  Lookup lookup{f.access, "k"};
  const Poll poll{{40}, 20ms, [](const std::function<void()>&) { return true; }};
  f.run(f.cache.poll(lookup, poll));
  CHECK(f.backend.read_deadlines == std::vector<raft::Duration>{5ms, 5ms});
}

// A store on disk publishes an entry before libraft counts it as applied.
TEST_CASE("the newest entry of the store is not taken for another cluster's", "[http][cache]") {
  CacheFixture f;
  f.backend.put("other", "v");
  f.backend.state.applied = {40};
  CHECK(f.run(f.cache.begin_watch(f.access, std::nullopt)) == Index{42});
  CHECK(f.run(f.cache.begin_watch(f.access, Index{42})) == Index{42});
  CHECK(f.refusal_of(f.cache.begin_watch(f.access, Index{43})).cause == Refusal::Cause::forgotten);
  bool has_waited = false;
  Lookup lookup{f.access, "k"};
  const Poll poll{{41}, 1ms, [&](const std::function<void()>&) { return has_waited = true; }};
  f.run(f.cache.poll(lookup, poll));
  CHECK(has_waited);
}

TEST_CASE("a full cache does not deny that a repeated write was applied", "[http][cache]") {
  CacheFixture f;
  f.backend.put("a", std::string(300, 'v'));
  f.backend.apply({{Kind::set_limit, {}, "400"}});
  f.backend.apply({});
  const Command command =
      GENERATE(Command{{Kind::put, "b", "v"}}, Command{{Kind::increment, "n", "1"}});
  const Refusal first = f.refusal_of(f.cache.write(f.access, command));
  CHECK(first.cause == Refusal::Cause::full);
  CHECK_FALSE(first.may_have_written);
  f.access.session = {"client", 1};
  CHECK(f.refusal_of(f.cache.write(f.access, command)).may_have_written);
}

TEST_CASE("a write names its own entry, not that of a key it has read", "[http][cache]") {
  CacheFixture f;
  f.backend.put("a", "1");  // 41
  const Operation other = GENERATE(Operation{Kind::erase, "absent"}, Operation{Kind::put, "b", "v"},
                                   Operation{Kind::increment, "n", "1"});
  f.run(f.cache.write(f.access, {other, {Kind::get, "a"}}));
  CHECK(f.access.entry == raft::EntryId{{7}, {42}});
}

TEST_CASE("a repeated write names the entry that carried it out", "[http][cache]") {
  CacheFixture f;
  f.backend.remembers_sessions = true;
  f.backend.put("a", "1");  // 41
  f.access.session = {"client", 1};
  const Command command{{Kind::increment, "n", "1"}, {Kind::get, "a"}};
  f.run(f.cache.write(f.access, command));
  f.run(f.cache.write(f.access, command));
  CHECK(f.backend.where.applied == Index{43});
  CHECK(f.access.entry == raft::EntryId{{7}, {42}});
}

}  // namespace http_test
