// Uses all that cache.hpp of release c03c8b7 added.
#include <cache.hpp>
#include <iostream>

namespace {

using namespace std::chrono_literals;

#define EXPECT(condition) expect(condition, __LINE__)

void expect(bool holds, int line) {
  if (!holds) throw std::logic_error("line " + std::to_string(line) + " does not hold");
}

void values(Cache& cache) {
  using Values = std::vector<std::optional<std::string>>;
  cache.set("cpp/v/a", "a", "ttl=1h");
  cache.set("cpp/v/b", "b");
  EXPECT(cache.get_many({"cpp/v/b", "cpp/absent", "cpp/v/a"}) == (Values{"b", std::nullopt, "a"}));
  const std::optional<Cache::Duration> left = cache.ttl("cpp/v/a");
  EXPECT(left > 0s && left <= 1h);
  EXPECT(cache.ttl("cpp/v/b") == Cache::Duration::max() && !cache.ttl("cpp/absent"));
  EXPECT(cache.remove("cpp/v/a") && !cache.remove("cpp/v/a"));
  const std::size_t erased = cache.erase_prefix("cpp/v/");
  EXPECT(erased == 1 && !cache.get("cpp/v/b"));

  const auto compute_too_late = [&] {
    cache.set("cpp/filled", "newer");
    return "older";
  };
  EXPECT(cache.fill_once("cpp/filled", compute_too_late) == "newer");
}

void watches(Cache& cache) {
  EXPECT(!Cache::Watch{}.patience.has_value());
  std::string key;
  cache.watch({.prefix = "cpp/w/", .from = cache.cas("cpp/w/a", "a", 0), .patience = 4min},
              [&](const Cache::Event& event) {
                key = event.key;
                return false;
              });
  EXPECT(key == "cpp/w/a");
}

}  // namespace

int main() {
  Cache cache = Cache::open({.patience = 4min, .timeout = 30s});
  for (const auto part : {values, watches}) part(cache);
  std::cout << "done\n";
}
