// What a typed state machine is made of: docs/library/work-queue.md builds one.
//
// Its *state* is a struct that BOOST_DESCRIBE_STRUCT describes. It has:
// - `static constexpr std::uint32_t version`, which begins at 1;
// - `using Commands = raft::List<...>`, and a function apply() for each command;
// - data members of the types Table and Timers, and no others;
// - a function on_timer() for the key of each Timers;
// - optionally `using Changes = raft::List<...>`, of Added and Renamed.
//
// apply() and on_timer() may take the AppliedEntry as a second argument. They must be
// deterministic, and an exception stops the replica.
//
// A *command* is a described struct, which is stored under its unqualified name. It may have:
// - `using Reply = ...`, the result of its apply(), which is void otherwise;
// - `static constexpr std::uint32_t since_version`, if version 1 lacks it;
// - `static constexpr bool frees_space = true`, to be accepted while the disk is short;
// - `static constexpr auto stored_as = "OldName"`, after a rename.
//
// Fields, replies, keys and values may have these types: bool, integers, double, std::string,
// described enums and structs, std::optional, vector, set, map, pair and tuple, std::chrono's
// nanoseconds to seconds, LogTime, Index, Term and NodeId. No struct may contain itself.
#pragma once

#include <iterator>

#include <libraft/detail/table.hpp>

namespace raft {

/// Declares the fields, tables and enumerators that a version adds. Until the cluster has that
/// version, a write leaves such a field out, so that it reads as its default, and a write to such a
/// table does nothing. A command that gives such a field another value than its default, or has
/// such an enumerator, is refused with `version_too_old`. To store such an enumerator early is an
/// error.
template <std::uint32_t Version, auto... Members>
struct Added {
  static_assert(Version > 1, "version 1 has everything that no later version adds");
  static constexpr std::uint32_t since(auto member, std::uint32_t otherwise) {
    return (detail::is_same_member(member, Members) || ...) ? Version : otherwise;
  }
  static constexpr std::string_view stored_name(auto, std::string_view name) { return name; }
};

/// Declares the name that a field, table or enumerator had in the release that introduced it. It
/// stays stored under that name, so a rename needs no new version.
template <auto Member, detail::Literal StoredAs>
struct Renamed {
  static constexpr std::uint32_t since(auto, std::uint32_t version) { return version; }
  static constexpr std::string_view stored_name(auto member, std::string_view otherwise) {
    return detail::is_same_member(member, Member) ? StoredAs.text : otherwise;
  }
};

template <class Key, class Value>
struct Row {
  Key key{};
  Value value{};
};

/// The rows of Table::scan() in ascending order, for one loop or one call. It must not outlive its
/// command or query. The loop may write to the table: each step finds the next key that exists
/// then.
template <class Key, class Value>
class [[nodiscard]] Scan {
 public:
  /// A table without values yields its keys.
  using Item = std::conditional_t<std::is_void_v<Value>, Key, Row<Key, Value>>;

  class Iterator {
   public:
    explicit Iterator(Scan& scan) : scan_(&scan), item_(scan.first()) {}
    Item& operator*() { return *item_; }
    void operator++() { item_ = scan_->first(); }
    bool operator==(std::default_sentinel_t) const { return !item_; }

   private:
    Scan* scan_;
    std::optional<Item> item_;
  };

  explicit Scan(detail::Cursor cursor) : cursor_(std::move(cursor)) {}

  /// Leaves out the keys below `key`.
  Scan from(const Key& key) && { return Scan(std::move(cursor_.seek(&key, true))); }
  /// Leaves out the keys up to and including `key`, such as the last one of the previous page.
  Scan after(const Key& key) && { return Scan(std::move(cursor_.seek(&key, false))); }

  Iterator begin() { return Iterator(*this); }
  std::default_sentinel_t end() const { return {}; }

  bool empty() && { return !cursor_.next(nullptr, nullptr); }
  /// Returns the first row, and removes it from this scan.
  std::optional<Item> first() {
    Item item{};
    if constexpr (std::is_void_v<Value>) {
      if (!cursor_.next(&item, nullptr)) return std::nullopt;
    } else {
      if (!cursor_.next(&item.key, &item.value)) return std::nullopt;
    }
    return item;
  }
  /// The same for at most `count` rows.
  std::vector<Item> first(std::size_t count) {
    std::vector<Item> items;
    while (items.size() < count) {
      std::optional<Item> item = first();
      if (!item) break;
      items.push_back(*std::move(item));
    }
    return items;
  }

 private:
  detail::Cursor cursor_;
};

/// An ordered map, or without `Value` an ordered set, such as an index. Keys sort as their values
/// do: tuples and structs by one field after the other. A key may have any length, but it cannot
/// contain a double, and its structs cannot gain fields.
///
/// Reads return copies, so put() a value after changing it. They see the earlier writes of their
/// command. In a query they throw a Failure if the disk fails.
template <class Key, class Value = void>
class Table : public detail::TableBase {
  using Stored = std::conditional_t<std::is_void_v<Value>, std::tuple<>, Value>;

 public:
  bool contains(const Key& key) const { return read(&key, nullptr); }
  std::optional<Stored> find(const Key& key) const {
    Stored value{};
    if (!read(&key, &value)) return std::nullopt;
    return value;
  }
  /// Throws std::out_of_range if the key is absent. In a command, that stops the replica.
  Stored at(const Key& key) const {
    Stored value{};
    if (!read(&key, &value)) throw_absent(&key);
    return value;
  }

  /// All rows, or those whose key is a tuple that begins with these elements.
  template <class... Leading>
  Scan<Key, Value> scan(const Leading&... leading) const {
    if constexpr (sizeof...(leading) == 0) {
      return Scan<Key, Value>({*this, {}});
    } else {
      static_assert(detail::is_tuple<Key>, "only a key that is a tuple has leading elements");
      return scan_at(std::index_sequence_for<Leading...>{}, leading...);
    }
  }

  /// Adds the row, or replaces its value.
  void put(const Key& key, const Stored& value) { write(&key, &value); }
  void put(const Key& key) requires std::is_void_v<Value> { put(key, {}); }
  /// Ignores an absent key.
  void erase(const Key& key) { remove(&key); }

 private:
  template <std::size_t... At, class... Leading>
  Scan<Key, Value> scan_at(std::index_sequence<At...>, const Leading&... leading) const {
    static_assert((std::is_convertible_v<const Leading&, std::tuple_element_t<At, Key>> && ...),
                  "the arguments must have the types of the key's first elements");
    const auto open = [this](const auto&... elements) {
      return Scan<Key, Value>({*this, {&elements...}});
    };
    return open(static_cast<const std::tuple_element_t<At, Key>&>(leading)...);
  }
};

/// A table of at most one timer for each key. Once a timer is due, every replica removes it and
/// calls the state's on_timer(key) at the same log index. Timers run in the order of their times,
/// and never early. A command can come between a timer's time and that call.
///
/// To give two Timers different functions, give them keys of different types.
template <class Key>
class Timers : public Table<Key, LogTime> {
 public:
  /// Sets the key's timer, or moves it. The delay counts from AppliedEntry::time.
  void schedule(const Key& key, Duration delay) { schedule(key, this->time_after(delay)); }
  void schedule(const Key& key, LogTime due) { this->set_timer(&key, due); }
  /// Returns whether the key had a timer.
  bool cancel(const Key& key) { return this->set_timer(&key, std::nullopt); }

 private:
  using Table<Key, LogTime>::put;
  using Table<Key, LogTime>::erase;
};

}  // namespace raft
