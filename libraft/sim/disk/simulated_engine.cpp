#include "sim/disk/simulated_engine.hpp"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "storage/keys.hpp"
#include "util/assert.hpp"

namespace raft::sim {
namespace {

const std::string disk_name = "log";

}  // namespace

Result<void> SimulatedEngine::write(const storage::KvBatch& batch, bool sync) {
  if (final_error_) return *final_error_;
  if (must_resume_) return Error{Errc::storage_full, disk_name + ": not yet resumed"};

  if (!batch.empty()) {
    if (const auto allowed = faults_.allow(DiskOperation::write, disk_name, true); !allowed) {
      return fail(allowed.error());
    }
    apply(batch, visible_);
    unsynced_.push_back(batch);
    if (faults_.has_size()) faults_.set_log_bytes(bytes());
  }
  if (!sync) return {};
  // After an error here the batch is neither certainly there nor certainly not.
  if (const auto allowed = faults_.allow(DiskOperation::sync, disk_name, true); !allowed) {
    syncs_lie_ = syncs_lie_ || (faults_.is_powered() && faults_.do_later_syncs_lie());
    return syncs_lie_ ? allowed : fail(allowed.error());
  }
  if (syncs_lie_) return {};
  for (const storage::KvBatch& written : unsynced_) apply(written, durable_);
  unsynced_.clear();
  return {};
}

std::uint64_t SimulatedEngine::bytes() const {
  std::uint64_t sum = 0;
  for (const auto& [key, value] : visible_) sum += key.size() + value.size();
  return sum;
}

Result<void> SimulatedEngine::fail(const Error& error) {
  if (error.code == Errc::storage_full) {
    must_resume_ = true;
  } else {
    final_error_ = error;
  }
  return error;
}

Result<std::optional<Bytes>> SimulatedEngine::get(BytesView key) const {
  if (final_error_) return *final_error_;
  const auto allowed = faults_.allow(DiskOperation::read, storage::describe_key(key), true);
  if (!allowed) return allowed.error();
  const auto found = visible_.find(key);
  if (found == visible_.end()) return std::optional<Bytes>();
  return std::optional<Bytes>(found->second);
}

Result<void> SimulatedEngine::scan(const storage::KeyRange& range, const Visit& visit) const {
  if (final_error_) return *final_error_;
  const auto allowed = faults_.allow(DiskOperation::read, storage::describe_key(range.first), true);
  if (!allowed) return allowed;
  auto at = visible_.upper_bound(std::max(range.first, range.from));
  if (at != visible_.begin() && std::prev(at)->first >= range.first) --at;
  for (; at != visible_.end() && at->first < range.last; ++at) {
    if (!visit(at->first, at->second)) break;
  }
  return {};
}

Result<void> SimulatedEngine::resume() {
  if (final_error_) return *final_error_;
  must_resume_ = false;
  return {};
}

std::size_t SimulatedEngine::recover(core::Random& random) {
  const std::size_t written = unsynced_.size();
  const auto kept = static_cast<std::size_t>(random.between(0, written + 1));
  recover_keeping(kept);
  return written - kept;
}

void SimulatedEngine::recover_keeping(std::size_t batches) {
  RAFT_ASSERT(batches <= unsynced_.size());
  for (std::size_t i = 0; i < batches; ++i) apply(unsynced_[i], durable_);
  unsynced_.clear();
  visible_ = durable_;
  final_error_.reset();
  syncs_lie_ = false;
  must_resume_ = false;
}

void SimulatedEngine::restore(const Backup& backup) {
  unsynced_.clear();
  durable_ = backup;
  recover_keeping(0);
}

void SimulatedEngine::damage(BytesView key, std::optional<Bytes> value) {
  for (Map* map : {&visible_, &durable_}) {
    if (value) {
      map->insert_or_assign(Bytes(key), *value);
    } else {
      map->erase(Bytes(key));
    }
  }
}

void SimulatedEngine::rot(BytesView key, std::size_t bit) {
  const auto found = visible_.find(key);
  RAFT_ASSERT(found != visible_.end(), storage::describe_key(key));
  RAFT_ASSERT(!found->second.empty(), storage::describe_key(key));
  Bytes value = found->second;
  char& byte = value[bit / 8 % value.size()];
  byte = static_cast<char>(byte ^ (1 << (bit % 8)));
  damage(key, std::move(value));
}

void SimulatedEngine::apply(const storage::KvBatch& batch, Map& map) {
  using Kind = storage::KvBatch::Kind;
  for (const auto& [kind, key, value] : batch.operations) {
    if (kind == Kind::put) {
      map.insert_or_assign(key, value);
    } else if (kind == Kind::erase) {
      map.erase(key);
    } else if (key < value) {  // A reversed range reaches no key.
      map.erase(map.lower_bound(key), map.lower_bound(value));
    }
  }
}

}  // namespace raft::sim
