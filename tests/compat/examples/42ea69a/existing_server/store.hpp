// The server's data: counters that expire. It knows nothing of libraft, and reads no clock.
#pragma once

#include <cstdint>
#include <iterator>
#include <sstream>
#include <string>
#include <unordered_map>

struct Store {
  /// Executes "add KEY AMOUNT MILLISECONDS". The counter expires so long after `now`.
  std::string add(const std::string& request, std::int64_t now) {
    std::istringstream words(request);
    std::string verb, key;
    std::uint32_t amount = 0, lifetime = 0;
    if (!(words >> verb >> key >> amount >> lifetime)) return "error: bad arguments";
    Item& item = items[key];
    item = {(item.end > now ? item.value : 0) + amount, now + lifetime};
    return std::to_string(item.value);
  }
  std::string get(const std::string& key) const {
    return items.count(key) == 0 ? "none" : std::to_string(items.at(key).value);
  }
  std::string expire(std::int64_t now) {
    for (auto at = items.begin(); at != items.end();) {
      at = at->second.end <= now ? items.erase(at) : std::next(at);
    }
    return "ok";
  }

  /// Returns a line for each counter, in the order of the hash map.
  std::string dump() const {
    std::ostringstream out;
    for (const auto& item : items) {
      out << item.first << ' ' << item.second.value << ' ' << item.second.end << '\n';
    }
    return out.str();
  }
  void load(const std::string& dumped) {
    items.clear();
    std::istringstream in(dumped);
    for (std::string key; in >> key;) in >> items[key].value >> items[key].end;
  }

  struct Item {
    std::uint64_t value;
    std::int64_t end;
  };
  std::unordered_map<std::string, Item> items;
};
