// What the tests of the store share: folders that vanish, random bytes, and a model of the store
// that is too simple to be wrong.
#pragma once

#include <catch2/catch.hpp>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

#include <libraft/state_machine.hpp>
#include "kvserver/store/command.hpp"
#include "kvserver/store/store.hpp"
#include "tests/libraft/storage/random.hpp"
#include "tests/libraft/storage/temporary_folder.hpp"
#include "tests/support/wait_until.hpp"

namespace kv::test {

namespace fs = std::filesystem;

using raft::Random;
using raft::TemporaryFolder;

template <class T>
bool fails_with(raft::Errc code, const Result<T>& result) {
  return !result && result.code() == code;
}

inline Command put_command(BytesView key, BytesView value, Condition condition = Always{}) {
  return {{Kind::put, key, value, condition}};
}
inline Command erase_command(BytesView key, Condition condition = Always{}) {
  return {{Kind::erase, key, {}, condition}};
}

/// What the store must hold.
using Model = std::map<Bytes, Item>;

/// The rules of version 1 as plainly as they can be said: everything is looked through each time.
class Twin {
 public:
  static constexpr std::uint32_t version = 1;

  Model items;
  State state;

  Replies apply(const Command& command, Index index, std::uint64_t time = 0) {
    state.applied = index;
    state.time = time;
    measure();
    const std::uint64_t before = state.bytes;
    Replies replies = execute(command);
    measure();
    const bool has_grown = state.bytes / growth_step > before / growth_step;
    if (!command.empty() && !has_grown && state.full == 0) return replies;
    owed_ = has_grown ? state.bytes - before + growth_step / 2 : 0;
    removals_ = command.empty() ? removed_at_once : 0;
    if (time >= state.next_deadline) {
      while (remove_first(0, time, state.expired) == Removal::done) continue;
      state.next_deadline = ~std::uint64_t{0};
      for (const auto& [key, item] : items) expect(item.expires);
    }
    make_room();
    return replies;
  }

  /// What reads show.
  Model visible() const {
    Model seen = items;
    std::erase_if(seen, [&](const auto& entry) { return state.is_over(entry.second.expires); });
    return seen;
  }

  /// Counts what there is.
  void measure() {
    state.keys = items.size();
    state.bytes = state.expiring = 0;
    for (const auto& [key, item] : items) {
      const bool expires = item.expires != LogTime{};
      state.bytes += (expires ? 2 : 1) * (128 + key.size()) + item.value.size();
      state.expiring += expires;
    }
  }

  static std::uint64_t at(LogTime time) {
    return static_cast<std::uint64_t>(time.since_founding.count());
  }

 private:
  // The store remembers a time before which nothing is due, not always the latest such time.
  void expect(LogTime deadline) {
    if (deadline != LogTime{}) state.next_deadline = std::min(state.next_deadline, at(deadline));
  }
  LogTime until(raft::Duration ttl) const {
    if (ttl.count() == 0) return {};
    return {raft::Duration(static_cast<std::int64_t>(state.time)) + ttl};
  }
  raft::Duration left(const Item& item) const {
    if (item.expires == LogTime{}) return {};
    return item.expires.since_founding - raft::Duration(static_cast<std::int64_t>(state.time));
  }

  static bool holds(const Condition& condition, const Item* item) {
    if (std::holds_alternative<Exists>(condition)) return item != nullptr;
    if (const auto* unchanged = std::get_if<Unchanged>(&condition)) {
      if (unchanged->since.value == 0) return item == nullptr;
      return item != nullptr && item->change_index == unchanged->since;
    }
    return true;
  }

  const Item* find(BytesView key) const {
    const auto found = items.find(Bytes(key));
    return found == items.end() ? nullptr : &found->second;
  }

  Replies execute(const Command& command) {
    Replies replies;
    for (const Operation& operation : command) {
      const Item* item = find(operation.key);
      if (item != nullptr && state.is_over(item->expires)) {
        items.erase(Bytes(operation.key));
        ++state.expired;
        item = nullptr;
      }
      const Index last = item == nullptr ? Index{} : item->change_index;
      if (!holds(operation.condition, item)) {
        replies.push_back({Outcome::precondition_failed, last});
        return replies;
      }
      if (operation.kind == Kind::increment && item != nullptr && !parse_integer(item->value)) {
        replies.push_back({Outcome::not_a_number, last});
        return replies;
      }
      replies.push_back({Outcome::not_found});  // Until it is its turn.
    }
    for (std::size_t i = 0; i < command.size(); ++i) replies[i] = carry_out(command[i]);
    return replies;
  }

  Reply carry_out(const Operation& operation) {
    const Item* item = find(operation.key);
    const Bytes key(operation.key);
    switch (operation.kind) {
      case Kind::put:
        return write(key, Bytes(operation.value), until(operation.ttl));
      case Kind::increment: {
        const std::int64_t old = item == nullptr ? 0 : *parse_integer(item->value);
        const LogTime expires = item == nullptr ? until(operation.ttl) : item->expires;
        write(key, std::to_string(old + *parse_integer(operation.value)), expires);
        return {Outcome::found, state.applied, items[key].value, left(items[key])};
      }
      case Kind::erase_prefix: {
        std::size_t removed = 0;
        std::size_t erased = 0;
        auto next = items.lower_bound(key);
        const auto is_left = [&] { return next != items.end() && next->first.starts_with(key); };
        for (; is_left() && removed < erased_at_once; ++removed) {
          const bool is_over = state.is_over(next->second.expires);
          state.expired += is_over;
          erased += !is_over;
          next = items.erase(next);
        }
        return {Outcome::found, is_left() ? state.applied : Index{}, std::to_string(erased)};
      }
      case Kind::set_limit:
        state.limit = static_cast<std::uint64_t>(*parse_integer(operation.value));
        return {Outcome::replaced, state.applied};
      default:
        break;
    }
    if (item == nullptr) return {Outcome::not_found};
    if (operation.kind == Kind::erase) {
      items.erase(key);
      return {Outcome::deleted, state.applied};
    }
    if (operation.kind == Kind::touch) expect(items[key].expires = until(operation.ttl));
    return {Outcome::found, item->change_index, item->value, left(*item)};
  }

  Reply write(const Bytes& key, const Bytes& value, LogTime expires) {
    const bool is_new = !items.contains(key);
    Item& item = items[key];
    const Index created = is_new ? state.applied : item.create_index;
    item = {value, created, state.applied, item.version + 1, expires};
    expect(expires);
    return {is_new ? Outcome::created : Outcome::replaced, state.applied};
  }

  enum class Removal { done, none_left, not_yet };

  // The key with the first deadline that is not below `from` and not above `to`.
  Removal remove_first(std::uint64_t from, std::uint64_t to, std::uint64_t& count) {
    auto first = items.end();
    for (auto next = items.begin(); next != items.end(); ++next) {
      const LogTime expires = next->second.expires;
      if (expires == LogTime{} || at(expires) < from || at(expires) > to) continue;
      if (first == items.end() || expires < first->second.expires) first = next;
    }
    if (first == items.end()) return Removal::none_left;
    if (owed_ == 0 && removals_ == 0) return Removal::not_yet;
    if (owed_ == 0) {
      --removals_;
    } else {
      owed_ -= std::min(owed_, 2 * (128 + first->first.size()));
    }
    items.erase(first);
    ++count;
    return Removal::done;
  }

  void make_room() {
    const std::uint64_t from = state.time + at({short_ttl}) + 1;
    Removal last = Removal::done;
    for (measure(); last == Removal::done; measure()) {
      state.full = 0;
      if (state.limit == 0 || state.bytes <= state.limit) return;
      if (state.next_deadline <= state.time) return;
      last = remove_first(from, ~std::uint64_t{0}, state.evicted);
    }
    state.full = last == Removal::none_left;
  }

  std::uint64_t owed_ = 0;
  std::uint64_t removals_ = 0;
};

/// For stores without times to live and without a limit.
inline Reply apply_to(Model& model, const Command& command, Index index) {
  Twin twin;
  twin.items.swap(model);
  const Reply reply = twin.apply(command, index).back();
  twin.items.swap(model);
  return reply;
}

inline void append_number(std::uint64_t value, int bytes, Bytes& out) {
  for (int i = 0; i < bytes; ++i) out += static_cast<char>(value >> (8 * i));
}

inline void append_record(BytesView key, BytesView value, Bytes& out) {
  append_number(key.size(), 2, out);
  append_number(value.size(), 4, out);
  out.append(key).append(value);
}

/// The bytes of a snapshot, written down a second time so that the format cannot change unseen.
inline Bytes stream_of(const Model& model, const State& state) {
  Bytes out = "raftmap\x01";
  std::map<Bytes, Bytes> deadlines;
  for (const auto& [key, item] : model) {
    Bytes value;
    append_number(item.create_index.value, 8, value);
    append_number(item.change_index.value, 8, value);
    append_number(item.version, 8, value);
    append_number(Twin::at(item.expires), 8, value);
    append_record("d" + key, value + item.value, out);
    if (item.expires == LogTime{}) continue;
    Bytes deadline = "e";
    for (int i = 7; i >= 0; --i) deadline += static_cast<char>(Twin::at(item.expires) >> (8 * i));
    deadlines[deadline + key] = "";
  }
  for (const auto& [key, nothing] : deadlines) append_record(key, nothing, out);
  Bytes numbers(1, '\x01');
  for (const std::uint64_t number :
       {state.applied.value, state.time, state.next_deadline, state.keys, state.bytes,
        state.expiring, state.expired, state.evicted, state.limit, state.full}) {
    append_number(number, 8, numbers);
  }
  append_record("s", numbers, out);
  append_number(0, 2, out);
  append_number(model.size() + deadlines.size() + 1, 8, out);
  return out;
}

/// Of a store whose keys have no time to live.
inline State state_of(const Model& model, Index applied = {}) {
  Twin twin;
  twin.items = model;
  twin.measure();
  twin.state.applied = applied;
  return twin.state;
}
/// The same in the format of `version`.
inline State state_of(const Model& model, Index applied, std::uint32_t version) {
  State state = state_of(model, applied);
  state.version = version;
  if (version >= 5) state.pins.permanent_bytes = state.bytes;
  return state;
}
inline Bytes snapshot_of(const Model& model, Index applied) {
  return stream_of(model, state_of(model, applied));
}

inline Bytes read_all(raft::SnapshotReader& reader, std::size_t portion = 100'000) {
  Bytes all;
  for (;;) {
    const auto bytes = reader.read(portion);
    REQUIRE(bytes);
    REQUIRE(bytes->size() <= portion);
    if (bytes->empty()) return all;
    all += *bytes;
  }
}

/// A snapshot that comes from bytes, in small portions.
class BytesReader final : public raft::SnapshotReader {
 public:
  explicit BytesReader(Bytes bytes, std::size_t portion = 1000)
      : bytes_(std::move(bytes)), portion_(portion) {}
  Result<Bytes> read(std::size_t max) override {
    Bytes out = bytes_.substr(at_, std::min(max, portion_));
    at_ += out.size();
    return out;
  }

 private:
  Bytes bytes_;
  std::size_t portion_;
  std::size_t at_ = 0;
};

inline Model contents_of(const Store& store) {
  Model model;
  REQUIRE(store.scan({}, [&](BytesView key, const ItemView& item) {
    model.emplace(key, copy(item));
    return true;
  }));
  return model;
}

/// Drives a store as libraft does: entries in order, and for a durable one commits with records.
class Driver {
 public:
  explicit Driver(std::unique_ptr<Store> store)
      : store_(std::move(store)),
        durable_(dynamic_cast<raft::DurableStateMachine*>(&store_->machine())) {}

  std::uint32_t version = machine_version;  ///< In force at the next entries.

  Store& store() { return *store_; }
  raft::DurableStateMachine& durable() {
    REQUIRE(durable_ != nullptr);
    return *durable_;
  }

  Bytes apply_bytes(BytesView command, Index index, raft::Duration time = {}) {
    return store_->machine().apply({index, {1}, {time}, command, {version, version}});
  }
  Replies apply_all(const Command& command, Index index, raft::Duration time = {}) {
    const auto replies = decode_replies(apply_bytes(encode(command), index, time));
    REQUIRE(replies);
    return *replies;
  }
  Reply apply(const Command& command, Index index, raft::Duration time = {}) {
    const Replies replies = apply_all(command, index, time);
    REQUIRE(replies.size() == 1);
    return replies.front();
  }

  /// Nothing to do for a volatile machine.
  void commit(Index applied) {
    if (durable_ == nullptr) return;
    const std::vector<raft::MetaRecord> meta{{"applied", std::to_string(applied.value)}};
    REQUIRE(durable_->commit(applied, meta));
  }

  Result<void> restore(raft::SnapshotReader& snapshot, Index applied = {},
                       std::span<const raft::MetaRecord> meta = {}) {
    return durable_ == nullptr ? store_->machine().restore(snapshot)
                               : durable_->restore(snapshot, applied, meta);
  }

 private:
  std::unique_ptr<Store> store_;
  raft::DurableStateMachine* durable_;
};

inline std::unique_ptr<Store> open_store(
    const std::string& folder, const raft::DiskMapOptions& options = Store::disk_options()) {
  auto store = Store::on_disk(folder, options);
  if (!store) FAIL(store.error().detail);
  return *std::move(store);
}

/// The flush runs on a thread of RocksDB; there is nothing but its end to wait for.
inline void await_durable(raft::DurableStateMachine& machine, Index index) {
  machine.request_durable(index);
  test_support::wait_until([&] { return machine.durable_index() >= index; });
}

}  // namespace kv::test
