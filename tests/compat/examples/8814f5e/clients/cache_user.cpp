// Uses all that cache.hpp of release 8814f5e added.
#include <cache.hpp>
#include <iostream>
#include <type_traits>

namespace {

using namespace std::chrono_literals;

static_assert(std::is_same_v<Cache::Index, std::uint64_t>);
static_assert(std::is_same_v<Cache::Duration, std::chrono::milliseconds>);
static_assert(std::is_base_of_v<std::runtime_error, Cache::Error>);
static_assert(Cache::Applied::unknown != Cache::Applied::yes);

#define EXPECT(condition) expect(condition, __LINE__)

void expect(bool holds, int line) {
  if (!holds) throw std::logic_error("line " + std::to_string(line) + " does not hold");
}

template <class Error = Cache::Error>
Error thrown(const std::function<void()>& call) {
  try {
    call();
  } catch (const Error& error) {
    return error;
  }
  throw std::logic_error("a call has not failed");
}

bool has_ttl(Cache& cache, const std::string& key) {
  return cache.send(Cache::Verb::get, key).count("X-KV-TTL") == 1;
}

void values(Cache& cache) {
  EXPECT(!cache.entry("cpp/a") && !cache.touch("cpp/a", 1min));
  const std::optional<Cache::Index> index = cache.cas("cpp/a", "1", 0);
  const Cache::Entry entry = cache.entry("cpp/a", "consistency=stale").value();
  EXPECT(entry.key == "cpp/a" && entry.value == "1" && entry.index == index);
  EXPECT(!cache.cas("cpp/a", "2", 0));
  EXPECT(cache.cas("cpp/a", "2", entry.index, "ttl=600") > index && has_ttl(cache, "cpp/a"));
  EXPECT(cache.touch("cpp/a", 0s) && !has_ttl(cache, "cpp/a"));
}

void batches_lists_and_watches(Cache& cache) {
  using Operation = Cache::Operation;
  const Cache::Index before = cache.for_each("cpp/l/", [](const Cache::Entry&) { EXPECT(false); });
  const std::vector<Cache::Result> results =
      cache.batch({{.kind = Operation::put, .key = "cpp/l/a", .value = "a", .ttl = 1h, .cas = 0},
                   {.kind = Operation::incr, .key = "cpp/l/n", .by = 2},
                   {Operation::get, "cpp/absent"},
                   {.kind = Operation::touch, .key = "cpp/a", .ttl = 1h},
                   {Operation::Kind::erase, "cpp/gone"}});
  EXPECT(results.size() == 5 && results[0].outcome == "created" && results[1].value == "2");
  EXPECT(results[2].outcome == "not_found" && !results[2].value && has_ttl(cache, "cpp/a"));
  const std::vector<Cache::Entry> listed = cache.list("cpp/l/");
  EXPECT(listed.size() == 2 && listed[0].value == "a" && listed[0].index == results[0].index);
  EXPECT(cache.list("cpp/l/", "keys=true").at(1).key == "cpp/l/n");
  for (const bool keys_only : {false, true}) {
    Cache::Event seen;
    cache.watch({.prefix = "cpp/l/", .from = before + 1, .keys_only = keys_only},
                [&](const Cache::Event& event) { return seen = event, false; });
    EXPECT(seen.type == "put" && seen.index == results[0].index && seen.key == "cpp/l/a");
    EXPECT(keys_only ? !seen.value : seen.value == "a");
  }
  cache.watch(Cache::Watch{.stop = [] { return true; }}, [](const Cache::Event&) { return true; });
}

void requests(Cache& cache) {
  const Cache::Call put{.method = Cache::Verb::put,
                        .path = "/v1/kv/" + Cache::percent_encode("cpp/a b"),
                        .query = "ttl=600",
                        .body = "raw",
                        .headers = {{"If-None-Match", "*"}},
                        .timeout = 30s};
  EXPECT(cache.request(put).result_int() == 201 && has_ttl(cache, "cpp/a b"));
  const Cache::Error error = thrown([&] { cache.request(put); });
  EXPECT(error.status == 412 && error.code == "precondition_failed" && !error.detail.empty());
  EXPECT(error.applied == Cache::Applied::no);
  std::string body;
  const auto keep = [&](std::string_view part) { return body += part, true; };
  cache.request({.path = put.path, .receive = keep, .stop = [] { return false; }});
  EXPECT(body == "raw");
}

void settings(Cache& cache) {
  EXPECT(Cache::Options{}.patience == 10s && Cache::Options{}.timeout == 2s);
  EXPECT(cache.options.patience == 4min && cache.nodes.size() == 1);
  Cache named = Cache::open({.urls = std::string("https://") + std::getenv("KV_URLS"),
                             .ca = std::getenv("KV_CA"),
                             .cert = "client.pem",
                             .key = "client.key",
                             .token = std::getenv("KV_TOKEN")});
  std::thread other([&] { named.incr("cpp/made"); });
  named.incr("cpp/made");
  other.join();
  EXPECT(Cache{}.incr("cpp/made") == 3);
  thrown<std::invalid_argument>([] { Cache::open({.ca = "absent.pem"}); });
  Cache dead = Cache::open({.urls = "127.0.0.1:1", .patience = 0s});
  const Cache::Error unsent = thrown([&] { dead.set("cpp/a", ""); });
  EXPECT(unsent.status == 0 && unsent.applied == Cache::Applied::no);

  unsetenv("KV_TOKEN");
  Cache shop = Cache::open({.token_file = "shop-token"});
  EXPECT(thrown([&] { shop.set("cpp/a", ""); }).status == 403);
  // Clients of different releases share the lock.
  const auto lock = [&] { return cache.get("shop/cpp.fill-lock").value(); };
  EXPECT(shop.fill_once("shop/cpp", lock) == "1");
}

}  // namespace

int main() {
  Cache cache = Cache::open({.patience = 4min, .timeout = 30s});
  for (const auto part : {values, batches_lists_and_watches, requests, settings}) part(cache);
  std::cout << "done\n";
}
