// Wipes, rolls back and corrupts the data directories of simulated nodes.
#include <algorithm>
#include <chrono>

#include "sim/world/world.hpp"
#include "storage/keys.hpp"
#include "storage/snapshot_format.hpp"
#include "util/assert.hpp"

namespace raft::sim {

void World::wipe(NodeId id) {
  RAFT_ASSERT(!is_up(id));
  Node& node = *nodes_.at(id);
  trace_.event(id, "is wiped");
  node.disk = std::make_unique<Disk>();
  node.ledger = {};
  node.points = {};
  node.damage = {};
  node.machine_faults = {};
  node.erased_under.clear();
  node.stores.clear();
  node.disk_weather->clear();
  node.instance = fresh_instance();
  node.is_lost = node.is_copied = node.is_old_copy = false;
  node.is_rotten = false;
  node.has_rotten_file = false;
  node.failures.clear();
  copies_.erase(id);
  for (auto& [group, judged] : judged_) judged.checkers.forget(id);
}

// Copies the data directory, so that roll_back() can later restore the stale copy. Skips a sole
// voter: after a rollback it would become leader at once, with no peer to detect the lost data. See
// docs/internals/policies.md.
void World::back_up(NodeId id) {
  Node& node = *nodes_.at(id);
  if (replica(id) == nullptr || node.process->is_interrupted() || profile_.is_durable) return;
  for (const GroupId group : groups()) {
    const replica::Replica* const copied = replica(id, group);
    if (copied == nullptr) continue;
    if (copied->core().membership().membership->voters() == std::vector{id}) return;
  }
  copies_.insert_or_assign(id, Copy{node.process->identity()->boot, node.disk->backup(),
                                    node.ledger.views(), node.erased_under});
}

// Replaces the node's data directory with the copy saved by back_up(). Skips a rollback that peers
// could not detect. They detect one when the node's boot number (its count of starts) decreases.
// For example, a copy made at boot 5 restarts as boot 6, which is a decrease only if the node had
// reached boot 7. See decision 8 in docs/internals.
bool World::roll_back(NodeId id) {
  const auto copy = copies_.find(id);
  Node& node = *nodes_.at(id);
  if (copy == copies_.end() || replica(id) == nullptr) return false;
  if (node.process->identity()->boot.value < copy->second.boot.value + 2) return false;
  crash(id);
  trace_.event(id, "is rolled back");
  restore(node, copy->second);
  node.is_lost = true;
  return true;
}

void World::put_back(NodeId id, bool is_older) {
  RAFT_ASSERT(!is_up(id));
  Node& node = *nodes_.at(id);
  const auto copy = copies_.find(id);
  node.is_copied = true;
  if (!is_older || copy == copies_.end()) return happened(id, "moves to a new disk");
  happened(id, "gets an older copy");
  restore(node, copy->second);
  node.is_old_copy = true;
}

void World::restore(Node& node, const Copy& copy) {
  node.disk->restore(copy.disk);
  node.ledger.views() = copy.views;
  node.erased_under = copy.erased_under;
  for (auto& [group, judged] : judged_) judged.checkers.forget(node.id);
  effects_.hit(Fault::rollback);
}

void World::rot(NodeId id) {
  RAFT_ASSERT(!is_up(id));
  Node& node = *nodes_.at(id);
  const std::uint64_t where = disk_random_.between(0, 10);
  const std::uint64_t bit = disk_random_.next();
  const auto strike = [&](SimulatedFiles& files, const std::string& name, bool is_needed) {
    trace_.event(id, "rots", {}, [&] { return name + (is_needed ? "" : ", which it can spare"); });
    files.rot(name, static_cast<std::size_t>(bit % (files.look_at(name)->size() * 8)));
    node.is_rotten = is_needed;
    node.is_lost = node.is_lost || is_needed;
  };
  const std::string identity = "identity";
  if (where < 2 && node.disk->root().look_at(identity) != nullptr) {
    return strike(node.disk->root(), identity, true);
  }
  std::vector<std::string> snapshots;
  for (const std::string& name : node.disk->files().names()) {
    if (!node.disk->files().look_at(name)->empty()) snapshots.push_back(name);
  }
  // Corrupt a random snapshot. The node must notice the damage if its next start restores that
  // snapshot (`is_needed`). Skip a node with a user-supplied store, because computing `is_needed`
  // would require opening the store.
  if (where < 6 && !snapshots.empty() && node.stores.empty()) {
    const std::string& name = snapshots[disk_random_.between(0, snapshots.size())];
    node.has_rotten_file = true;
    const bool is_needed = std::any_of(judged_.begin(), judged_.end(), [&](const auto& item) {
      return is_restored_from(node, item.first, name);
    });
    return strike(node.disk->files(), name, is_needed);
  }
  rot_record(node);
}

void World::rot_running(NodeId id) {
  Node& node = *nodes_.at(id);
  std::vector<std::string> files = node.disk->files().names();
  std::erase_if(files, [&](const std::string& name) {
    const auto parsed = storage::parse_snapshot_name(name);
    return !parsed || parsed->kind != storage::SnapshotName::Kind::complete;
  });
  if (files.empty() || disk_random_.between(0, 2) != 0) {
    if (works(id)) rot_entry(id, replica(id)->core().log().first_index());
    return;
  }
  const std::uint64_t bit = disk_random_.between(0, 1 << 24);
  node.disk->files().rot(files[disk_random_.between(0, files.size())], bit);
  has_rotted(node, "snapshot rots");
}

bool World::rot_entry(NodeId id, Index index) {
  Node& node = *nodes_.at(id);
  const core::Core& core = replica(id)->core();
  if (index < core.log().first_index() || index > core.applied_index()) return false;
  const SimulatedEngine::Backup& stored = node.disk->engine().backup();
  const auto after = stored.upper_bound(storage::entry_key(GroupId{}, index));
  if (after == stored.begin()) return false;
  const Bytes key = std::prev(after)->first;
  if (!node.disk->engine().holds(key)) return false;
  node.disk->engine().rot(key, disk_random_.between(0, 1 << 24));
  has_rotted(node, "log rots");
  return true;
}

void World::has_rotted(Node& node, const char* what) {
  happened(node.id, what);
  effects_.hit(Fault::running_rot);
  node.has_rotten_file = node.is_lost = true;
  node.unnoticed_until = now() + std::chrono::seconds(3);
}

/// Corrupts a random record of the log. The next start must notice, since it reads all records.
void World::rot_record(Node& node) {
  const SimulatedEngine::Backup& stored = node.disk->engine().backup();
  if (stored.empty()) return;
  auto at = stored.begin();
  std::advance(at, static_cast<std::ptrdiff_t>(disk_random_.between(0, stored.size())));
  if (at->second.empty()) return;
  const Bytes key = at->first;
  trace_.event(node.id, "rots");
  node.disk->engine().rot(key, disk_random_.between(0, at->second.size() * 8));
  node.is_rotten = true;
  node.is_lost = true;
}

/// Whether the node's next start will restore its state machine from `file`. A restore is needed if
/// the machine is volatile or lags behind the start of the log. The node then uses only the newest
/// complete snapshot that matches its log.
bool World::is_restored_from(const Node& node, GroupId group, const std::string& file) const {
  const DiskView& view = node.ledger.view(group);
  const auto points = node.points.find(group);
  const bool has_points = points != node.points.end() && !points->second.empty();
  const Index applied = has_points ? points->second.newest().applied : Index{};
  if (profile_.is_durable && applied >= view.base().last.index) return false;
  std::string newest;
  Index newest_index;
  for (const std::string& name : node.disk->files().names()) {
    const auto parsed = storage::parse_snapshot_name(name, group);
    if (!parsed || parsed->kind != storage::SnapshotName::Kind::complete) continue;
    const EntryId last = parsed->last;
    if (view.term_at(last.index) != last.term || last.index < newest_index) continue;
    newest = name;
    newest_index = last.index;
  }
  return newest == file;
}

}  // namespace raft::sim
