// record   := "d" key -> item | "e" deadline:u64 key -> "" | "s" -> state
//           | "p" deadline:u64 key -> "" | "c" -> "d" key                     (from version 5 on)
// item     := create_index:u64 change_index:u64 version:u64 expires:u64 value
//                                              (the top bit of expires: the key is pinned)
// state    := format:u8=1 number:u64{10} | format:u8=2 number:u64{18} founded_at:u64?
//           | format:u8=3..4 number:u64{20} founded_at:u64?
//           | format:u8=5 number:u64{26} founded_at:u64?
//                                              (see for_each_number; founded_at unless it is 0)
//
// The state's format is the version of the machine. Version 2 has further records, and gives a
// deadline a value: eviction_order.cpp.
//
// Deadlines are records of the same map, so that a restart or a snapshot has no index to rebuild,
// and with RocksDB the index takes no memory. Those of pinned keys are apart, so that a search for
// keys to evict never passes over them.
//
// Numbers are little-endian, but for deadlines: big-endian bytes sort as the numbers do.
#include "kvserver/store/records.hpp"

#include <boost/endian/conversion.hpp>

#include <libraft/bytes.hpp>
#include "kvserver/store/command.hpp"
#include "kvserver/store/features.hpp"

namespace kv {
namespace {

using raft::util::Reader;
using raft::util::Writer;

constexpr std::uint64_t pinned_item_bit = std::uint64_t{1} << 63;

// In the order of the format. `AnyState` is State or const State.
template <class AnyState, class Visit>
void for_each_number(AnyState& state, Visit visit) {
  for (auto* number :
       {&state.applied.value, &state.time, &state.next_deadline, &state.keys, &state.bytes,
        &state.expiring, &state.expired, &state.evicted, &state.limit, &state.full}) {
    visit(*number);
  }
  if (!has(state.version, Feature::eviction_order)) return;
  auto& order = state.order;
  for (auto* number : {&order.queued[0], &order.queued[1], &order.heads[0], &order.heads[1],
                       &order.ghost_records, &order.patience, &order.unused_run, &order.sweep}) {
    visit(*number);
  }
  if (!has(state.version, Feature::weighed_eviction)) return;
  for (auto& number : order.queued_bytes) visit(number);
  if (!has(state.version, Feature::pins)) return;
  auto& pins = state.pins;
  for (auto* number : {&pins.next_deadline, &pins.keys, &pins.bytes, &pins.permanent_bytes,
                       &pins.is_counting, &pins.protected_until}) {
    visit(*number);
  }
}

LogTime time_of(std::uint64_t number) {
  return {raft::Duration(static_cast<std::int64_t>(number))};
}

}  // namespace

Bytes encode(const ItemView& item) {
  Bytes bytes;
  bytes.reserve(4 * sizeof(std::uint64_t) + item.value.size());
  Writer out(bytes);
  out.u64(item.create_index.value);
  out.u64(item.change_index.value);
  out.u64(item.version);
  out.u64(nanoseconds(item.expires) | (item.is_pinned ? pinned_item_bit : 0));
  bytes.append(item.value);
  return bytes;
}

ItemView read_item(BytesView bytes) {
  Reader in(bytes);
  ItemView item;
  item.create_index = {in.u64()};
  item.change_index = {in.u64()};
  item.version = in.u64();
  const std::uint64_t expires = in.u64();
  item.expires = time_of(expires & ~pinned_item_bit);
  item.is_pinned = (expires & pinned_item_bit) != 0;
  item.value = in.take(in.remaining());
  return item;
}

std::optional<std::uint64_t> State::unevictable_bytes() const {
  if (keys != 0 && (!has(version, Feature::pins) || pins.is_counting != 0)) return std::nullopt;
  return pins.bytes + pins.permanent_bytes;
}

Bytes encode(const State& state) {
  Bytes bytes;
  Writer out(bytes);
  out.u8(static_cast<std::uint8_t>(state.version));
  for_each_number(state, [&out](std::uint64_t number) { out.u64(number); });
  if (state.founded_at != Index{}) out.u64(state.founded_at.value);
  return bytes;
}

Result<State> decode_state(BytesView bytes) {
  Reader in(bytes);
  State state;
  state.version = in.u8();
  if (state.version > machine_version) {
    return raft::Error{raft::Errc::newer_format, "the data was written by a newer version"};
  }
  for_each_number(state, [&in](std::uint64_t& number) { number = in.u64(); });
  if (has(state.version, Feature::founding_index) && !in.done()) state.founded_at = {in.u64()};
  if (state.version == 0 || !in.done()) {
    return raft::Error{raft::Errc::corrupt, "malformed state record"};
  }
  return state;
}

void set_data_key(BytesView key, Bytes& out) { out.assign(data_prefix).append(key); }

Bytes deadline_key(LogTime deadline, BytesView key, BytesView prefix) {
  Bytes out(prefix);
  const std::uint64_t number = boost::endian::native_to_big(nanoseconds(deadline));
  out.append(reinterpret_cast<const char*>(&number), sizeof number);
  out.append(key);
  return out;
}

Deadline read_deadline(BytesView deadline_key) {
  std::uint64_t number = 0;
  Reader in(deadline_key.substr(deadline_prefix.size()));
  number = boost::endian::endian_reverse(in.u64());
  return {time_of(number), in.take(in.remaining())};
}

}  // namespace kv
