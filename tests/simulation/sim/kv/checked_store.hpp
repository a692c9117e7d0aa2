// kvserver's store as one simulated process has it, with the invariants that README.md lists.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "tests/kvserver/store/data_bound.hpp"
#include "tests/kvserver/store/segment_records.hpp"
#include "tests/simulation/sim/kv/checked_fills.hpp"
#include "tests/simulation/sim/kv/clients.hpp"

namespace kv::simulated {

/// Changes what a store is told of an entry, to plant a bug without a hook in the product.
using Tamper = std::function<void(Store& store, raft::AppliedEntry& entry, Bytes& command)>;

class CheckedStore {
 public:
  /// So little that the watcher sometimes falls behind.
  static constexpr std::size_t history_bytes = 6000;

  CheckedStore(std::unique_ptr<Store> store, Tamper tamper)
      : store_(std::move(store)),
        twin_(store_->machine().may_block() ? Store::in_memory(history_bytes) : nullptr),
        tamper_(std::move(tamper)) {
    if (store_->applied() != Index{}) restored();
  }

  Store& store() const { return *store_; }
  /// How many commands this store has refused for lack of room.
  std::uint64_t refusals() const { return refusals_; }
  /// How many later attempts of refused commands it has not refused.
  std::uint64_t successful_retries() const { return successful_retries_; }
  /// How often it has held a pinned key after an entry.
  std::uint64_t pins_seen() const { return pins_seen_; }
  /// How often keys have gone at an entry that is no command.
  std::uint64_t wakings() const { return wakings_; }
  /// How often it has held a key whose segment had joined another.
  std::uint64_t joins_seen() const { return joins_seen_; }
  const CheckedFills& fills() const { return fills_; }
  /// The first violation.
  const std::optional<std::string>& violation() const { return violation_; }

  Bytes apply(const raft::AppliedEntry& entry) {
    const Items before = items_of(judged());
    const State state_before = judged().state();
    Bytes bytes = with_claim(entry.command, entry.index);
    bytes = with_registers(with_deadlines(bytes, judged()), judged());
    const Bytes asked = bytes;
    raft::AppliedEntry told = entry;
    if (tamper_) tamper_(*store_, told, bytes);
    told.command = bytes;
    Bytes reply = store_->machine().apply(told);
    if (twin_ && twin_->machine().apply(told) != reply) fail("the two stores reply differently");
    const auto decoded = decode_command(bytes);
    const Command command = decoded ? *decoded : Command();
    const auto meant = decode_command(asked);
    check_keys(before, meant ? *meant : Command(), entry.time);
    if (meant && entry.version.machine >= 5) check_pins(before, state_before, *meant, reply);
    check_replies(before, told, command, reply);
    if (auto wrong = fills_.check(meant ? *meant : Command(), reply, entry.index)) fail(*wrong);
    if (entry.version.machine >= 3) {
      if (auto wrong = test::check_bound(judged(), command, state_before.bytes)) fail(*wrong);
    }
    check_refusal(state_before, entry, command, reply);
    if (!twin_ && entry.index.value % 3 == 0) watch();
    return reply;
  }

  void on_time(const raft::AppliedEntry& entry) {
    const Items before = items_of(judged());
    const State state_before = judged().state();
    raft::AppliedEntry told = entry;
    Bytes tick = encode(Command{});
    if (tamper_) tamper_(*store_, told, tick);
    store_->machine().on_time(told);
    if (twin_) twin_->machine().on_time(told);
    check_keys(before, {}, entry.time);
    check_pins(before, state_before, {}, {});
    wakings_ += before.size() != items_of(judged()).size() ? 1U : 0U;
  }

  /// A store on disk has committed.
  void committed() {
    const auto ours = raft::read_all(*store_->machine().capture_for_digest());
    const Bytes twins = raft::read_all(*twin_->machine().capture_for_digest()).value();
    if (ours && *ours != twins) fail("the two stores hold different records");
    watch();
  }

  /// A store in memory is in the middle of a restore.
  void loading() {
    const auto read = store_->get(register_key(0));
    if (read || read.code() != raft::Errc::busy) fail("a store that loads a snapshot is not busy");
  }

  /// The store has been opened or restored.
  void restored() {
    if (store_->changes().oldest() != store_->applied().next()) {
      fail("the history goes on across a restore");
    }
    if (twin_) {
      if (!twin_->machine().restore(*store_->machine().capture())) fail("a capture is damaged");
      twin_->machine().on_restored(store_->applied());
    }
    fills_ = CheckedFills();
    watch_anew();
  }

 private:
  static constexpr raft::Duration wake_delay_max = std::chrono::milliseconds(100);

  using Items = std::map<Bytes, Item, std::less<>>;

  static Items items_of(const Store& store) {
    Items items;
    const auto visit = [&](BytesView key, const ItemView& item) {
      return items.emplace(key, copy(item)).second;
    };
    store.scan({}, visit).value();
    return items;
  }

  // A store on disk shows its entries only after a commit, so its twin is judged after each one.
  Store& judged() const { return twin_ ? *twin_ : *store_; }

  void fail(const std::string& what) {
    if (!violation_) violation_ = what + " at " + raft::to_string(judged().applied());
  }

  void check_keys(const Items& before, const Command& command, LogTime now) {
    const Items after = items_of(judged());
    const State state = judged().state();
    const auto is_over = [&](const Item& item) {
      return item.expires != LogTime{} && item.expires <= now;
    };
    for (const auto& [key, item] : after) {
      if (is_over(item)) fail(key + " is due and still there");
      if (item.expires == LogTime{}) continue;
      // Without a deadline, libraft would not tell the store the time of a term's first entry.
      const auto asked = judged().machine().next_deadline();
      if (!asked || asked->time.since_founding > item.expires.since_founding + wake_delay_max) {
        fail("the store does not ask to be woken for " + key);
      }
    }
    for (const auto& entry : before) {
      const auto names_it = [&](const Operation& operation) {
        return operation.kind == Kind::erase_prefix ? entry.first.starts_with(operation.key)
                                                    : entry.first == operation.key;
      };
      const auto& [key, item] = entry;
      const bool is_evictable = test::may_be_evicted(state, item);
      const bool may_go = is_over(item) || is_evictable || std::ranges::any_of(command, names_it);
      if (!may_go && !after.contains(key)) fail(key + " is protected and gone");
    }
  }

  // check_keys() trusts the pins that the store shows, so this compares them with the commands.
  void check_pins(const Items& before, const State& former, const Command& command,
                  BytesView reply) {
    const State state = judged().state();
    if (auto wrong = test::check_sums(judged())) fail(*wrong);
    if (state.version >= 6) {
      const test::SegmentRecords segments(judged());
      if (segments.wrong) fail(*segments.wrong);
      joins_seen_ += segments.joined;
    }
    const auto replies = decode_replies(reply);
    const bool has_run = replies && (replies->empty() || !has_failed(replies->back().outcome));
    for (const auto& [key, item] : items_of(judged())) {
      const auto found = before.find(key);
      const Item* old =
          found == before.end() || state.is_over(found->second.expires) ? nullptr : &found->second;
      const bool was_in_last_minute =
          former.version < 5 && old != nullptr &&
          nanoseconds(old->expires) <= state.time + nanoseconds({short_ttl});
      if (was_in_last_minute && test::may_be_evicted(state, *old)) fail("the rise exposes " + key);
      const auto write = std::ranges::find(command, key, &Operation::key);
      const bool is_written =
          has_run && write != command.end() && traits_of(write->kind).changes_size;
      std::optional<bool> is_pinned = old != nullptr && old->is_pinned;
      if (is_written) is_pinned = must_pin(*write, old, state);
      if (is_written && is_small_lock(*write, state))
        is_pinned = has_room_for_pins(former, command);
      if (is_pinned && item.is_pinned != *is_pinned) {
        fail(key + (*is_pinned ? " lacks its pin" : " has a pin"));
      }
      if (is_written && write->keeps_ttl && (old == nullptr || old->expires != item.expires)) {
        fail(key + " has not kept its deadline");
      }
      pins_seen_ += item.is_pinned ? 1 : 0;
    }
  }

  static bool is_small_lock(const Operation& write, const State& state) {
    return state.version >= 6 && write.condition == Condition(Unchanged{}) &&
           write.value.size() <= 256 && write.ttl > short_ttl &&
           write.ttl <= std::chrono::hours(1) &&
           (write.pin == Pin::by_default || write.pin == Pin::if_short);
  }

  // Absent: the command's other keys, or the expiry of this one, may change the answer.
  static std::optional<bool> has_room_for_pins(const State& former, const Command& command) {
    const bool is_certain =
        former.limit == 0 ||
        (command.size() == 1 &&
         4 * former.pins.bytes + former.pins.permanent_bytes + 4 <= former.limit);
    return is_certain ? std::optional(true) : std::nullopt;
  }

  // The table of the manual.
  static bool must_pin(const Operation& write, const Item* old, const State& state) {
    const bool was_pinned = old != nullptr && old->is_pinned;
    if (write.pin == Pin::yes) return true;
    if (state.version >= 6 && write.kind == Kind::touch && write.pin == Pin::no) return false;
    if (std::holds_alternative<Claimed>(write.condition)) return false;
    if (was_pinned && old->is_lock && (write.kind != Kind::put || write.keeps_ttl)) {
      const bool is_too_long = write.kind == Kind::touch && !write.keeps_ttl &&
                               (write.ttl.count() == 0 || write.ttl > std::chrono::hours(1));
      return write.value.size() <= 256 && !is_too_long;
    }
    if (write.keeps_ttl) return was_pinned;
    const bool may_pin = write.pin != Pin::no && is_short_ttl(write.ttl);
    const bool is_lock =
        may_pin && (write.pin == Pin::if_short || write.condition != Condition(Always{}));
    if (write.kind == Kind::put) return is_lock;
    if (write.kind == Kind::increment) return old != nullptr ? was_pinned : may_pin;
    const bool is_of_version_4 =
        old != nullptr && old->expires != LogTime{} && !test::may_be_evicted(state, *old);
    return was_pinned || is_lock || (is_of_version_4 && write.pin != Pin::no);
  }

  void check_replies(const Items& before, const raft::AppliedEntry& entry, const Command& command,
                     BytesView bytes) {
    const auto replies = decode_replies(bytes);
    const auto kept = decode_replies(store_->machine().reply_to_remember(entry, bytes));
    if (!replies || !kept || kept->size() != replies->size()) return fail("a reply is malformed");
    for (std::size_t at = 0; at < std::min(command.size(), replies->size()); ++at) {
      const Reply& reply = (*replies)[at];
      const auto old = before.find(command[at].key);
      if (old != before.end() && old->second.expires != LogTime{} &&
          old->second.expires <= entry.time && has_seen(command[at], reply, old->second)) {
        fail("a command sees the overdue key " + old->first);
      }
      if ((*kept)[at].outcome != reply.outcome) fail("a session remembers another outcome");
      const bool reads = command[at].kind == Kind::get || command[at].kind == Kind::touch;
      if (!reads || reply.outcome != Outcome::found) continue;
      const auto item = before.find(command[at].key);
      if (item == before.end() || item->second.value != reply.value) fail("a wrong value is read");
      const bool must_forget = entry.version.machine >= 2;
      if (must_forget && !(*kept)[at].value.empty()) fail("a session remembers a value");
    }
  }

  // Whether the reply shows that the operation has found this item.
  static bool has_seen(const Operation& operation, const Reply& reply, const Item& item) {
    if (!traits_of(operation.kind).needs_key || operation.kind == Kind::claim_fill) return false;
    const bool has_counted_on = operation.kind == Kind::increment &&
                                reply.outcome == Outcome::found && reply.value != operation.value;
    return has_counted_on || reply.change_index == item.change_index ||
           reply.outcome == Outcome::replaced || reply.outcome == Outcome::deleted;
  }

  void check_refusal(const State& before, const raft::AppliedEntry& entry, const Command& command,
                     BytesView bytes) {
    const auto replies = decode_replies(bytes);
    if (!replies) return;  // check_replies() reports it.
    const bool is_refused = replies->size() == 1 && is_refusal(*replies);
    refusals_ += is_refused ? 1 : 0;
    if (!is_refused && begun_in(entry.command) > Index{}) ++successful_retries_;
    if (entry.version.machine < 4) {
      if (is_refused) fail("a command is refused below version 4");
    } else if (auto wrong = test::check_growth(judged(), command, before, *replies)) {
      fail(*wrong);
    }
  }

  // Follows the history as a watcher of all keys does, and compares what it has learnt.
  void watch() {
    for (bool is_at_end = false; !is_at_end;) {
      const auto page = store_->changes().read(next_, {{}, true}, 500);
      if (!page) return watch_anew();
      for (const ChangeHistory::EntryPtr& entry : page->entries) {
        for (const Change& change : entry->changes) learn(change);
      }
      next_ = page->next;
      is_at_end = page->at_end;
    }
    if (watched_.size() != store_->state().keys) fail("a watcher knows of other keys");
    for (const auto& [key, item] : items_of(judged())) {
      const auto known = watched_.find(key);
      if (known == watched_.end() || known->second != item.value) fail("a watcher misses " + key);
    }
  }

  void learn(const Change& change) {
    if (change.event == Event::put) {
      watched_[change.key] = read_item(change.item).value;
    } else if (watched_.erase(change.key) == 0) {
      fail("the history removes the absent key " + change.key);
    }
  }

  // From a capture, since reads do not show the expired keys whose events are still to come.
  void watch_anew() {
    const auto records = raft::make_memory_map();
    records->restore(*judged().machine().capture()).value();
    watched_.clear();
    records->walk({data_prefix}, [&](BytesView record, BytesView item) {
      return watched_.emplace(record.substr(data_prefix.size()), read_item(item).value).second;
    });
    next_ = store_->changes().next();
  }

  const std::unique_ptr<Store> store_;
  const std::unique_ptr<Store> twin_;  // In memory. Null unless the store is on disk.
  const Tamper tamper_;
  std::optional<std::string> violation_;
  std::uint64_t refusals_ = 0;
  std::uint64_t pins_seen_ = 0;
  std::uint64_t joins_seen_ = 0;
  CheckedFills fills_;
  std::uint64_t wakings_ = 0;
  std::uint64_t successful_retries_ = 0;
  // The watcher: the values that it knows, and where it reads on.
  std::map<Bytes, Bytes> watched_;
  Index next_{1};
};

}  // namespace kv::simulated
