// The server's data: counters that expire. It knows nothing of libraft, and reads no clock.
#pragma once

#include <cstdint>
#include <set>
#include <sstream>
#include <string>
#include <unordered_map>

#include "settings.hpp"

struct Store {
  explicit Store(const Settings& settings) { items.reserve(settings.reserved_keys); }

  /// Executes "add KEY AMOUNT MILLISECONDS". The counter expires so long after `now`.
  std::string add(const std::string& request, std::int64_t now) {
    std::istringstream words(request);
    std::string verb, key;
    std::uint32_t amount = 0, lifetime = 0;
    if (!(words >> verb >> key >> amount >> lifetime)) return "error: bad arguments";
    Item& item = items[key];
    by_end.erase({item.end, key});
    item = {(item.end > now ? item.value : 0) + amount, now + lifetime};
    by_end.emplace(item.end, key);
    return std::to_string(item.value);
  }
  std::string get(const std::string& key) const {
    return items.count(key) == 0 ? "none" : std::to_string(items.at(key).value);
  }
  std::string expire(std::int64_t now) {
    while (!by_end.empty() && by_end.begin()->first <= now) {
      items.erase(by_end.begin()->second);
      by_end.erase(by_end.begin());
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
    by_end.clear();
    std::istringstream in(dumped);
    for (std::string key; in >> key;) in >> items[key].value >> items[key].end;
    for (const auto& item : items) by_end.emplace(item.second.end, item.first);
  }

  struct Item {
    std::uint64_t value;
    std::int64_t end;
  };
  std::unordered_map<std::string, Item> items;
  std::set<std::pair<std::int64_t, std::string>> by_end;  ///< So `expire` visits only due keys.
};
