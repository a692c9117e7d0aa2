// The disk of one simulated node: its log, its files, and their faults.
#pragma once

#include "core/random.hpp"
#include "sim/disk/disk_faults.hpp"
#include "sim/disk/simulated_engine.hpp"
#include "sim/disk/simulated_files.hpp"
#include "storage/identity.hpp"

namespace raft::sim {

/// To crash a node: faults().power_off(), destroy all that runs on the disk, power_on(), start
/// again.
class Disk {
 public:
  Disk() : engine_(faults_), files_(faults_), root_(faults_) {}
  Disk(const Disk&) = delete;
  Disk& operator=(const Disk&) = delete;

  DiskFaults& faults() { return faults_; }
  SimulatedEngine& engine() { return engine_; }
  /// The folder of the snapshots.
  SimulatedFiles& files() { return files_; }
  /// The data directory itself, with the identity.
  SimulatedFiles& root() { return root_; }

  /// Makes the disk so small that it is short once the log has grown by more than `bytes`.
  void leave_room(std::uint64_t bytes);

  /// Begins a life of the node as a real start does. `fresh`: the instance of a new directory.
  Result<storage::IdentityFile> open_directory(NodeId node, InstanceId fresh);

  /// Draws what a power cut leaves of the un-synced data, and starts the disk again. Without
  /// power_off() before, this is the power cut. Returns how many batches of the engine are lost.
  std::size_t power_on(core::Random& random) {
    faults_.power_on();
    const std::size_t lost = engine_.recover(random);
    files_.recover(random);
    root_.recover(random);
    return lost;
  }

  /// What a copy of the directory holds: all that is synced.
  struct Backup {
    SimulatedEngine::Backup engine;
    SimulatedFiles::Backup files;
    SimulatedFiles::Backup root;
  };
  Backup backup() const { return {engine_.backup(), files_.backup(), root_.backup()}; }
  /// The directory is as it was; the process that used it has ended.
  void restore(const Backup& backup) {
    faults_.power_on();
    engine_.restore(backup.engine);
    files_.restore(backup.files);
    root_.restore(backup.root);
  }

 private:
  DiskFaults faults_;
  SimulatedEngine engine_;
  SimulatedFiles files_;
  SimulatedFiles root_;
};

}  // namespace raft::sim
