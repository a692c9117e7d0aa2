#include "map/rocks/staged_changes.hpp"

#include "storage/rocks/rocks_common.hpp"

namespace raft::storage {

rocksdb::Status StagedChanges::put(BytesView key, BytesView value) {
  gaps_.put(key);
  return batch_.Put(to_slice(key), to_slice(value));
}

rocksdb::Status StagedChanges::erase(BytesView key) {
  gaps_.erase(key);
  return batch_.Delete(to_slice(key));
}

void StagedChanges::clear() {
  batch_.Clear();
  gaps_.clear();
}

}  // namespace raft::storage
