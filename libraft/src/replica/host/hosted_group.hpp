// One group of a host, from its start to its close.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include <libraft/error.hpp>
#include <libraft/types.hpp>
#include "replica/bootstrap/beginning.hpp"
#include "replica/lifecycle/group_phase.hpp"
#include "replica/ports.hpp"
#include "replica/replica.hpp"
#include "util/progress_log.hpp"

namespace raft::replica {

class Host;

/// One group: its start and its replica. May be opened on any thread; from Host::take_in() on it is
/// used by the host's thread only.
class HostedGroup final {
 public:
  struct Parts {
    StateMachine& machine;
    Storage& storage;
    Worker& worker;
    storage::LogStore& store;
    storage::KvEngine& engine;  ///< Of the store.
    storage::SnapshotFiles& files;
    std::uint64_t seed = 0;  ///< For election timeouts.
    Beginning::TakeBackup take_backup{};
    Skip skip = nullptr;
  };

  using Phase = lifecycle::GroupPhase::Phase;

  HostedGroup(Host& host, const TunedOptions& options, const Parts& parts);

  /// Recovers the log, or founds or joins as the options say. Blocks.
  Result<void> open();

  GroupId id() const { return options_.group; }
  const TunedOptions& options() const { return options_; }
  /// For all steps of the group's start.
  const util::ProgressLog& progress() const { return progress_; }
  /// Null while a founder waits for the others to agree.
  Replica* replica() { return replica_.get(); }
  const Replica* replica() const { return replica_.get(); }
  Status status() const;
  /// It may be destroyed while the host runs once it is closed.
  Phase phase() const { return phase_.get(); }
  bool is_asleep() const { return replica_ && replica_->is_asleep(); }
  std::optional<Error> failure() const {
    return replica_ ? replica_->failure() : beginning_.failure();
  }
  /// Stops this group alone: winds it down, with time until the deadline for pending requests.
  void stop(Instant deadline);
  /// Host::let_go() may follow: nothing is pending, or the deadline has passed. False before
  /// stop().
  bool may_close() const;

  // --- for the host ---
  void tick();
  void receive(ServiceMessage message, Replica::Reply reply);
  bool follows(const Hello& caller) const { return beginning_.follows(caller); }
  void claimed(const Hello& by) { beginning_.claimed(by); }
  void dialled_by_other_version(const std::string& host) {
    beginning_.dialled_by_other_version(host);
  }
  void failed(const Error& why) { beginning_.failed(why); }
  void close();
  /// Refuses new requests and transfers leadership; pending requests continue.
  void wind_down();
  /// No request is pending.
  bool is_idle() const;

 private:
  /// The entries that the log had at the start, and the state machine lacked.
  struct Replay {
    Index after;
    Index last;
  };

  Result<std::unique_ptr<Replica>> open_replica(RecoveredLog recovered);
  void install(std::unique_ptr<Replica> replica);
  void begin_founded(RecoveredLog log);
  void report_replay();

  Host& host_;
  const TunedOptions options_;
  const Parts parts_;
  const util::ProgressLog progress_;
  lifecycle::GroupPhase phase_;
  lifecycle::PhasedPorts ports_{phase_, parts_.storage, parts_.worker};
  Beginning beginning_;
  std::unique_ptr<Replica> replica_;
  std::optional<Replay> replay_;    ///< Absent once those entries are applied.
  bool restores_founding_ = false;  ///< A founder's replica is opened on a worker.
};

}  // namespace raft::replica
