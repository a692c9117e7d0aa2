#include "kvserver/store/machine.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include <libraft/offline.hpp>
#include "kvserver/store/old/rules.hpp"
#include "kvserver/store/old/upgrade.hpp"

namespace kv {
namespace {

// While other entries tell the time this often, libraft need not log one for a deadline.
constexpr raft::Duration wake_interval = std::chrono::milliseconds(100);

bool changes_keys(const Operation& operation) {
  return traits_of(operation.kind).changes_size || traits_of(operation.kind).erases;
}

bool is_blind_write(const Operation& operation) {
  const bool only_writes = operation.kind == Kind::put || operation.kind == Kind::erase;
  return only_writes && !operation.keeps_ttl && std::holds_alternative<Always>(operation.condition);
}

}  // namespace

Machine::Machine(raft::OrderedMap& map, ChangeHistory& history) : map_(map), history_(history) {
  take_rules();
}

void Machine::take_rules() {
  rules_ = rules_of(state_.version);
  order_.use(ghosts_of(map_, state_));
  room_ = room_of({map_, state_, rules_, keys_, order_, segments_});
}

Result<void> Machine::load(std::optional<Index> applied) {
  Result<State> state = raft::Error{raft::Errc::corrupt, "the state record is missing"};
  const Bytes key(state_key);
  const auto read = map_.get({&key, 1}, [&state](BytesView, BytesView bytes) {
    state = decode_state(bytes);
    return true;
  });
  if (!read) return read;
  if (!state) return state.error();
  state_ = *state;
  segments_.forget();
  claims_.forget();
  take_rules();
  if (applied) note_restored(*applied);
  state_.applied = applied.value_or(state_.applied);
  published_.publish(state_, writes_);
  history_.begin(state_.applied);
  return {};
}

void Machine::note_restored(Index last) {
  // Repeated requests leave a gap too, but a skip ends far up and at a multiple of its minimum.
  const bool is_skip = last.value >= state_.applied.value + raft::skipped_indexes_min &&
                       last.value >> 32 != 0 && last.value % raft::skipped_indexes_min == 0;
  if (!is_skip) return;
  state_.applied = last;
  if (rules_.notes_founding) state_.founded_at = last;
  published_.publish(state_, writes_);
  history_.begin(last);
}

void Machine::expect(std::span<const BytesView> commands) {
  std::size_t count = 0;
  for (const BytesView bytes : commands) {
    const auto command = decode_command(bytes);
    if (!command) continue;
    for (const Operation& operation : *command) {
      if (count == expected_.size()) expected_.emplace_back();
      set_data_key(operation.key, expected_[count++]);
    }
  }
  map_.expect(std::span(expected_).first(count));
}

Bytes Machine::apply(const raft::AppliedEntry& entry) {
  const std::uint32_t version = std::max(state_.version, entry.version.machine);
  const auto command = decode_command(entry.command, version);
  // A newer replica executes it, so any answer here would let the two diverge.
  if (!command && command.code() == raft::Errc::newer_format) {
    throw raft::NewerFormat(command.error().detail);
  }
  const std::uint64_t bytes_before = state_.bytes;
  state_.applied = entry.index;
  state_.time = nanoseconds(entry.time);
  if (version != state_.version) {
    order_.save();
    old::upgrade(map_, state_, version);
    take_rules();
  }
  const Replies replies = command ? execute(*command) : Replies{Reply{}};
  room_->make_room(bytes_before, command ? &*command : nullptr);
  if (command && command->empty()) old::continue_upgrade(map_, state_);
  if (command && std::ranges::any_of(*command, changes_keys)) ++writes_;
  if (ChangedEntry changed = keys_.take_changes(); !changed.changes.empty()) {
    changed.index = entry.index;
    history_.add(std::move(changed));
  }
  return encode(replies);
}

std::optional<raft::Deadline> Machine::next_deadline() const {
  if (state_.expiring == 0) return std::nullopt;
  const LogTime due = later(state_.first_deadline(), {});
  return raft::Deadline(std::max(due, later(state_.time, wake_interval)), pins_version);
}

void Machine::on_time(raft::AppliedEntry entry) {
  const Bytes tick = encode(Command{});
  entry.command = tick;
  apply(entry);
}

// First all conditions and the room, then all changes. A key that is due is gone before its
// condition is looked at: a lock can be taken as soon as it has lapsed.
Replies Machine::execute(const Command& command) {
  Replies replies;
  Found item;
  std::size_t read = 0;
  const bool is_nothing_due = state_.time < state_.first_deadline();
  const bool is_short = room_->is_short();
  const bool may_not_fit = room_->may_not_fit(command);
  const bool checks_room = is_short || may_not_fit;
  Demand demand{.bytes_before = state_.bytes};
  for (const Operation& operation : command) {
    // The second loop looks each key up again. Here it matters only for checks and expiry.
    const bool is_found_later =
        command.size() > 1 && is_nothing_due && !checks_room && is_blind_write(operation);
    item = is_found_later ? std::nullopt : keys_.find(operation.key);
    if (item && state_.is_over(item->expires)) {
      keys_.remove(operation.key, *item, Event::expire);
      item = keys_.find(operation.key);
    }
    replies.push_back(check(operation, item));
    if (traits_of(operation.kind).reads_value && item) read += item->value.size();
    if (read > values_read_max) replies.back() = {Outcome::too_large};
    if (has_failed(replies.back().outcome)) return replies;
    if (checks_room) add_demand(operation, item, demand);
  }
  if ((may_not_fit && room_->is_futile(demand)) ||
      (is_short && !room_->has_room(demand, command))) {
    return {Reply{Outcome::full, state_.applied}};
  }
  for (std::size_t at = 0; at < command.size(); ++at) {
    // The item of a single operation has just been found, unless has_room() has found others.
    if (command.size() > 1 || checks_room) item = keys_.find(command[at].key);
    replies[at] = carry_out(command[at], item);
  }
  return replies;
}

void Machine::add_demand(const Operation& operation, const Found& item, Demand& demand) const {
  demand.growth += growth_of(operation, item, state_);
  if (item && item->is_evictable()) {
    const std::uint64_t cost = State::cost_of(operation.key, *item);
    demand.own_evictable_bytes += cost;
    demand.own_packed_bytes += item->is_packed() ? cost : 0;
  }
  const bool stores = operation.kind == Kind::put || operation.kind == Kind::increment;
  if (stores && with_lifetime(operation, item, state_, rules_).is_evictable()) {
    demand.writes_evictable = true;
  }
}

bool Machine::holds(const Operation& operation, const Found& item) {
  if (const auto* unchanged = std::get_if<Unchanged>(&operation.condition)) {
    // No entry has index 0, so 0 is absence.
    return unchanged->since == (item ? item->change_index : Index{});
  }
  if (const auto* claimed = std::get_if<Claimed>(&operation.condition)) {
    return !item && claims_.has_lasted(operation.key, claimed->since);
  }
  return std::holds_alternative<Always>(operation.condition) || item.has_value();
}

Reply Machine::check(const Operation& operation, const Found& item) {
  const Index last_change = item ? item->change_index : Index{};
  if (!holds(operation, item) || (operation.keeps_ttl && !item)) {
    return {Outcome::precondition_failed, last_change};
  }
  if (operation.kind == Kind::increment && !sum_of(operation, item)) {
    return {Outcome::not_a_number, last_change};
  }
  return {Outcome::not_found};
}

Reply Machine::carry_out(const Operation& operation, const Found& item) {
  switch (operation.kind) {
    case Kind::put:
      write(operation, item, operation.value);
      return {item ? Outcome::replaced : Outcome::created, state_.applied};
    case Kind::increment: {
      const Bytes sum = std::to_string(sum_of(operation, item).value_or(0));
      return found_reply(write(operation, item, sum));
    }
    case Kind::erase:
      return erase(operation.key, item);
    case Kind::touch:
    case Kind::get:
      return touch(operation, item);
    case Kind::erase_prefix:
      return erase_prefix(operation.key);
    case Kind::set_limit:
      state_.limit = static_cast<std::uint64_t>(parse_integer(operation.value).value_or(0));
      break;
    case Kind::mark_read:
      mark_read(operation.value);
      break;
    case Kind::claim_fill:
      return {Outcome::replaced, claims_.add(operation.key)};
    case Kind::cancel_fills:
      claims_.end_under(operation.key);
      break;
  }
  return {Outcome::replaced, state_.applied};
}

ItemView Machine::write(const Operation& operation, const Found& old, BytesView value) {
  ItemView item = with_lifetime(operation, old, state_, rules_);
  item.value = value;
  item.change_index = state_.applied;
  ++item.version;
  keys_.write(operation.key, old, item);
  claims_.end(operation.key);
  return item;
}

Reply Machine::erase(BytesView key, const Found& item) {
  if (item) keys_.remove(key, *item, Event::erase);
  claims_.end(key);
  return item ? Reply{Outcome::deleted, state_.applied} : Reply{Outcome::not_found};
}

// In slices, so that a large prefix does not hold up the node.
Reply Machine::erase_prefix(BytesView prefix) {
  claims_.end_under(prefix);
  Bytes range;
  set_data_key(prefix, range);
  std::vector<Bytes> keys;
  bool is_last = true;
  map_.walk({range}, [&](BytesView key, BytesView) {
    is_last = keys.size() < erased_at_once;
    if (is_last) keys.emplace_back(key.substr(data_prefix.size()));
    return is_last;
  });
  std::size_t erased = 0;
  for (const Bytes& key : keys) {
    const Found item = keys_.find(key);
    if (!item) continue;
    const bool is_over = state_.is_over(item->expires);
    keys_.remove(key, *item, is_over ? Event::expire : Event::erase);
    erased += is_over ? 0 : 1;
  }
  return {Outcome::found, is_last ? Index{} : state_.applied, std::to_string(erased)};
}

// A get is a touch that changes nothing.
Reply Machine::touch(const Operation& operation, const Found& item) {
  if (!item) return {Outcome::not_found};
  const ItemView touched =
      operation.kind == Kind::touch ? with_lifetime(operation, item, state_, rules_) : *item;
  Reply reply = found_reply(touched);
  keys_.touch(operation.key, *item, touched);
  return reply;
}

void Machine::mark_read(BytesView marks) {
  if (!order_.is_kept()) return;
  for (const Mark& mark : decode_marks(marks).value_or(std::vector<Mark>())) keys_.mark_read(mark);
}

Reply Machine::found_reply(const ItemView& item) const {
  Reply reply{Outcome::found, item.change_index, Bytes(item.value)};
  if (item.expires != LogTime{}) {
    reply.ttl = item.expires.since_founding - later(state_.time, {}).since_founding;
  }
  reply.is_pinned = item.is_pinned;
  return reply;
}

void Machine::save(Index applied) {
  segments_.save();
  order_.save();
  state_.applied = applied;
  map_.put(state_key, encode(state_)).value();
}

void Machine::publish() {
  published_.publish(state_, writes_);  // First: the history names no entry beyond applied().
  history_.publish();
}

}  // namespace kv
