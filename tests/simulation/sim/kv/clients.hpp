// What simulated clients and nodes ask of kvserver's store. A function of the draws alone.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <string>

#include <libraft/sim.hpp>
#include "kvserver/store/store.hpp"

namespace kv::simulated {

using raft::sim::Draw;

/// Each register is replaced as a whole and never expires, so that the simulator can judge what
/// clients read. Everything else happens to the other keys.
inline constexpr std::uint64_t registers = 4;
inline constexpr std::uint64_t other_keys = 12;

/// Values have the size of this one, so that a full store takes them too.
inline constexpr BytesView unset_register = "unset---";

inline Bytes register_value(std::uint64_t number) {
  Bytes value = std::to_string(number);
  value.resize(unset_register.size(), '-');
  return value;
}
inline Bytes register_key(std::uint64_t number) { return "r" + std::to_string(number); }
/// Most are so long that a few fill a segment.
inline Bytes other_key(std::uint64_t number) {
  return "k" + std::to_string(number % other_keys) + Bytes(number % 4 == 0 ? 0 : 125, '-');
}

inline Condition some_condition(const Draw& draw) {
  switch (draw(0, 20)) {
    case 0:
      return Exists{};
    case 1:
      return Unchanged{};  // Absent.
    case 2:
      return Unchanged{Index{draw(1, 200)}};
    default:
      return Always{};
  }
}

/// None, soon, such that the key comes into its last minute during the run, or late.
inline raft::Duration some_ttl(const Draw& draw) {
  switch (draw(0, 8)) {
    case 0:
      return {};
    case 1:
    case 2:
      return std::chrono::milliseconds(draw(1, 3000));
    case 3:
      return short_ttl + std::chrono::milliseconds(draw(1, 3000));
    default:
      return std::chrono::seconds(draw(100, 600));
  }
}

inline Bytes some_batch(const Draw& draw, std::uint64_t number, std::uint32_t version) {
  constexpr std::array kinds{Kind::put,   Kind::put,   Kind::put, Kind::put,
                             Kind::erase, Kind::touch, Kind::get, Kind::increment};
  const std::uint64_t first = draw(0, other_keys);
  const std::uint64_t count = draw(1, 4);
  std::array<Bytes, 3> keys;
  std::array<Bytes, 3> values;
  // The other half has format 1, so that runs with upgrades write keys before the rise.
  const bool has_pins = version >= 5 && draw(0, 2) == 0;
  Command command;
  for (std::uint64_t at = 0; at < count; ++at) {
    const Kind kind = kinds.at(draw(0, kinds.size()));
    keys.at(at) = other_key(first + at);
    if (kind == Kind::increment) values.at(at) = "7";
    if (kind == Kind::put) {
      const std::uint64_t padding = draw(0, std::array{1U, 200U, 200U, 3000U}.at(draw(0, 4)));
      values.at(at) = std::to_string(number) + Bytes(padding, 'v');
    }
    command.push_back({kind, keys.at(at), values.at(at), some_condition(draw), some_ttl(draw)});
    if (!has_pins) continue;
    Operation& added = command.back();
    added.pin = std::array{Pin::by_default, Pin::by_default, Pin::yes, Pin::no}.at(draw(0, 4));
    added.keeps_ttl = added.ttl.count() == 0 && draw(0, 2) == 0;
  }
  if (version >= 4 && draw(0, 2) == 0) return encode(command, number, Index{});
  const bool has_fingerprint = version >= 2 && draw(0, 4) == 0;
  return encode(command, has_fingerprint ? Fingerprint(number) : Fingerprint());
}

/// A fill's put says how many entries ago its client claimed the key: see with_claim().
inline Bytes some_fill(const Draw& draw, std::uint64_t number) {
  const Bytes key = other_key(draw(0, 3));
  const Bytes value = std::to_string(number);
  switch (draw(0, 8)) {
    case 0:
      return encode(Command{{Kind::cancel_fills, key}});
    case 1:
      return encode(Command{{Kind::erase, key}});
    case 2:
    case 3:
    case 4:
      return encode(Command{{Kind::claim_fill, key}});
    default:
      const auto ttl = std::chrono::milliseconds(draw(1, 300));
      return encode(Command{{Kind::put, key, value, Claimed{{draw(1, 40)}}, ttl}});
  }
}

/// Fills segments, and thins out earlier ones.
inline Bytes some_small_keys(const Draw& draw) {
  std::array<Bytes, 8> keys;
  std::uint64_t number = draw(0, 24);
  Command command;
  for (Bytes& key : keys) {
    number += draw(1, 3);
    key = "m" + std::to_string(number % 24) + Bytes(120, '-');
    command.push_back(
        {Kind::put, key, {}, Always{}, some_ttl(draw) + std::chrono::milliseconds(1)});
    command.back().pin = Pin::no;
  }
  return encode(command);
}

/// A command of `version` at most. Its marks have no deadlines yet: see with_deadlines().
inline Bytes some_command(const Draw& draw, std::uint64_t number, std::uint32_t version) {
  const std::uint64_t what = draw(0, version >= 6 ? 58 : 40);
  if (what == 57) return encode(Command{{Kind::set_limit, {}, "20000"}});
  if (what >= 52) return some_small_keys(draw);
  if (what >= 40) return some_fill(draw, number);
  if (what < 3) return encode(Command{});
  if (what < 7) return encode(Command{{Kind::set_limit, {}, std::to_string(draw(2000, 7000))}});
  if (what < 8) return encode(Command{{Kind::erase_prefix, "k1"}});
  if (what < 18) {
    return encode(Command{{Kind::put, register_key(draw(0, registers)), register_value(number)}});
  }
  if (what >= 22 || version == 1) return some_batch(draw, number, version);
  Bytes marks;
  for (std::uint64_t left = draw(1, 4); left > 0; --left) {
    append_mark({other_key(draw(0, other_keys)), {}}, marks);
  }
  return encode(Command{{Kind::mark_read, {}, marks}});
}

/// A refused write is tried again by a node that knows of the refusal.
inline std::optional<Bytes> next_attempt(BytesView command, BytesView reply) {
  const Replies replies = decode_replies(reply).value();
  if (!begun_in(command) || !is_refusal(replies)) return std::nullopt;
  return encode(decode_command(command).value(), fingerprint_in(command.substr(1)),
                replies.back().change_index);
}

/// The command as a node that has just read its marked keys would propose it. A simulated client
/// cannot know their deadlines, and all replicas find the same ones.
inline Bytes with_deadlines(BytesView bytes, const Store& store) {
  const auto command = decode_command(bytes);
  if (!command || command->size() != 1 || command->front().kind != Kind::mark_read) {
    return Bytes(bytes);
  }
  Bytes marks;
  for (const Mark& mark : decode_marks(command->front().value).value_or(std::vector<Mark>())) {
    append_mark({mark.key, store.get(mark.key).value().value_or(Item()).expires}, marks);
  }
  return encode(Command{{Kind::mark_read, {}, marks}});
}

/// A simulated client cannot know the index of its entry, from which a fill's put counts back.
inline Bytes with_claim(BytesView bytes, Index index) {
  auto command = decode_command(bytes);
  auto* const claimed =
      command && !command->empty() ? std::get_if<Claimed>(&command->front().condition) : nullptr;
  if (claimed == nullptr) return Bytes(bytes);
  claimed->since.value = index.value - std::min(index.value, claimed->since.value);
  return encode(*command);
}

/// The first command that succeeds also creates the registers, while there is no limit yet.
inline Bytes with_registers(BytesView bytes, const Store& store) {
  auto command = decode_command(bytes);
  if (!command || store.state().keys != 0) return Bytes(bytes);
  std::array<Bytes, registers> keys;
  for (std::uint64_t number = 0; number < registers; ++number) {
    const Bytes& key = keys.at(number) = register_key(number);
    if (std::ranges::find(*command, key, &Operation::key) != command->end()) continue;
    command->push_back({Kind::put, key, unset_register});
  }
  return encode(*command, fingerprint_in(bytes.substr(1)));
}

/// Lists keys in either direction, or reads two at once.
inline Bytes some_read(const Store& store, const Draw& draw) {
  const Bytes key = other_key(draw(0, other_keys));
  Bytes answer;
  const auto show = [&](BytesView name, const ItemView& item) {
    answer.append(name).append(encode(item));
    return true;
  };
  if (draw(0, 2) == 0) {
    const auto listed = store.scan({"k", key, draw(0, 2) == 0}, show);
    return listed ? answer : listed.error().detail;
  }
  const auto items = store.get(std::vector<Bytes>{key, register_key(0)});
  if (!items) return items.error().detail;
  for (const std::optional<Item>& item : *items) {
    answer += item ? item->value + raft::to_string(item->change_index) : "absent";
  }
  return answer;
}

}  // namespace kv::simulated
