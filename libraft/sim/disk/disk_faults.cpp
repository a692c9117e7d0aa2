#include "sim/disk/disk_faults.hpp"

namespace raft::sim {
namespace {

// True once, when the countdown has ended.
bool is_due(std::optional<std::uint64_t>& left) {
  if (!left) return false;
  if (*left == 0) {
    left.reset();
    return true;
  }
  --*left;
  return false;
}

}  // namespace

void DiskFaults::forget() {
  reads_fail_ = false;
  changes_left_.reset();
  writes_left_.reset();
  syncs_left_.reset();
  operations_left_.reset();
}

void DiskFaults::begin_life() { errors_ = {}; }

Error DiskFaults::met(DiskOperation operation, const std::string& what) {
  ++errors_[static_cast<std::size_t>(operation)];
  return {Errc::storage_failed, what};
}

void DiskFaults::power_on() {
  powered_ = true;
  forget();
  begin_life();
  ++life_;
}

Result<void> DiskFaults::allow(DiskOperation operation, const std::string& name, bool is_of_log) {
  const bool changes = operation != DiskOperation::read;
  if (is_observed_ && !changes) return {};
  if (powered_ && changes && is_due(changes_left_)) powered_ = false;
  if (!powered_) return Error{Errc::storage_failed, name + ": the power is off"};
  if (!(spares_log_ && is_of_log) && is_due(operations_left_)) {
    return met(operation == DiskOperation::rename ? DiskOperation::write : operation,
               name + ": I/O error");
  }

  switch (operation) {
    case DiskOperation::read:
      if (reads_fail_) return met(operation, name + ": read error");
      return {};
    case DiskOperation::write:
      if (full_) return Error{Errc::storage_full, name + ": no space"};
      if (is_due(writes_left_)) return met(operation, name + ": write error");
      break;
    case DiskOperation::sync:
      ++syncs_;
      if (is_due(syncs_left_)) return met(operation, name + ": sync error");
      break;
    case DiskOperation::rename:
    case DiskOperation::count_:
      break;
  }
  ++changes_;
  return {};
}

}  // namespace raft::sim
