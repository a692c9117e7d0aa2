#include "sim/disk/disk.hpp"

#include "replica/host/erasure.hpp"
#include "storage/boot_mark.hpp"
#include "storage/disk_space.hpp"

namespace raft::sim {

void Disk::leave_room(std::uint64_t bytes) {
  faults_.set_size(storage::low_space_bytes + engine_.bytes() + bytes);
  faults_.set_log_bytes(engine_.bytes());
}

Result<storage::IdentityFile> Disk::open_directory(NodeId node, InstanceId fresh) {
  auto file = storage::IdentityFile::open(root_, node, fresh, !engine_.backup().empty());
  if (!file) return file;
  Result<void> begun = engine_.resume();
  if (begun) begun = storage::mark_boot(engine_, file->identity()->boot);
  if (begun) begun = file->begin_life(engine_);
  if (begun) begun = replica::finish_erasures(engine_, files_, *file->identity());
  return begun ? std::move(file) : begun.error();
}

}  // namespace raft::sim
