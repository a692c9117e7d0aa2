// The turns and the memory of long work, and the requests that do without them.
#include "kvserver/cache/scheduler.hpp"

#include <boost/asio/post.hpp>
#include <catch2/catch.hpp>
#include <chrono>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "http/service_fixture.hpp"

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
    auto reservation = co_await scheduler.reserve(bytes, Scheduler::Clock::time_point::max());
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

}  // namespace

TEST_CASE("other handlers run between two turns, and the queues alternate", "[http][scheduler]") {
  Scheduled f;
  for (const char name : {'a', 'b', 'c'}) f.post(Queue::watchers, name);
  for (const char name : {'1', '2'}) f.post(Queue::requests, name);
  boost::asio::post(f.context, [&] { f.order += '-'; });
  CHECK(f.order_after(6) == "a-1b2c");
}

TEST_CASE("a lane admits in the order of arrival, and holds up no other", "[http][scheduler]") {
  Scheduled f;
  f.ask_for('a', 2 * mebibyte);
  for (const char name : {'b', 'c'}) f.ask_for(name, 4 * mebibyte);
  f.ask_for('d', 2 * mebibyte);  // It would fit.
  f.ask_for('1', mebibyte);
  CHECK(f.order_after(3) == "ab1");
  f.held.erase('a');
  CHECK(f.order_after(4) == "ab1c");
  f.held.erase('b');
  CHECK(f.order_after(5) == "ab1cd");
}

TEST_CASE("beside unread replies only small requests are served", "[http][scheduler]") {
  Scheduled f;
  const std::string large(Job::small_bytes + 1, 'v');
  f.backend.put("large", large);
  f.backend.put("small", "v");
  f.counters.reply_bytes_unsent = f.cache.limits().reply_bytes_max;
  const auto statuses = [&f](const std::string& key, const std::string& value,
                             const char* timeout) {
    const std::string query = std::string("timeout=") + timeout;
    const std::vector<std::tuple<Method, std::string, std::string>> requests{
        {Method::get, "/v1/kv/" + key + "?", ""},
        {Method::get, "/v1/kv/" + key + "?index=1&", ""},
        {Method::get, "/v1/kv?key=none&key=" + key + "&", ""},
        {Method::post, "/v1/kv/" + key + "?op=touch&ttl=0&", ""},
        {Method::post, "/v1/batch?", R"([{"op":"get","key":")" + key + "\"}]"},
        {Method::post, "/v1/batch?", R"([{"op":"put","key":"k","value":")" + value + "\"}]"}};
    std::string all;
    for (const auto& [method, target, body] : requests) {
      all += std::to_string(f.serve(method, target + query, body).status) + " ";
    }
    return all;
  };
  CHECK(statuses("large", large, "1ms") == "503 503 503 503 503 503 ");
  CHECK(f.backend.commands.empty());
  CHECK(statuses("small", "v", "1m") == "200 200 200 200 200 200 ");

  const auto waiting = f.begin({Method::get, "/v1/kv/large?timeout=1m", {}, {}});
  CHECK_FALSE(waiting->response);
  f.counters.reply_bytes_unsent = 0;
  CHECK(f.finish(waiting)->response.value_or(Response{}).body == large);
  CHECK(statuses("large", large, "1m") == "200 200 200 200 200 200 ");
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
