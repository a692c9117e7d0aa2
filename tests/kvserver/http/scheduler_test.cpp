// The turns and the memory of long work, and the requests that do without them.
#include "kvserver/cache/scheduler.hpp"

#include <boost/asio/post.hpp>
#include <catch2/catch.hpp>
#include <chrono>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "kvserver/daemon/data_folder.hpp"
#include "tests/kvserver/http/service_fixture.hpp"

namespace http_test::scheduler_cases {
namespace {

using namespace std::chrono_literals;
using Queue = Scheduler::Queue;

constexpr std::size_t mebibyte = std::size_t{1} << 20;

struct Scheduled : Fixture {
  /// A step that takes a whole turn.
  void post(Queue queue, char name) {
    scheduler.post(queue, [this, name] {
      const auto until = Scheduler::Clock::now() + 1ms;
      while (Scheduler::Clock::now() < until) continue;
      order += name;
    });
  }

  void ask_for(char name, std::size_t bytes) {
    boost::asio::co_spawn(context, reserve(name, bytes), boost::asio::detached);
    context.restart();
    context.poll();
  }
  boost::asio::awaitable<void> reserve(char name, std::size_t bytes) {
    auto reservation = co_await scheduler.reserve(bytes, Scheduler::Use::read,
                                                  Scheduler::Clock::time_point::max());
    held[name] = std::move(reservation);
    order += name;
  }

  std::string order_after(std::size_t count) {
    REQUIRE(run_until(context, [&] { return order.size() >= count; }));
    context.poll();
    return order;
  }

  Scheduler& scheduler = cache.scheduler();
  std::map<char, Scheduler::Reservation> held;
  std::string order;
};

/// Unread replies that take the minimum of every lane.
std::vector<std::shared_ptr<const void>> unread_of_all_sizes(Scheduler& scheduler) {
  std::vector<std::shared_ptr<const void>> replies;
  for (const auto use : {Scheduler::Use::read, Scheduler::Use::write_reply}) {
    for (std::size_t bytes = 2 * Job::small_bytes; bytes <= values_read_max; bytes *= 2) {
      replies.insert(replies.end(), 32, scheduler.count_reply(bytes, use));
    }
  }
  return replies;
}

/// A store on disk whose cache holds none of its keys: small "a" and "b", and "c" with a mebibyte.
std::unique_ptr<Store> cold_store(const TemporaryFolder& folder) {
  const std::string path = folder.path() + "/kv";
  {
    const auto store = Store::on_disk(path).value();
    auto& machine = dynamic_cast<raft::DurableStateMachine&>(store->machine());
    const std::string large(mebibyte, 'x');
    machine.apply(
        {{1},
         {1},
         {},
         encode(Command{{Kind::put, "a", "v"}, {Kind::put, "b", "w"}, {Kind::put, "c", large}})});
    REQUIRE(machine.commit({1}, {}));
  }
  return Store::on_disk(path).value();
}

}  // namespace

TEST_CASE("other handlers run between two turns, and the queues alternate", "[http][scheduler]") {
  Scheduled f;
  for (const char name : {'a', 'b', 'c'}) f.post(Queue::watchers, name);
  for (const char name : {'1', '2'}) f.post(Queue::requests, name);
  boost::asio::post(f.context, [&] { f.order += '-'; });
  CHECK(f.order_after(6) == "a-1b2c");
}

TEST_CASE("short and long work do not wait for each other's queue", "[http][scheduler]") {
  Scheduled f;
  for (const char name : {'a', 'b', 'c'}) f.post(Queue::requests, name);
  for (const char name : {'1', '2', '3'}) f.post(Queue::short_requests, name);
  const std::string order = f.order_after(6);
  CHECK(order.starts_with("a1"));
}

TEST_CASE("no size of reservation starves another", "[http][scheduler]") {
  Scheduled f;
  const std::size_t many = GENERATE(std::size_t{20'000}, values_read_max);
  const std::size_t other = many == values_read_max ? 20'000 : values_read_max;
  const auto take_all = [&](std::size_t bytes) {
    std::vector<Scheduler::Reservation> all;
    while (auto one = f.scheduler.try_reserve(bytes, Scheduler::Use::read)) all.push_back(one);
    return all;
  };
  const auto held = take_all(many);
  CHECK(held.size() == 8 * mebibyte / many);
  CHECK(take_all(other).size() == std::max<std::size_t>(mebibyte / 2 / other, 1));
}

// Catches slow readers that take all memory, one after the other, through the minimum of a lane.
TEST_CASE("an unread reply takes the minimum of its own size only", "[http][scheduler]") {
  Scheduled f;
  f.backend.put("large", std::string(mebibyte, 'v'));
  f.backend.put("half", std::string(mebibyte / 2, 'v'));
  f.counters.reply_bytes_unsent = f.cache.limits().reply_bytes_max;
  const auto check = [&](Method method, const std::string& before, const std::string& after) {
    const auto ask = [&](const std::string& key, const std::string& timeout) {
      if (before != "/v1/batch?") return f.serve(method, before + key + after + timeout);
      return f.serve(method, before + timeout, R"([{"op":"get","key":")" + key + "\"}]");
    };
    Response unread = ask("large", "timeout=1m");
    CHECK(unread.status == 200);
    CHECK(ask("large", "timeout=1ms").status == 503);
    CHECK(ask("half", "timeout=1m").status == 200);
    unread = {};
    CHECK(ask("large", "timeout=1m").status == 200);
  };
  check(Method::get, "/v1/kv/", "?");
  check(Method::get, "/v1/kv?key=none&key=", "&");
  check(Method::post, "/v1/kv/", "?op=touch&ttl=0&");
  check(Method::post, "/v1/batch?", "");
}

TEST_CASE("a lane admits in the order of arrival, and holds up no other", "[http][scheduler]") {
  Scheduled f;
  f.ask_for('a', 3 * mebibyte);
  f.ask_for('b', 5 * mebibyte / 2);
  f.ask_for('c', 4 * mebibyte);
  f.ask_for('d', 5 * mebibyte / 2);  // It would fit.
  f.ask_for('1', mebibyte);
  CHECK(f.order_after(3) == "ab1");
  f.held.erase('a');
  CHECK(f.order_after(4) == "ab1c");
  f.held.erase('b');
  CHECK(f.order_after(5) == "ab1cd");
}

TEST_CASE("beside unread replies of all sizes only small requests are served",
          "[http][scheduler]") {
  Scheduled f;
  const std::string large(Job::small_bytes + 1, 'v');
  f.backend.put("large", large);
  f.backend.put("small", "v");
  const auto replies = unread_of_all_sizes(f.scheduler);
  f.counters.reply_bytes_unsent = f.cache.limits().reply_bytes_max;
  const auto statuses = [&f](const std::string& key, const char* timeout) {
    const std::string query = std::string("timeout=") + timeout;
    const std::vector<std::tuple<Method, std::string, std::string>> requests{
        {Method::get, "/v1/kv/" + key + "?", ""},
        {Method::get, "/v1/kv/" + key + "?index=1&", ""},
        {Method::get, "/v1/kv?key=none&key=" + key + "&", ""},
        {Method::post, "/v1/kv/" + key + "?op=touch&ttl=0&", ""},
        {Method::post, "/v1/batch?", R"([{"op":"get","key":")" + key + "\"}]"}};
    std::string all;
    for (const auto& [method, target, body] : requests) {
      all += std::to_string(f.serve(method, target + query, body).status) + " ";
    }
    return all;
  };
  CHECK(statuses("large", "1ms") == "503 503 503 503 503 ");
  CHECK(f.backend.commands.empty());
  CHECK(statuses("small", "1m") == "200 200 200 200 200 ");

  const auto waiting = f.begin({Method::get, "/v1/kv/large?timeout=1m", {}, {}});
  CHECK_FALSE(waiting->response);
  f.counters.reply_bytes_unsent = 0;
  CHECK(f.finish(waiting)->response.value_or(Response{}).body == large);
  CHECK(statuses("large", "1m") == "200 200 200 200 200 ");
}

TEST_CASE("small replies do not wait for unread ones", "[http][scheduler]") {
  Scheduled f;
  const std::string large(Job::small_bytes + 1, 'v');
  f.backend.put("large", large);  // 41
  f.backend.put("a", "v");
  const auto replies = unread_of_all_sizes(f.scheduler);
  f.counters.reply_bytes_unsent = f.cache.limits().reply_bytes_max;
  for (const std::string query : {"count=true", "limit=1", "keys=true", "prefix=a"}) {
    CHECK(f.serve(Method::get, "/v1/kv?" + query).status == 200);
  }
  CHECK(f.serve(Method::get, "/v1/kv?timeout=1ms").status == 503);
  Request conditional{Method::get, "/v1/kv/large", {}, {}};
  conditional.headers.if_none_match = "\"41\"";
  CHECK(f.serve(conditional).status == 304);

  const auto poll = f.begin({Method::get, "/v1/kv/large?index=41&wait=10m", {}, {}});
  REQUIRE(run_until(f.context, [&] { return f.cache.facts().watchers == 1; }));
  CHECK(f.serve(Method::delete_, "/v1/kv?prefix=l").body == "{\"deleted\":1}\n");
  CHECK(f.finish(poll)->response->status == 404);
  const std::string batch = R"([{"op":"put","key":"k","value":")" + large + "\"}]";
  CHECK(f.serve(Method::post, "/v1/batch", batch).status == 200);

  const auto list = f.begin({Method::get, "/v1/kv?timeout=1m", {}, {}});
  CHECK_FALSE(list->response);
  f.counters.reply_bytes_unsent = 0;
  CHECK(f.finish(list)->response->body.find(large) != std::string::npos);
}

TEST_CASE("writes that wait for Raft keep no read out", "[http][scheduler]") {
  Scheduled f;
  const std::string large(mebibyte, 'v');
  for (const char* key : {"a", "b"}) f.backend.put(key, large);
  for (std::size_t key = 0; key < erased_at_once; ++key)
    f.backend.put("x" + std::to_string(key), "");
  f.backend.holding = true;
  std::vector<std::shared_ptr<PatientClient>> writes;
  for (int count = 0; count < 8; ++count) {
    writes.push_back(f.begin({Method::delete_, "/v1/kv?prefix=x&timeout=1m", {}, {}}));
    writes.push_back(f.begin({Method::post, "/v1/kv/a?op=touch&ttl=0&timeout=1m", {}, {}}));
  }
  REQUIRE(run_until(f.context, [&] { return f.backend.held() == 4 + 8; }));
  for (const std::string target : {"/v1/kv?", "/v1/kv/a?", "/v1/kv?key=a&key=b&"}) {
    CHECK(f.serve(Method::get, target + "consistency=stale").status == 200);
  }
  f.backend.holding = false;
  while (f.backend.held() > 0) f.backend.release_one();
  for (const auto& write : writes) CHECK(f.finish(write)->response->status == 200);
}

TEST_CASE("small requests take no turn", "[http][scheduler]") {
  const bool is_cold = GENERATE(false, true);
  const Queue queue = GENERATE(Queue::requests, Queue::short_requests);
  const auto check = [&](Method method, const char* target, const char* body) {
    const auto folder = TemporaryFolder::make().value();
    boost::asio::io_context context;
    FakeBackend backend =
        is_cold ? FakeBackend(context, cold_store(*folder)) : FakeBackend(context);
    if (!is_cold) backend.put("a", "v");
    Glance glance{1};
    REQUIRE(backend.store().get("a", &glance).has_value() != is_cold);
    HttpCounters counters;
    Cache cache(backend, {});
    Service service(cache, {}, counters);
    const auto replies = unread_of_all_sizes(cache.scheduler());
    counters.reply_bytes_unsent = cache.limits().reply_bytes_max;  // Nothing can be reserved.
    PatientClient client({method, target, {}, body}, service.limits());
    // Each step takes a whole turn. A request that needs a turn would come after all of them.
    std::size_t steps = 0;
    for (int count = 0; count < 200; ++count) {
      cache.scheduler().post(queue, [&] {
        const auto until = Scheduler::Clock::now() + 1ms;
        while (!client.response && Scheduler::Clock::now() < until) continue;
        if (!client.response) ++steps;
      });
    }
    boost::asio::co_spawn(context, service.serve(client.call),
                          [&](const std::exception_ptr& thrown, Response response) {
                            CHECK_FALSE(thrown);
                            client.response = std::move(response);
                          });
    REQUIRE(run_until(context, [&] { return client.response.has_value(); }));
    CHECK(client.response->status == 200);
    CHECK(steps < 200);
  };
  check(Method::get, "/v1/kv?key=a&key=b", "");
  check(Method::post, "/v1/kv/a?op=touch&ttl=0", "");
  check(Method::post, "/v1/batch", R"([{"op":"get","key":"a"},{"op":"get","key":"b"}])");
}

TEST_CASE("an uncached large value is copied only when there is room", "[http][scheduler]") {
  const auto folder = TemporaryFolder::make().value();
  boost::asio::io_context context;
  FakeBackend backend(context, cold_store(*folder));
  Cache cache(backend, {});
  std::atomic<std::uint64_t> unread = cache.limits().reply_bytes_max;
  cache.scheduler().count_unread_replies(unread);
  const auto replies = unread_of_all_sizes(cache.scheduler());
  Access access;
  access.level = raft::ReadLevel::stale;
  Job job(cache.scheduler(), access);
  Lookup lookup{access, "c"};
  boost::asio::co_spawn(context, cache.get(lookup, job), boost::asio::detached);
  context.poll();
  CHECK_FALSE(lookup.item);
  unread = 0;
  REQUIRE(run_until(context, [&] { return lookup.item.has_value(); }));
  CHECK(lookup.item->value == std::string(mebibyte, 'x'));
  CHECK(job.bytes() == mebibyte);
}

// Catches a reservation by the first of several values, which is all that a short read measures.
TEST_CASE("on a disk a write reserves the size of all values that it returns",
          "[http][scheduler]") {
  const auto folder = TemporaryFolder::make().value();
  boost::asio::io_context context;
  FakeBackend backend(context, cold_store(*folder));
  Cache cache(backend, {});
  Access access;
  Job job(cache.scheduler(), access);
  const Command command{{Kind::get, "c"}, {Kind::get, "a"}, {Kind::get, "b"}};
  bool is_done = false;
  boost::asio::co_spawn(context, cache.reserve_replies(access, job, command),
                        [&](const std::exception_ptr& thrown) { is_done = !thrown; });
  REQUIRE(run_until(context, [&] { return is_done; }));
  CHECK(job.bytes() == mebibyte + 2);
}

// Catches a thousand long polls that each keep a copy of a large value.
TEST_CASE("a long poll holds no memory while it waits", "[http][scheduler][poll]") {
  Scheduled f;
  f.backend.put("k", std::string(values_read_max, 'v'));  // 41
  const auto poll = f.begin({Method::get, "/v1/kv/k?index=41&wait=10m", {}, {}});
  REQUIRE(run_until(f.context, [&] { return f.cache.facts().watchers == 1; }));
  for (const char name : {'a', 'b'}) f.ask_for(name, values_read_max);
  CHECK(f.order_after(2) == "ab");
  f.backend.put("k", "new");
  CHECK(f.finish(poll)->response.value_or(Response{}).body == "new");
}

}  // namespace http_test::scheduler_cases
