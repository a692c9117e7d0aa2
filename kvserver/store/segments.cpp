// "r" segment:u64 -> deadline:u64 use+       The oldest use comes first.
// "t" deadline:u64 segment:u64 -> ""         One for each segment.
//
// use := key_length:u8 value_length:u16 expires:u64 key used:varint
//
// The top bit of `segment` is its queue, and the rest its number there. `deadline` is the
// earliest of its keys' deadlines. `used` is the index of an entry, in
// groups of seven bits from the lowest on; the top bit of a byte says that another one follows.
//
// Numbers are big-endian in the records' keys, and little-endian in their values.
#include "kvserver/store/segments.hpp"

#include <algorithm>
#include <boost/container/static_vector.hpp>
#include <boost/endian/conversion.hpp>
#include <utility>

#include <libraft/bytes.hpp>

namespace kv {
namespace {

constexpr BytesView segment_prefix = "r";
constexpr BytesView segment_deadline_prefix = "t";
constexpr std::size_t segment_header_bytes = 8;

// Parts of the format. A segment takes keys until it is full. One that is thin joins the next, so
// that keys which outlive their neighbours take no more memory than they are charged.
constexpr std::size_t full_bytes = 600;  // With a usual key more, it fits an allocation of 640.
constexpr std::size_t thin_bytes = full_bytes / 4;
constexpr std::size_t joined_bytes_max = 2 * full_bytes;
constexpr std::size_t deadlines_read_ahead = 8;

std::uint64_t segment_of(Queue queue, std::uint64_t number) {
  return std::uint64_t{queue} << 63 | number;
}

std::uint64_t deadline_in(BytesView segment) { return raft::util::Reader(segment).u64(); }

Bytes segment_deadline_key(std::uint64_t deadline, std::uint64_t segment) {
  return numbered_key(numbered_key(segment_deadline_prefix, deadline), segment);
}

void append_use(const Segments::Use& use, Bytes& segment) {
  raft::util::Writer out(segment);
  out.u8(static_cast<std::uint8_t>(use.key.size()));
  out.u16(static_cast<std::uint16_t>(use.value_bytes));
  out.u64(nanoseconds(use.expires));
  segment.append(use.key);
  std::uint64_t used = use.used.value;
  for (; used >= 128; used >>= 7) out.u8(static_cast<std::uint8_t>(used | 128));
  out.u8(static_cast<std::uint8_t>(used));
}

// A use, and where it is in its segment.
struct Listed : Segments::Use {
  std::size_t begin = 0;
  std::size_t end = 0;
};

Listed use_at(BytesView segment, std::size_t begin) {
  raft::util::Reader in(segment.substr(begin));
  Listed use;
  const std::size_t key_bytes = in.u8();
  use.value_bytes = in.u16();
  use.expires = later(in.u64(), {});
  use.key = in.take(key_bytes);
  for (std::uint64_t byte = 128, shift = 0; byte >= 128 && shift < 64; shift += 7) {
    byte = in.u8();
    use.used.value |= (byte & 127) << shift;
  }
  use.begin = begin;
  use.end = in.ok() ? segment.size() - in.remaining() : segment.size();
  return use;
}

// Calls `visit` for each use until it returns false.
template <class Visit>
void for_each_use(BytesView segment, Visit visit) {
  for (std::size_t at = segment_header_bytes; at < segment.size();) {
    const Listed use = use_at(segment, at);
    if (!visit(use)) return;
    at = use.end;
  }
}

}  // namespace

// --- Queues ---

std::uint64_t Segments::tail_of(Queue queue) {
  std::uint64_t& last = state_.segments.last[queue];
  const Open* const tail = open(segment_of(queue, last));
  if (tail != nullptr && tail->bytes.size() >= full_bytes) ++last;
  return segment_of(queue, last);
}

void Segments::append(std::uint64_t segment, const Use& use) {
  Open& slot = open_or_create(segment);
  append_use(use, slot.bytes);
  slot.is_changed = true;
  count(slot, use, true);
  state_.segments.next_deadline = std::min(state_.segments.next_deadline, nanoseconds(use.expires));
}

// Here and below, a segment is missing only if the map has failed, which the commit reports.
void Segments::remove(std::uint64_t segment, BytesView key) {
  Open* const slot = open_from(segment);
  if (slot == nullptr) return;
  for_each_use(slot->bytes, [&](const Listed& use) {
    if (use.key != key) return true;
    count(*slot, use, false);
    slot->bytes.erase(use.begin, use.end - use.begin);
    return false;
  });
  settle(*slot);
}

std::optional<Segments::Use> Segments::front(Queue queue) {
  const Open* const head = open_head(queue);
  if (head == nullptr) return std::nullopt;
  return use_at(head->bytes, segment_header_bytes);
}

void Segments::pop_front(Queue queue) {
  Open* const head = open_head(queue);
  if (head == nullptr) return;
  if (std::exchange(expected_heads_[queue], head->segment) != head->segment) {
    expect_keys(*head, never);
  }
  const Listed use = use_at(head->bytes, segment_header_bytes);
  count(*head, use, false);
  head->bytes.erase(use.begin, use.end - use.begin);
  settle(*head);
}

Segments::Open* Segments::open_head(Queue queue) {
  if (state_.segments.count == 0 || state_.order.queued_bytes[queue] == 0) return nullptr;
  std::uint64_t& first = state_.segments.first[queue];
  const std::uint64_t last = state_.segments.last[queue];
  Open* const head =
      first == last ? open(segment_of(queue, first)) : open_from(segment_of(queue, first));
  first = head != nullptr ? head->segment - segment_of(queue, 0) : last;
  return head;
}

void Segments::count(Open& slot, const Use& use, bool is_added) {
  if (nanoseconds(use.expires) <= deadline_in(slot.bytes)) slot.has_other_deadline = true;
  const auto change = [is_added](std::uint64_t& sum, std::uint64_t by) {
    sum = is_added ? sum + by : sum - by;
  };
  change(state_.segments.keys, 1);
  change(state_.segments.bytes, use.cost());
  change(state_.order.queued_bytes[queue_of(slot.segment)], use.cost());
}

// After keys were cut out. A queue's head stays thin, since it is the next to go.
void Segments::settle(Open& slot) {
  slot.is_changed = true;
  if (slot.bytes.size() == segment_header_bytes) return drop(slot);
  const Queue queue = queue_of(slot.segment);
  const std::uint64_t tail = segment_of(queue, state_.segments.last[queue]);
  const bool is_head = slot.segment == segment_of(queue, state_.segments.first[queue]);
  if (slot.bytes.size() >= thin_bytes || is_head || slot.segment == tail) return;
  Open* const found = open_from(slot.segment + 1);
  Open& next = found != nullptr ? *found : open_or_create(tail);
  if (next.bytes.size() + slot.bytes.size() > joined_bytes_max) return;
  next.bytes.insert(segment_header_bytes, slot.bytes, segment_header_bytes);
  next.is_changed = next.has_other_deadline = true;
  drop(slot);
}

void Segments::drop(Open& slot) {
  const Queue queue = queue_of(slot.segment);
  std::uint64_t& first = state_.segments.first[queue];
  if (slot.segment == segment_of(queue, first) && first != state_.segments.last[queue]) ++first;
  slot.bytes.resize(segment_header_bytes);
  slot.has_other_deadline = true;
  write_deadline(slot);
  if (slot.is_in_map) map_.erase(numbered_key(segment_prefix, slot.segment));
  --state_.segments.count;
  slot.segment = slot.last_use = 0;
  slot.is_changed = false;
}

// --- Deadlines ---

// The segment's header names the record of its deadline that is in the map, or `never` for none.
// Both follow the keys only here, so that a run of changes moves them once.
void Segments::write_deadline(Open& slot) {
  if (!std::exchange(slot.has_other_deadline, false)) return;
  const std::uint64_t former = deadline_in(slot.bytes);
  std::uint64_t deadline = never;
  for_each_use(slot.bytes, [&deadline](const Use& use) {
    deadline = std::min(deadline, nanoseconds(use.expires));
    return true;
  });
  if (deadline == former) return;
  if (former != never) map_.erase(segment_deadline_key(former, slot.segment));
  if (deadline != never) map_.put(segment_deadline_key(deadline, slot.segment), {}).value();
  boost::endian::store_little_u64(reinterpret_cast<unsigned char*>(slot.bytes.data()), deadline);
  slot.is_changed = true;
}

void Segments::expire(const std::function<bool(const Use&)>& take) {
  std::uint64_t& next_deadline = state_.segments.next_deadline;
  while (next_deadline <= state_.time) {
    for (Open& slot : slots_) write_deadline(slot);
    // What was removed before that place would slow the search down.
    const Bytes from = numbered_key(segment_deadline_prefix, std::exchange(next_deadline, never));
    boost::container::static_vector<std::pair<std::uint64_t, std::uint64_t>, deadlines_read_ahead>
        due;
    map_.walk({segment_deadline_prefix, from}, [&](BytesView record, BytesView) {
      const Deadline deadline = read_deadline(record);
      const bool is_taken = state_.is_over(deadline.at) && due.size() < deadlines_read_ahead;
      if (is_taken) due.emplace_back(nanoseconds(deadline.at), number_in(deadline.key));
      if (!is_taken) next_deadline = nanoseconds(deadline.at);
      return is_taken;
    });
    for (const auto& [deadline, segment] : due) {
      Open* const slot = open(segment);
      if (slot != nullptr && expire_in(*slot, take)) continue;
      next_deadline = std::min(next_deadline, deadline);
      return;
    }
  }
}

// Returns false if `take` has refused a key.
bool Segments::expire_in(Open& slot, const std::function<bool(const Use&)>& take) {
  expect_keys(slot, state_.time);
  Bytes left = slot.bytes.substr(0, segment_header_bytes);
  left.reserve(slot.bytes.size());
  std::uint64_t& next_deadline = state_.segments.next_deadline;
  bool is_refused = false;
  for_each_use(slot.bytes, [&](const Listed& use) {
    const bool is_offered = !is_refused && state_.is_over(use.expires);
    if (is_offered && take(use)) {
      count(slot, use, false);
      return true;
    }
    is_refused = is_refused || is_offered;
    next_deadline = std::min(next_deadline, nanoseconds(use.expires));
    left.append(slot.bytes, use.begin, use.end - use.begin);
    return true;
  });
  if (left.size() < slot.bytes.size()) {
    slot.bytes.assign(left);
    settle(slot);
  }
  return !is_refused;
}

// Keys that leave together are far apart in the map.
void Segments::expect_keys(const Open& slot, std::uint64_t due_by) {
  std::size_t keys = 0;
  for_each_use(slot.bytes, [&](const Use& use) {
    if (nanoseconds(use.expires) > due_by) return true;
    if (keys == expected_.size()) expected_.emplace_back();
    set_data_key(use.key, expected_[keys++]);
    return true;
  });
  if (keys > 1) map_.expect(std::span(expected_).first(keys));
}

// --- The segments in memory ---

Segments::Open* Segments::kept(std::uint64_t segment) {
  auto* const slot = std::ranges::find(slots_, segment, &Open::segment);
  if (slot == slots_.end()) return nullptr;
  slot->last_use = ++uses_;
  return slot;
}

// Null: there is no such segment.
Segments::Open* Segments::open(std::uint64_t segment) {
  if (Open* const slot = kept(segment)) return slot;
  Open& slot = free_slot();
  const auto bytes = map_.find(numbered_key(segment_prefix, segment));
  return bytes ? &fill(slot, segment, *bytes) : nullptr;
}

// The first segment of that queue from this one on, or null.
Segments::Open* Segments::open_from(std::uint64_t segment) {
  if (Open* const slot = open(segment)) return slot;
  for (Open& slot : slots_) {
    if (!slot.is_in_map) write(slot);
  }
  Open& slot = free_slot();
  Open* found = nullptr;
  const Bytes after = numbered_key(segment_prefix, segment);
  map_.walk({segment_prefix, after}, [&](BytesView record, BytesView bytes) {
    const std::uint64_t next = number_in(record.substr(segment_prefix.size()));
    if (queue_of(next) != queue_of(segment)) return false;
    found = kept(next);
    if (found == nullptr) found = &fill(slot, next, bytes);
    return false;
  });
  return found;
}

Segments::Open& Segments::open_or_create(std::uint64_t segment) {
  if (Open* const slot = open(segment)) return *slot;
  Bytes header;
  raft::util::Writer(header).u64(never);
  Open& slot = fill(free_slot(), segment, header);
  slot.is_in_map = false;
  ++state_.segments.count;
  return slot;
}

// Takes the slot that was used least recently, so a caller's other slots stay.
Segments::Open& Segments::free_slot() {
  Open& slot = *std::ranges::min_element(slots_, {}, &Open::last_use);
  write(slot);
  slot.segment = slot.last_use = 0;
  return slot;
}

Segments::Open& Segments::fill(Open& slot, std::uint64_t segment, BytesView bytes) {
  slot.segment = segment;
  slot.bytes.assign(bytes);
  slot.is_in_map = true;
  slot.last_use = ++uses_;
  return slot;
}

void Segments::write(Open& slot) {
  write_deadline(slot);
  if (!std::exchange(slot.is_changed, false)) return;
  map_.put(numbered_key(segment_prefix, slot.segment), slot.bytes).value();
  slot.is_in_map = true;
}

void Segments::save() {
  for (Open& slot : slots_) write(slot);
}

void Segments::forget() { slots_ = {}; }

}  // namespace kv
