// A state with every kind of type, for the golden samples and the fuzzer. Never change it: the
// samples contain its schema.
#pragma once

#include <algorithm>

#include <libraft/typed/machine.hpp>

namespace typed_sample {

enum class Colour : std::int8_t { red = -1, green = 0, blue = 100 };
BOOST_DESCRIBE_ENUM(Colour, red, green, blue)

struct Place {
  std::string zone;
  std::int16_t floor = 0;
  auto operator<=>(const Place&) const = default;
};
BOOST_DESCRIBE_STRUCT(Place, (), (zone, floor))

struct Item {
  bool is_new = false;
  double weight = 0;
  Colour colour = Colour::green;
  std::optional<Place> place{};
  std::vector<std::uint32_t> sizes{};
  std::map<std::string, raft::Index> seen{};
  std::set<std::uint8_t> marks{};
  std::chrono::milliseconds life{};
  std::uint16_t stock = 7;
  bool operator==(const Item&) const = default;
};
BOOST_DESCRIBE_STRUCT(Item, (), (is_new, weight, colour, place, sizes, seen, marks, life, stock))

struct Put {
  using Reply = std::optional<Item>;
  std::string name;
  std::int64_t rank = 0;
  Item item{};
};
BOOST_DESCRIBE_STRUCT(Put, (), (name, rank, item))

struct Clear {
  static constexpr std::uint32_t since_version = 2;
};
BOOST_DESCRIBE_STRUCT(Clear, (), ())

struct Shop {
  using Key = std::tuple<std::string, std::int64_t>;
  static constexpr std::uint32_t version = 2;
  using Commands = raft::List<Put, Clear>;

  raft::Table<Key, Item> items;
  raft::Timers<Key> ends;
  raft::Table<Place> places;
  using Changes = raft::List<raft::Added<2, &Item::stock, Colour::blue, &Shop::places>>;

  std::optional<Item> apply(const Put& put) {
    std::optional<Item> former = items.find({put.name, put.rank});
    items.put({put.name, put.rank}, put.item);
    if (put.item.place) places.put(*put.item.place);
    const std::chrono::milliseconds day = std::chrono::hours(24);
    ends.schedule({put.name, put.rank}, std::clamp(put.item.life, -day, day));
    return former;
  }
  void apply(const Clear&) {
    for (const Place& place : places.scan()) places.erase(place);
  }
  void on_timer(const Key& key) { items.erase(key); }
};
BOOST_DESCRIBE_STRUCT(Shop, (), (items, ends, places))

}  // namespace typed_sample
