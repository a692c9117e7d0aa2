// stream := "raftmap" format:u8=1 record* end
// record := key_length:u16 value_length:u32 key value
// end    := 0:u16 records:u64
//
// Records are in ascending order of their keys, so only the first key can be empty. Its record
// begins like the end, but more than eight bytes follow the key's length. The end is told so that
// a stream that was cut off is not taken for a smaller one. Checksums are those of snapshot files.
#include <cstdint>
#include <string>
#include <utility>

#include <libraft/bytes.hpp>
#include <libraft/ordered_map.hpp>
#include "map/btree/limits.hpp"

namespace raft {
namespace {

constexpr BytesView magic = "raftmap\x01";

// What is encoded, or asked of a source, at a time.
constexpr std::size_t slice_bytes = std::size_t{256} << 10;

// Counts the records of a stream, and what the machine's own records say that there should be.
class RecordCount {
 public:
  explicit RecordCount(OrderedMap::Tally tally) : tally_(std::move(tally)) {}

  void add(BytesView key, BytesView value) {
    ++records_;
    if (!tally_ || !expected_) return;
    const Result<std::uint64_t> more = tally_(key, value);
    expected_ = more ? Result<std::uint64_t>(*expected_ + *more) : more;
  }

  std::uint64_t records() const { return records_; }

  Result<void> check() const {
    if (!expected_) return expected_.error();
    if (!tally_ || *expected_ == records_) return {};
    return Error{Errc::corrupt, "the snapshot has " + std::to_string(records_) +
                                    " records, but its state machine counts " +
                                    std::to_string(*expected_)};
  }

 private:
  const OrderedMap::Tally tally_;
  std::uint64_t records_ = 0;
  Result<std::uint64_t> expected_ = std::uint64_t{0};
};

class SnapshotStream final : public SnapshotReader {
 public:
  SnapshotStream(std::unique_ptr<OrderedMap::View> view, OrderedMap::Tally tally)
      : view_(std::move(view)), count_(std::move(tally)), buffer_(magic) {}

  Result<Bytes> read(std::size_t max) override {
    while (filled_ && given_ == buffer_.size() && view_) filled_ = fill();
    if (!filled_) return filled_.error();
    if (given_ == 0 && max >= buffer_.size()) return std::exchange(buffer_, {});  // No copy.
    Bytes bytes = buffer_.substr(given_, max);
    given_ += bytes.size();
    return bytes;
  }

 private:
  Result<void> fill() {
    buffer_.clear();
    given_ = 0;
    Result<void> encoded;
    const auto more = view_->next([&](BytesView key, BytesView value) {
      if (!btree::is_storable(key, value)) {
        encoded = btree::too_large(key, value);
        return false;
      }
      util::Writer out(buffer_);
      out.u16(static_cast<std::uint16_t>(key.size()));
      out.u32(static_cast<std::uint32_t>(value.size()));
      buffer_.append(key).append(value);
      count_.add(key, value);
      return buffer_.size() < slice_bytes;
    });
    if (!more) return more.error();
    if (!encoded) return encoded;
    if (!*more) {
      if (auto checked = count_.check(); !checked) {
        view_->report_damage(checked.error());
        return checked;
      }
      util::Writer out(buffer_);
      out.u16(0);
      out.u64(count_.records());
      view_.reset();  // What it holds back is not needed any more.
    }
    return {};
  }

  std::unique_ptr<OrderedMap::View> view_;  // Null once all of it is encoded.
  RecordCount count_;
  Result<void> filled_;  // An error stays: the stream must not continue after a gap.
  Bytes buffer_;
  std::size_t given_ = 0;  // How much of the buffer has been read.
};

Error unfit_snapshot(const char* detail) { return {Errc::corrupt, detail}; }

// Turns the source's portions into those that the format has. The first failure sticks: what
// follows reads as empty.
class Portions {
 public:
  explicit Portions(SnapshotReader& source) : source_(source) {}

  /// Exactly this many bytes; valid until the next call. The buffer grows with what arrives, not
  /// with what is claimed.
  BytesView take(std::size_t size) {
    while (!failure && buffer_.size() - taken_ < size) {
      if (!refill() && !failure) failure = unfit_snapshot("the snapshot ends too early");
    }
    if (failure) return {};
    const BytesView view = BytesView(buffer_).substr(taken_, size);
    taken_ += size;
    return view;
  }
  std::uint16_t u16() { return util::Reader(take(2)).u16(); }
  std::uint32_t u32() { return util::Reader(take(4)).u32(); }
  std::uint64_t u64() { return util::Reader(take(8)).u64(); }
  bool has_more_than(std::size_t size) {
    while (!failure && buffer_.size() - taken_ <= size && refill()) continue;
    return !failure && buffer_.size() - taken_ > size;
  }

  std::optional<Error> failure;

 private:
  bool refill() {
    buffer_.erase(0, std::exchange(taken_, 0));
    const Result<Bytes> bytes = source_.read(slice_bytes);
    if (!bytes) failure = bytes.error();
    if (!bytes || bytes->empty()) return false;
    buffer_.append(*bytes);
    return true;
  }

  SnapshotReader& source_;
  Bytes buffer_;
  std::size_t taken_ = 0;
};

Result<void> load(SnapshotReader& source, OrderedMap::Replacement& target, RecordCount count) {
  Portions in(source);
  if (const BytesView head = in.take(magic.size()); !in.failure && head != magic) {
    if (head.starts_with(magic.substr(0, magic.size() - 1))) return Errc::newer_format;
    return unfit_snapshot("not a snapshot of an ordered map");
  }
  Bytes last_key;
  for (bool is_first = true;; is_first = false) {
    const auto key_length = in.u16();
    if (key_length == 0 && !(is_first && in.has_more_than(sizeof(std::uint64_t)))) break;
    const auto value_length = in.u32();
    const BytesView record = in.take(std::size_t{key_length} + value_length);
    if (in.failure) return *in.failure;
    const BytesView key = record.substr(0, key_length);
    if (!is_first && key <= last_key) {
      return unfit_snapshot("the keys of the snapshot are out of order");
    }
    if (auto added = target.add(key, record.substr(key_length)); !added) return added;
    last_key = key;
    count.add(key, record.substr(key_length));
  }
  const auto expected = in.u64();
  const bool is_at_end = !in.has_more_than(0);
  if (in.failure) return *in.failure;
  if (expected != count.records()) return unfit_snapshot("records are missing from the snapshot");
  if (!is_at_end) return unfit_snapshot("the snapshot goes on behind its end");
  return count.check();
}

}  // namespace

std::unique_ptr<SnapshotReader> OrderedMap::capture() { return capture({}); }

std::unique_ptr<SnapshotReader> OrderedMap::capture(Tally tally) {
  return capture(view(), std::move(tally));
}

std::unique_ptr<SnapshotReader> OrderedMap::capture(std::unique_ptr<View> view, Tally tally) {
  return std::make_unique<SnapshotStream>(std::move(view), std::move(tally));
}

Result<void> OrderedMap::restore(SnapshotReader& snapshot, Index applied,
                                 std::span<const MetaRecord> meta, const Tally& tally) {
  const auto replacement = replace();
  const Result<void> loaded = load(snapshot, *replacement, RecordCount(tally));
  return loaded ? replacement->finish(applied, meta) : loaded;
}

}  // namespace raft
