// record   := "d" key -> item | "e" deadline:u64 key -> "" | "s" -> state
//           | "p" deadline:u64 key -> "" | "c" -> "d" key                     (from version 5 on)
// item     := create_index:u64 change_index:u64 version:u64 expires:u64 segment:u64? value
//                                              (the top bit of expires: the key is pinned;
//                                               that of version, from version 6 on: it is packed;
//                                               the next one: it is pinned only as a lock)
// state    := format:u8=1 number:u64{10} | format:u8=2 number:u64{18} founded_at:u64?
//           | format:u8=3..4 number:u64{20} founded_at:u64?
//           | format:u8=5 number:u64{26} founded_at:u64?
//           | format:u8=6 number:u64{41} founded_at:u64?
//                                              (see for_each_number; founded_at unless it is 0)
//
// The state's format is the version of the machine. Version 2 has further records, and gives a
// deadline a value: eviction_order.cpp. Those of version 6 are in segments.cpp, ghosts.cpp and
// fill_claims.cpp.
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
constexpr std::uint64_t packed_item_bit = std::uint64_t{1} << 63;
constexpr std::uint64_t lock_item_bit = std::uint64_t{1} << 62;
constexpr std::size_t item_header_bytes = 4 * sizeof(std::uint64_t);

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
  if (!has(state.version, Feature::segments)) return;
  auto& segments = state.segments;
  auto& ghosts = state.ghosts;
  for (auto* number : {&segments.next_deadline, &segments.count, &segments.keys, &segments.bytes,
                       &segments.first[0], &segments.first[1], &segments.last[0], &segments.last[1],
                       &ghosts.entries, &ghosts.first_page, &ghosts.slots, &ghosts.lost[0],
                       &ghosts.lost[1], &state.claims.count, &state.claims.bytes}) {
    visit(*number);
  }
}

LogTime time_of(std::uint64_t number) {
  return {raft::Duration(static_cast<std::int64_t>(number))};
}

}  // namespace

LogTime later(std::uint64_t time, raft::Duration by) {
  constexpr auto last = static_cast<std::uint64_t>(raft::Duration::max().count());
  return time_of(std::min(time + static_cast<std::uint64_t>(by.count()), last));
}

Bytes encode(const ItemView& item) {
  Bytes bytes;
  bytes.reserve(item_header_bytes + sizeof item.segment + item.value.size());
  Writer out(bytes);
  out.u64(item.create_index.value);
  out.u64(item.change_index.value);
  out.u64(item.version | (item.is_packed() ? packed_item_bit : 0) |
          (item.is_lock ? lock_item_bit : 0));
  out.u64(nanoseconds(item.expires) | (item.is_pinned ? pinned_item_bit : 0));
  if (item.is_packed()) out.u64(item.segment);
  bytes.append(item.value);
  return bytes;
}

ItemView read_item(BytesView bytes) {
  Reader in(bytes);
  ItemView item;
  item.create_index = {in.u64()};
  item.change_index = {in.u64()};
  const std::uint64_t version = in.u64();
  item.version = version & ~(packed_item_bit | lock_item_bit);
  item.is_lock = (version & lock_item_bit) != 0;
  const std::uint64_t expires = in.u64();
  item.expires = time_of(expires & ~pinned_item_bit);
  item.is_pinned = (expires & pinned_item_bit) != 0;
  if ((version & packed_item_bit) != 0) item.segment = in.u64();
  item.value = in.take(in.remaining());
  return item;
}

void set_segment(Bytes& item, std::uint64_t segment) {
  boost::endian::store_little_u64(reinterpret_cast<unsigned char*>(&item[item_header_bytes]),
                                  segment);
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

Bytes numbered_key(BytesView prefix, std::uint64_t number) {
  Bytes out(prefix);
  Writer(out).u64(boost::endian::endian_reverse(number));
  return out;
}

std::uint64_t number_in(BytesView bytes) {
  return boost::endian::endian_reverse(Reader(bytes).u64());
}

Bytes deadline_key(LogTime deadline, BytesView key, BytesView prefix) {
  Bytes out = numbered_key(prefix, nanoseconds(deadline));
  out.append(key);
  return out;
}

Deadline read_deadline(BytesView deadline_key) {
  const BytesView rest = deadline_key.substr(deadline_prefix.size());
  return {time_of(number_in(rest)), rest.substr(std::min(rest.size(), sizeof(std::uint64_t)))};
}

}  // namespace kv
