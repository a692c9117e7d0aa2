// The small ordered key-value store below the log's schema: RocksDB, or the simulator's disk.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/types.hpp>
#include "storage/disk_space.hpp"

namespace raft::storage {

/// Operations that take effect together, in order. Values are moved, never copied: a batch may have
/// many megabytes.
struct KvBatch {
  enum class Kind : std::uint8_t { put, erase, erase_range };
  struct Operation {
    Kind kind = Kind::put;
    Bytes key;
    Bytes value;  ///< Of a put. The end of a range, which is [key, value).
  };

  void put(Bytes key, Bytes value) {
    operations.push_back({Kind::put, std::move(key), std::move(value)});
  }
  void erase(Bytes key) { operations.push_back({Kind::erase, std::move(key), {}}); }
  /// All keys in [first, last).
  void erase_range(Bytes first, Bytes last) {
    operations.push_back({Kind::erase_range, std::move(first), std::move(last)});
  }
  void append(KvBatch other) {
    for (Operation& operation : other.operations) operations.push_back(std::move(operation));
  }

  std::size_t size() const { return operations.size(); }
  bool empty() const { return operations.empty(); }
  /// Bytes of all keys and values.
  std::size_t bytes() const {
    std::size_t sum = 0;
    for (const auto& [kind, key, value] : operations) sum += key.size() + value.size();
    return sum;
  }

  std::vector<Operation> operations;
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

  /// Told now and then by the thread that writes. While space is short, the engine frees that of
  /// erased keys without waiting for further writes.
  virtual void set_space(const Space& /*space*/) {}
};

}  // namespace raft::storage
