// What the classes that make up a replica share, and what they tell it.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>
#include <vector>

#include <libraft/options.hpp>
#include <libraft/status.hpp>
#include "core/core.hpp"
#include "replica/log_sizes.hpp"
#include "replica/machine.hpp"
#include "replica/ports.hpp"
#include "replica/serial_queue.hpp"
#include "storage/snapshot_files.hpp"
#include "util/log.hpp"

namespace raft::replica {

struct Ports {
  /// Drops messages that it cannot deliver, and reports lost connections to Replica::peer_lost().
  Transport& transport;
  Storage& storage;
  Worker& worker;
  Driver& driver;
  storage::SnapshotFiles& files;
  util::Log log;
};

/// The replica, as its parts see it.
class Owner {
 public:
  virtual Instant now() = 0;
  virtual void wake() = 0;
  virtual const std::optional<Error>& failure() const = 0;
  virtual bool is_healing() const = 0;
  /// What the disk lacks, for the log or for the machine.
  virtual std::optional<Error> shortage() const = 0;
  /// False while callers have yet to take many replies.
  virtual bool takes_replies() const = 0;

  virtual void fail(Error error) = 0;
  /// Begins to heal, or fails.
  virtual void state_is_bad(const Error& why) = 0;
  /// The machine has committed the entries.
  virtual void applied(const std::vector<EntryPtr>& entries, std::vector<Outcome> outcomes) = 0;
  virtual void restored(const SnapshotInfo& file) = 0;
  /// The attempt at a snapshot has ended, for those who asked when at most `upto` was applied.
  virtual void snapshot_taken(const Result<void>& result, Index upto) = 0;

 protected:
  ~Owner() = default;
};

/// The base of a part: references to the replica's members of the same names.
struct Part {
  Owner& owner_;
  const GroupOptions& options_;
  const Ports& ports_;
  core::Core& core_;
  Machine& machine_;
  SerialQueue& machine_queue_;
  Counters& counters_;
  LogSizes& sizes_;
  const Index& reached_;
};

inline constexpr Duration longest_pause = std::chrono::minutes(1);

/// The pause after one more failure of an attempt that may fill the disk before it fails.
constexpr Duration longer(Duration pause) {
  return std::clamp<Duration>(2 * pause, std::chrono::seconds(1), longest_pause);
}

}  // namespace raft::replica
