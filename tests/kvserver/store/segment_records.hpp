// Reads the segments of a store a second time, from the description of their format, and checks
// them against the items and the sums. For the tests of the store and for the simulator.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include <libraft/bytes.hpp>
#include "kvserver/store/store.hpp"

namespace kv::test {

class SegmentRecords {
 public:
  /// A key's place in the eviction order.
  struct Place {
    Queue queue = probation;
    std::uint64_t used = 0;
  };

  explicit SegmentRecords(Store& store) : state_(store.state()) {
    records_->restore(*store.machine().capture()).value();
    records_->walk({"t"}, [this](BytesView record, BytesView) {
      return deadlines_.emplace(record.substr(1)).second;
    });
    records_->walk({"r"}, [this](BytesView record, BytesView bytes) {
      read_segment(record.substr(1), bytes);
      return true;
    });
    records_->walk({"q"}, [this](BytesView record, BytesView) {
      const Queue queue = record[1] == 0 ? probation : proven;
      places[Bytes(record.substr(10))] = {queue, number_in(record.substr(2))};
      return true;
    });
    check_items();
  }

  std::optional<std::string> wrong;  ///< The first fault.
  std::map<Bytes, Place> places;     ///< Of all queued keys, also of the loose ones.
  std::map<Bytes, Item> items;       ///< Also those that are due.
  std::size_t joined = 0;            ///< Keys whose segment has joined a later one.

 private:
  struct Listed {
    std::uint64_t segment;
    std::uint64_t value_bytes;
    std::uint64_t expires;
  };

  void require(bool holds, const std::string& fault) {
    if (!holds && !wrong) wrong = fault;
  }

  void read_segment(BytesView name, BytesView bytes) {
    const std::uint64_t segment = number_in(name);
    const Queue queue = segment >> 63 == 0 ? probation : proven;
    const std::uint64_t number = segment << 1 >> 1;
    segments_.insert(segment);
    require(number >= state_.segments.first[queue] && number <= state_.segments.last[queue],
            "a segment is outside its queue");
    raft::util::Reader in(bytes);
    const std::uint64_t deadline = in.u64();
    require(deadlines_.erase(numbered_key({}, deadline).append(name)) == 1,
            "a segment lacks its deadline");
    require(deadline >= state_.segments.next_deadline, "the next deadline is too late");
    require(!in.done(), "a segment is empty");
    std::uint64_t earliest = never;
    while (in.ok() && !in.done()) {
      const std::size_t key_bytes = in.u8();
      const Listed use{segment, in.u16(), in.u64()};
      const Bytes key(in.take(key_bytes));
      std::uint64_t used = 0;
      for (std::uint64_t byte = 128, unit = 1; byte >= 128; unit *= 128) {
        used += (byte = in.u8()) % 128 * unit;
      }
      earliest = std::min(earliest, use.expires);
      require(used >= std::exchange(last_used_[queue], used), key + " is out of order");
      require(listed_.emplace(key, use).second, key + " is listed twice");
      places[key] = {queue, used};
    }
    require(in.ok(), "a segment is malformed");
    require(deadline == earliest, "a segment's deadline is not its first key's");
  }

  void check_items() {
    std::uint64_t bytes = 0;
    std::uint64_t packed_bytes = 0;
    std::uint64_t packed_keys = 0;
    std::array<std::uint64_t, 2> queued_bytes{};
    records_->walk({data_prefix}, [&](BytesView record, BytesView value) {
      const Bytes key(record.substr(1));
      const ItemView item = read_item(value);
      items[key] = copy(item);
      const std::uint64_t cost = State::cost_of(key, item);
      bytes += cost;
      if (places.contains(key)) queued_bytes[places[key].queue] += cost;
      if (!item.is_packed()) return true;
      ++packed_keys;
      packed_bytes += cost;
      const auto use = listed_.find(key);
      const auto segment = segments_.lower_bound(item.segment);
      require(item.is_evictable(), key + " is packed, but not evictable");
      require(use != listed_.end() && segment != segments_.end() &&
                  use->second.segment == *segment && use->second.value_bytes == item.value.size() &&
                  use->second.expires == nanoseconds(item.expires),
              key + " differs from its segment");
      joined += segments_.contains(item.segment) ? 0U : 1U;
      return true;
    });
    require(deadlines_.empty(), "a deadline has no segment");
    require(packed_keys == listed_.size(), "a segment lists a key that is gone");
    require(segments_.size() == state_.segments.count && packed_keys == state_.segments.keys &&
                packed_bytes == state_.segments.bytes,
            "the packed keys are miscounted");
    require(bytes == state_.bytes, "the data size is not the sum of the keys' charges");
    // A key that was queued in version 2 has no known size, but none of those comes here.
    require(queued_bytes == state_.order.queued_bytes, "the queues' bytes are miscounted");
  }

  const State state_;
  const std::unique_ptr<raft::OrderedMap> records_ = raft::make_memory_map();
  std::set<Bytes> deadlines_;
  std::set<std::uint64_t> segments_;
  std::map<Bytes, Listed> listed_;
  std::array<std::uint64_t, 2> last_used_{};
};

}  // namespace kv::test
