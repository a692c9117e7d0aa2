// The small ordered key-value store below the log's schema: RocksDB, or the simulator's disk.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/types.hpp>

namespace raft::storage {

/// Operations that take effect together, in order. One buffer holds the bytes of all.
class KvBatch {
 public:
  enum class Kind : std::uint8_t { put, erase, erase_range };
  /// Views into the batch.
  struct Operation {
    Kind kind = Kind::put;
    BytesView key;
    BytesView value;  ///< Of a put. The end of a range, which is [key, value).
  };

  void put(BytesView key, BytesView value) { add(Kind::put, key, value); }
  void erase(BytesView key) { add(Kind::erase, key, {}); }
  /// All keys in [first, last).
  void erase_range(BytesView first, BytesView last) { add(Kind::erase_range, first, last); }
  /// Appends all operations of `other`.
  void append(KvBatch other);

  /// Calls `visit` with each operation, in order.
  template <class Visit>
  void for_each(Visit visit) const {
    BytesView rest = bytes_;
    for (const Place& place : places_) {
      visit(Operation{place.kind, rest.substr(0, place.key_bytes),
                      rest.substr(place.key_bytes, place.value_bytes)});
      rest.remove_prefix(place.key_bytes + place.value_bytes);
    }
  }

  std::size_t size() const { return places_.size(); }
  bool empty() const { return places_.empty(); }
  /// Bytes of all keys and values.
  std::size_t bytes() const { return bytes_.size(); }

 private:
  struct Place {
    Kind kind;
    std::size_t key_bytes;
    std::size_t value_bytes;
  };

  void add(Kind kind, BytesView key, BytesView value);

  std::vector<Place> places_;
  Bytes bytes_;
};

/// The keys in [first, last), in ascending order.
struct KeyRange {
  BytesView first;
  BytesView last;
  /// A key of the range, which then begins with the greatest key up to this one, if there is any.
  BytesView from{};
};

/// Writes by one thread at a time, reads by any number of threads at any time.
class KvEngine {
 public:
  virtual ~KvEngine() = default;

  /// Atomic. When it returns, the batch is visible; with `sync`, it and all batches before it
  /// survive a power cut. Without, a power cut may take the last ones. An empty batch with `sync`
  /// only syncs the earlier ones. Errors: storage_full (nothing was written; call resume() before
  /// the next try) and storage_failed (final: the engine refuses everything from then on). An error
  /// from a sync is always storage_failed.
  virtual Result<void> write(const KvBatch& batch, bool sync) = 0;

  /// Absent: no such key. Errors: corrupt (names the key), data_missing, storage_failed;
  /// storage_full: reads also wait until resume() has found space.
  virtual Result<std::optional<Bytes>> get(BytesView key) const = 0;

  using Visit = std::function<bool(BytesView key, BytesView value)>;
  /// Visits the range until `visit` returns false. The view is of one moment. Errors: as get().
  virtual Result<void> scan(const KeyRange& range, const Visit& visit) const = 0;

  /// After storage_full: makes the engine writable again if there is space.
  virtual Result<void> resume() = 0;
};

}  // namespace raft::storage
