// The rules of the cache through its typed operations, over a fake cluster and without HTTP.
#include "kvserver/cache/cache.hpp"

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/use_future.hpp>
#include <catch2/catch.hpp>
#include <chrono>
#include <future>

#include "kvserver/cache/dead_space.hpp"
#include "kvserver/cache/housekeeper.hpp"
#include "tests/kvserver/http/fake_backend.hpp"
#include "tests/kvserver/http/raw_client.hpp"

namespace http_test::cache_cases {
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
  Job job{cache.scheduler(), access};
};

}  // namespace

// A store on disk gives up a read whose deadline has passed.
TEST_CASE("the wait of a long poll does not count against its timeout", "[http][cache]") {
  CacheFixture f;
  f.access.timeout = 5ms;
  Lookup lookup{f.access, "k"};
  const Poll poll{{40}, 20ms, [](const std::function<void()>&) { return true; }};
  f.run(f.cache.poll(lookup, f.job, poll));
  CHECK(f.backend.read_deadlines.back() == 5ms);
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
  f.run(f.cache.poll(lookup, f.job, poll));
  CHECK(has_waited);
}

// Catches clients that spin after a restore, and clients that keep a value which it has lost.
TEST_CASE("after a restore a long poll waits only if the client has the key's last change",
          "[http][cache]") {
  CacheFixture f;
  f.backend.state.version = GENERATE(raft::ClusterVersion{}, FakeBackend::newest);
  f.backend.put("k", "v");  // 41
  constexpr Index founded{std::uint64_t{1} << 50};
  f.backend.store().machine().on_restored(founded);
  f.backend.where.applied = founded;
  f.backend.put("other", "v");
  const auto waits = [&](Index after) {
    bool has_waited = false;
    Lookup lookup{f.access, "k"};
    const Poll poll{after, 1ms, [&](const std::function<void()>&) { return has_waited = true; }};
    f.run(f.cache.poll(lookup, f.job, poll));
    return has_waited;
  };
  CHECK_FALSE(waits({40}));
  CHECK(waits({41}));
  CHECK_FALSE(waits({42}));
  CHECK_FALSE(waits(founded.prev()));
  CHECK(waits(founded));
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

TEST_CASE("an evictable key that cannot fit beside permanent ones is refused", "[http][cache]") {
  CacheFixture f;
  f.backend.apply({{Kind::set_limit, {}, "10000"}});
  f.backend.put("permanent", std::string(9000, 'v'));
  const std::string large(2000, 'v');
  const Command futile{{Kind::put, "k", large, Always{}, 1h}};
  CHECK(f.refusal_of(f.cache.write(f.access, futile)).cause == Refusal::Cause::full);
  CHECK(f.backend.value("k").empty());
  const Command small{{Kind::put, "k", "small", Always{}, 1h}};
  const Command shrinking{{Kind::put, "permanent", large, Always{}, 1h}};
  const Command& command = GENERATE(true, false) ? small : shrinking;
  CHECK_FALSE(has_failed(f.run(f.cache.write(f.access, command)).front().outcome));
}

TEST_CASE("the overhead of a small evictable key counts for whether it fits", "[http][cache]") {
  CacheFixture f;
  f.backend.apply({{Kind::set_limit, {}, "10000"}});
  f.backend.put("p", std::string(10000 - 130 - State::key_overhead - 1, 'v'));
  const Command futile{{Kind::put, "k", "small", Always{}, 1h}};
  CHECK(f.refusal_of(f.cache.write(f.access, futile)).cause == Refusal::Cause::full);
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

TEST_CASE("reads are proposed only near the limit and from version 2 on", "[http][cache][evict]") {
  const bool is_near = GENERATE(false, true);
  const std::uint32_t version = GENERATE(1U, 2U, machine_version);
  CacheFixture f({10'000});
  f.backend.where.leader = {2};
  f.backend.state.version = {std::min(version, raft::newest_library_version), version};
  f.backend.apply({{Kind::set_limit, {}, "10000"}});
  f.backend.apply({{Kind::put, "k", "v", Always{}, 1h}});
  if (is_near) f.backend.put("lasting", std::string(5000, 'v'));
  for (const char* key : {"k", "lasting", "absent", "k"}) {
    Lookup lookup{f.access, key};
    f.run(f.cache.get(lookup, f.job));
  }
  CHECK(f.backend.commands.empty());  // A read waits for no entry.
  Housekeeper housekeeper(f.cache, 0);
  housekeeper.start();
  if (!is_near || version == 1) {
    f.context.restart();
    f.context.run_for(100ms);
    CHECK(f.backend.commands.empty());
    // The reads were kept for this moment.
    if (version == 1) f.backend.state.version = {2, 2};
    f.backend.put("lasting", std::string(5000, 'v'));
  }
  REQUIRE(run_until(f.context, [&] { return !f.backend.commands.empty(); }));
  Bytes marks;
  append_mark({"k", {1h}}, marks);
  CHECK(f.backend.commands == std::vector{encode(Command{{Kind::mark_read, {}, marks}})});
  CHECK(f.backend.options.front().machine_version == 2);

  // Each later entry has the reads since the one before.
  for (const char* key : {"second", "third"}) {
    f.backend.commands.clear();
    f.backend.apply({{Kind::put, key, "v", Always{}, 1h}});
    Lookup lookup{f.access, key};
    f.run(f.cache.get(lookup, f.job));
    REQUIRE(run_until(f.context, [&] { return !f.backend.commands.empty(); }));
    marks.clear();
    append_mark({key, {1h}}, marks);
    CHECK(f.backend.commands == std::vector{encode(Command{{Kind::mark_read, {}, marks}})});
  }
}

TEST_CASE("at version 4 a new leader tells the store the time at once", "[http][cache][ttl]") {
  CacheFixture f;
  f.backend.state.version = {3, 4};
  f.backend.apply({{Kind::put, "k", "v", Always{}, 1h}});
  Housekeeper housekeeper(f.cache, 0);
  housekeeper.start();
  REQUIRE(run_until(f.context, [&] { return !f.backend.commands.empty(); }));
  f.backend.where.term = {8};
  REQUIRE(run_until(f.context, [&] { return f.backend.commands.size() == 2; }));
  CHECK(f.backend.commands == std::vector(2, encode(Command{})));
}

// Catches an eviction of the keys that a new leader has in its log and not yet in its store.
TEST_CASE("a new leader lowers a default limit only once it has caught up", "[http][cache]") {
  CacheFixture f({.data_bytes_max = 3000, .former_bytes_max = 50'000});
  f.backend.state.version = {3, 4};
  f.backend.apply({{Kind::set_limit, {}, "50000"}});
  f.backend.apply({{Kind::put, "k", "v", Always{}, 1h}});
  f.backend.state.last_index = f.backend.state.applied.next().next();  // Its tick is one of them.
  Housekeeper housekeeper(f.cache, 0);
  housekeeper.start();
  REQUIRE(run_until(f.context, [&] { return !f.backend.commands.empty(); }));
  REQUIRE(f.backend.commands.front() == encode(Command{}));

  const bool holds_more = GENERATE(true, false);
  f.backend.put("late", std::string(holds_more ? 10'000U : 10U, 'v'));
  if (holds_more) f.backend.where.term = {8};  // Else it would have nothing to propose.
  REQUIRE(run_until(f.context, [&] { return f.backend.commands.size() == 2; }));
  const Command lowering{{Kind::set_limit, {}, "3000"}};
  CHECK(f.backend.commands.back() == encode(holds_more ? Command{} : lowering));
}

TEST_CASE("the marks of a node are bounded, and each command is well-formed",
          "[http][cache][evict]") {
  const std::size_t key_bytes = GENERATE(std::size_t{8}, key_bytes_max);
  ReadMarks marks;
  std::size_t added = 0;
  for (; !marks.is_full(); ++added) {
    Bytes key = std::to_string(added);
    key.resize(key_bytes, 'k');
    marks.add(key, {1h});
  }
  marks.add("one too many", {1h});
  std::size_t taken = 0;
  for (const Bytes& bytes : marks.take()) {
    CHECK(bytes.size() < 70'000);
    taken += decode_marks(decode_command(bytes).value().front().value)
                 .value_or(std::vector<Mark>())
                 .size();
  }
  CHECK(taken == added);
  CHECK(marks.take().empty());
}

TEST_CASE("files are rewritten when most of their data is dead", "[http][cache]") {
  const auto rewrites = [](std::uint64_t stored, const std::vector<std::uint64_t>& mebibytes) {
    DeadSpace space(stored << 20);
    std::string looks;
    for (const std::uint64_t size : mebibytes) looks += space.look(size << 20) ? 'x' : '.';
    return looks;
  };
  CHECK(rewrites(0, {50, 0, 0, 0, 0}) == "..x..");
  CHECK(rewrites(0, {50, 30, 30, 30}) == "....");
  CHECK(rewrites(0, {3, 0, 0, 0}) == "....");
  CHECK(rewrites(0, {50, 20, 10, 0, 0, 0}) == "....x.");
  CHECK(rewrites(0, {90, 19, 18, 17, 16, 15, 14, 13, 12, 11, 10, 9}) == "..........x.");
  CHECK(rewrites(50, {0, 0, 0}) == ".x.");
  CHECK(rewrites(50, {0, 45, 45}) == "...");
}

TEST_CASE("totals are not reported until the node has caught up after its start", "[http][cache]") {
  CacheFixture f;
  CHECK(f.cache.facts().is_replaying);
  f.backend.state.leader = {2};
  f.backend.state.commit = {41};
  CHECK(f.cache.facts().is_replaying);
  f.backend.put("k", "v");
  f.backend.state.commit = {50};
  CHECK_FALSE(f.cache.facts().is_replaying);
}

}  // namespace http_test::cache_cases
