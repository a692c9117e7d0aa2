// The faults of one simulated disk, shared by all that is stored on it.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include <libraft/error.hpp>

namespace raft::sim {

/// The kinds of disk operations.
enum class DiskOperation : std::uint8_t {
  read,
  write,   ///< Needs space.
  rename,  ///< Changes names in a folder, or removes one; needs none.
  sync,
  count_  ///< Not an operation.
};

/// The script of one disk's failures. Single-threaded, like all of the simulator.
class DiskFaults {
 public:
  /// All operations fail from now on. The process that uses the disk has died: it may be destroyed
  /// in any order, since its destructors cannot change the disk any more.
  void power_off() { powered_ = false; }
  /// The same after so many further writes, renames and syncs. The next one fails without any
  /// effect. To stop at every place of a sequence, count up from 0.
  void power_off_after(std::uint64_t changes) { changes_left_ = changes; }
  /// Removes all scripted errors except a full disk.
  void forget();
  /// The disk works again, with no scripted errors except a full disk.
  void power_on();
  bool is_powered() const { return powered_; }
  /// Counts the power cycles: files opened in an earlier one cannot be used.
  std::uint64_t life() const { return life_; }

  /// While full, writes answer storage_full. Renames, syncs and reads go on.
  void set_full(bool full) { full_ = full; }
  /// The free space that the disk reports unless it is full. Plenty, if never set.
  void set_free_bytes(std::uint64_t bytes) {
    free_bytes_ = bytes;
    size_.reset();
  }
  /// Until set_free_bytes(), the free space is what the log leaves of `size`.
  void set_size(std::uint64_t size) { size_ = size; }
  bool has_size() const { return size_.has_value(); }
  void set_log_bytes(std::uint64_t bytes) {
    if (size_) free_bytes_ = *size_ - std::min(*size_, bytes);
  }
  std::uint64_t free_bytes() const { return full_ ? 0 : free_bytes_; }
  /// The operation of this kind after so many successful ones fails, once.
  void fail_write_after(std::uint64_t writes) { writes_left_ = writes; }
  /// `later_lie`: later syncs of the log succeed, but make nothing durable.
  void fail_sync_after(std::uint64_t syncs, bool later_lie = false) {
    syncs_left_ = syncs;
    later_syncs_lie_ = later_lie;
  }
  /// The same for an operation of any kind; `of_files`: those of the log do not count.
  void fail_operation_after(std::uint64_t operations, bool of_files) {
    operations_left_ = operations;
    spares_log_ = of_files;
  }
  bool do_later_syncs_lie() const { return later_syncs_lie_; }
  void set_reads_fail(bool fail) { reads_fail_ = fail; }
  /// While checkers look at the disk, they can read all that is on it.
  void set_observed(bool is_observed) { is_observed_ = is_observed; }

  /// Resets errors(): a new process has met none.
  void begin_life();
  /// The scripted errors that the process has met; a full disk and the power do not count.
  std::uint64_t errors(DiskOperation operation) const {
    return errors_[static_cast<std::size_t>(operation)];
  }

  /// Writes, renames and syncs carried out so far.
  std::uint64_t changes() const { return changes_; }
  /// Syncs alone.
  std::uint64_t syncs() const { return syncs_; }

  /// To be asked before each operation on what `name` says. Errors: storage_full, storage_failed.
  Result<void> allow(DiskOperation operation, const std::string& name, bool is_of_log = false);

 private:
  Error met(DiskOperation operation, const std::string& what);

  bool powered_ = true;
  bool full_ = false;
  std::uint64_t free_bytes_ = ~std::uint64_t{0};
  std::optional<std::uint64_t> size_;
  bool reads_fail_ = false;
  bool is_observed_ = false;
  std::optional<std::uint64_t> changes_left_;
  std::optional<std::uint64_t> writes_left_;
  std::optional<std::uint64_t> syncs_left_;
  std::optional<std::uint64_t> operations_left_;
  bool spares_log_ = false;
  bool later_syncs_lie_ = false;
  std::array<std::uint64_t, static_cast<std::size_t>(DiskOperation::count_)> errors_{};
  std::uint64_t changes_ = 0;
  std::uint64_t syncs_ = 0;
  std::uint64_t life_ = 1;
};

}  // namespace raft::sim
