// cache_user NODE DEAD: uses all that cache.hpp of release 9ee54bd offers.
#include <iostream>
#include <type_traits>

#include "cache.hpp"

namespace {

namespace http = boost::beast::http;

static_assert(std::is_same_v<Cache::Verb, http::verb>);
static_assert(std::is_same_v<Cache::Request, http::request<http::string_body>>);
static_assert(std::is_same_v<Cache::Response, http::response<http::string_body>>);
static_assert(std::is_same_v<decltype(Cache::nodes), std::vector<Cache::Node>>);

#define EXPECT(condition) expect(condition, __LINE__)

void expect(bool holds, int line) {
  if (!holds) throw std::logic_error("line " + std::to_string(line) + " does not hold");
}

template <class Error>
bool throws(const std::string& text, const std::function<void()>& call) {
  try {
    call();
  } catch (const Error& error) {
    return std::string(error.what()).find(text) != std::string::npos;
  }
  return false;
}

Cache::Node node_at(const std::string& address) {
  const std::size_t colon = address.find(':');
  return {.host = address.substr(0, colon), .port = address.substr(colon + 1)};
}

bool has_ttl(Cache& cache, const std::string& key) {
  return cache.send(Cache::Verb::get, key).count("X-KV-TTL") == 1;
}

void values(Cache& cache) {
  const std::optional<std::string> absent = cache.get("cpp/absent");
  EXPECT(!absent);
  const std::string bytes("\0\xff +?#%&/../", 12);
  cache.set("cpp/" + bytes, bytes);
  EXPECT(cache.get("cpp/" + bytes) == bytes && !has_ttl(cache, "cpp/" + bytes));
  cache.set("cpp/brief", "", "ttl=600");
  EXPECT(cache.get("cpp/brief") == "" && has_ttl(cache, "cpp/brief"));
  cache.set("cpp/brief", "refused without an exception", "cas=0");
  EXPECT(cache.get("cpp/brief") == "");
  cache.erase("cpp/brief");
  cache.erase("cpp/brief");
  EXPECT(cache.get("cpp/brief").value_or("gone") == "gone");
}

void counters(Cache& cache) {
  static_assert(std::is_same_v<decltype(cache.incr("")), long>);
  EXPECT(cache.incr("cpp/n", "by=-7&ttl=600") == -7 && has_ttl(cache, "cpp/n"));
  EXPECT(cache.incr("cpp/n") == -6);
  cache.set("cpp/word", "word");
  EXPECT(throws<std::runtime_error>("precondition_failed", [&] { cache.incr("cpp/word"); }));
}

void filling(Cache& cache) {
  const auto fail = []() -> std::string { throw std::range_error("no value"); };
  EXPECT(cache.fill_once("cpp/page", [] { return "<p>"; }) == "<p>" && !has_ttl(cache, "cpp/page"));
  EXPECT(cache.fill_once("cpp/page", fail) == "<p>");
  EXPECT(throws<std::range_error>("no value", [&] { cache.fill_once("cpp/lock", fail); }));
  EXPECT(!cache.get("fill/cpp/lock"));
  // Clients of different releases share the lock.
  const std::function<std::string()> lock = [&] { return cache.get("fill/cpp/lock").value(); };
  EXPECT(cache.fill_once("cpp/lock", lock, "ttl=600") == "1" && has_ttl(cache, "cpp/lock"));
}

void requests(Cache& cache) {
  const Cache::Response created = cache.send(Cache::Verb::put, "cpp/raw", "cas=0", "1");
  EXPECT(created.result() == http::status::created);
  const Cache::Response read = cache.send(Cache::Verb::get, "cpp/raw", "consistency=stale");
  EXPECT(read.body() == "1" && read["ETag"] == created["ETag"]);
  EXPECT(cache.send(Cache::Verb::put, "cpp/raw", "cas=0").result_int() == 412);
  EXPECT(cache.send(Cache::Verb::delete_, "cpp/absent", "strict=true").result_int() == 404);
  EXPECT(throws<std::runtime_error>("bad_request", [&] { cache.set("cpp/raw", "", "ttl=soon"); }));
}

void constructions(const Cache::Node& node, const Cache::Node& dead) {
  const auto& [host, port] = node;
  Cache braces{{{host, port}}};
  Cache two{{dead, node}};
  Cache named{.nodes = {node}};
  Cache listed{std::vector<Cache::Node>{node}};
  Cache assigned = {{Cache::Node{host, port}}};
  Cache pushed;
  pushed.nodes.push_back({host, port});
  long sum = 0;
  for (Cache* cache : {&braces, &two, &named, &listed, &assigned, &pushed}) {
    EXPECT(cache->incr("cpp/made") == ++sum);
    EXPECT(cache->nodes.front().host == host && cache->nodes.front().port == port);
  }
  // A copy is a client of its own, also on another thread.
  Cache copy = braces;
  pushed = braces;
  std::thread other([&] { copy.incr("cpp/made"); });
  braces.incr("cpp/made");
  other.join();
  EXPECT(pushed.incr("cpp/made") == sum + 3);
  Cache moved = std::move(copy);
  EXPECT(moved.incr("cpp/made") == sum + 4);
}

}  // namespace

int main(int count, char** words) {
  if (count < 3) return 2;
  Cache cache;
  cache.nodes = {node_at(words[1])};
  for (const auto part : {values, counters, filling, requests}) part(cache);
  constructions(node_at(words[1]), node_at(words[2]));
  std::cout << "done\n";
}
