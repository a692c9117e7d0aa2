// As client.py.
#include <filesystem>
#include <iostream>

#include "../../../../kvserver/clients/lock.hpp"
#include "clients.hpp"  // The example, which the build takes from docs/server/clients.md.

namespace {

void expect(bool holds, const std::string& what) {
  if (!holds) throw std::runtime_error(what);
}

void work(const std::string& name, Cache cache) {
  show(cache);
  report(cache);
  const auto make = [] { return "made"; };
  expect(cache.fill_once("brief/" + name, make, "ttl=0.000001") == "made", "kept what it made");
  const std::string text = "text/" + name;
  for (long count = 1; !std::filesystem::exists("enough"); ++count) {
    const std::string number = std::to_string(count);
    expect(cache.incr("count/" + name) == count, "counted to " + number);
    cache.set(text, number + " &ä/", "ttl=60");
    expect(cache.get(text) == number + " &ä/", "read what was written");
    const std::string page = cache.fill_once(
        "page/cpp/" + number, [&] { return std::to_string(cache.incr("made/cpp")); });
    expect(std::stol(page) > 0, "made a page");
  }
  cache.erase(text);
  expect(!cache.get(text), "deleted a key");
}

}  // namespace

int main(int argc, char** argv) try {
  Cache cache;
  for (int i = 2; i < argc; ++i) {
    const std::string node = argv[i];
    const auto colon = node.find(':');
    cache.nodes.push_back({node.substr(0, colon), node.substr(colon + 1)});
  }
  work(argv[1], std::move(cache));
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
