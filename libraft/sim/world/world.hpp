// A cluster in one thread with virtual time. All that happens is an event. After each event the
// node concerned takes its turn and is checked.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <libraft/options.hpp>
#include <libraft/sim.hpp>
#include "core/random.hpp"
#include "sim/checkers/checkers.hpp"
#include "sim/checkers/log_time.hpp"
#include "sim/machine/transcript.hpp"
#include "sim/network/network.hpp"
#include "sim/report/timeline.hpp"
#include "sim/run/profile.hpp"

#include "sim/world/effects.hpp"
#include "sim/world/events.hpp"
#include "sim/world/node.hpp"
#include "sim/world/process.hpp"
#include "sim/world/trace.hpp"

namespace raft::sim {

/// Of a process.
enum class Thread : std::uint8_t {
  loop,   ///< Serves peers and clients.
  other,  ///< The storage thread, or a worker.
};

class World {
 public:
  World(const Profile& profile, const Subject& subject, Trace& trace, Effects& effects,
        Comparison* comparison = nullptr);
  ~World();
  World(const World&) = delete;
  World& operator=(const World&) = delete;

  // --- time ---
  Duration now() const { return events_.now(); }
  /// Runs a function in a node's present process, which then takes its turn.
  void on_node(NodeId id, Duration delay, Events::Function function);
  /// Runs a function whether or not nodes are up.
  void later(Duration delay, Events::Function function) {
    events_.after(delay, std::move(function));
  }
  /// Both stop at the first violation.
  void run_for(Duration duration);
  bool run_until(const std::function<bool()>& is_so, Duration at_most);
  /// Runs one event; there must be one.
  void run_next();
  std::uint64_t steps() const { return steps_; }
  /// A run with more steps is endless. The default is many times what the longest runs need.
  std::uint64_t steps_max = 20'000'000;
  /// Counters over all processes so far.
  struct Totals {
    std::uint64_t elections = 0;
    std::uint64_t snapshots_installed = 0;
    std::uint64_t lease_reads = 0;
    std::uint64_t stores_set_back = 0;  ///< Durable machines that a power cut took something of.
  };
  Totals totals() const;

  // --- nodes ---
  NodeId add();
  /// Starts the node's process. On an error, which is logged, it stays down.
  void start(NodeId id, const Founding& founding = {});
  /// Ends the process and cuts the power.
  void crash(NodeId id);
  /// Ends the process at once; the disk keeps all writes.
  void kill(NodeId id);
  /// Shuts the process down in order; the disk keeps all writes.
  void stop(NodeId id);
  /// The same once no request is pending, or after the grace period.
  void wind_down(NodeId id, Duration grace);
  void pause(NodeId id, Duration duration);
  void pause_until_resumed(NodeId id) { nodes_.at(id)->paused_until = Duration::max(); }
  /// Ends a pause of pause_until_resumed().
  void resume(NodeId id);
  bool is_paused(NodeId id) const { return nodes_.at(id)->paused_until > now(); }
  /// No packet passes between the node and the others, until the network heals.
  void cut_off(NodeId id);
  void jump_clock(NodeId id, Duration by);
  void step_date(NodeId id, Duration by);
  /// All nodes are down, and so much true time passes. All clocks jump by it, but now() does not.
  void pass_outage(Duration length);
  const std::vector<Step>& outages() const { return outages_; }
  /// Nodes that are down come back at other addresses; `swaps`: at each other's.
  void move(const std::vector<NodeId>& movers, bool swaps);
  /// Stops the node, unless it has that release already. Its next start runs the release.
  void install_release(NodeId id, bool is_old);
  /// The newest version that the node's release can run.
  ClusterVersion release_of(const Node& node) const;
  /// Whether it runs the earlier release, and has failed because of that.
  bool is_too_old(const Node& node) const;
  /// The user's machine has failed on what it was handed. If it is the earlier release's, and calls
  /// that too new before the cluster's version has risen, the upgrade is wrong.
  void judge_earlier_machine(const Node& node, GroupId group, Handed handed, const Error& why);
  /// An empty directory under the same id.
  void wipe(NodeId id);
  /// The directory is as it was in an earlier life. False: there is no such copy.
  bool roll_back(NodeId id);
  void back_up(NodeId id);
  /// The node, which is down, gets a copy of its directory, and can tell that. `is_older`: the copy
  /// of back_up(), if there is one.
  void put_back(NodeId id, bool is_older);
  /// Flips one bit of its log, its identity or a snapshot while it is down. If its next start needs
  /// that bit, the start must be refused, and the node is lost; else the flip must have no effect.
  void rot(NodeId id);
  /// Flips one bit of a snapshot, or of an entry that is applied, while the node runs. The node is
  /// lost; it must pass no damaged byte on.
  void rot_running(NodeId id);
  /// The same for the record with this entry. False: the log has none, or it is not applied.
  bool rot_entry(NodeId id, Index index);
  /// Checks that the finished snapshots on its disk are complete, and the same as elsewhere.
  void check_files(NodeId id) { check_files(*nodes_.at(id)); }

  Node& node(NodeId id) { return *nodes_.at(id); }
  const Node& node(NodeId id) const { return *nodes_.at(id); }
  /// False for strangers and outsiders.
  bool has(NodeId id) const { return nodes_.contains(id); }
  bool is_up(NodeId id) const;
  /// Whether it is up and its replica has not failed.
  bool works(NodeId id, GroupId group = {}) const;
  /// Null while the node is down or waits to found.
  replica::Replica* replica(NodeId id, GroupId group = {});
  const replica::Replica* replica(NodeId id, GroupId group = {}) const;
  std::vector<NodeId> ids() const;
  std::vector<NodeId> up() const;
  /// The node that won the newest term and still leads; 0: none. A deposed leader that does not
  /// know it does not count: its memberships may be outdated.
  NodeId leader(GroupId group = {}) const;
  /// Called after a process has ended: its pending calls get no answer.
  std::function<void(NodeId)> life_ended;
  /// Optional: a process that has wound down does not end while this holds for its node.
  std::function<bool(NodeId)> is_in_use;

  // --- reports ---
  /// As Checkers::violated() of that group.
  void violated(GroupId group, const char* invariant, const std::string& what);
  /// A rare event: it is traced, marked on the timeline, and counted as reached.
  void happened(NodeId id, const std::string& what);
  /// Counts the event as reached together with each phase that a replica of the node is in.
  void meets_phases(NodeId id, const std::string& event);
  void mark(NodeId id, const char* text);
  /// Null unless a picture is wanted.
  Timeline* timeline = nullptr;
  /// As Options::shows_commands.
  bool shows_commands = false;
  /// Listeners are called in the middle of a node's turn, so they act in events of their own.
  using PhaseListener = std::function<void(NodeId, GroupId, Phase)>;
  void on_entry(PhaseListener listener) { phase_listeners_.push_back(std::move(listener)); }
  void entered(NodeId id, GroupId group, Phase phase);

  // --- for the processes ---
  void on_node(NodeId id, std::uint64_t life, Duration delay, Events::Function function,
               Thread thread = Thread::loop);
  void refused(NodeId host, const Hello& guest, const Refused& why);
  std::uint64_t seed_for(NodeId id, std::uint64_t life, GroupId group) const;
  const Profile& profile() const { return profile_; }
  const Subject& subject() const { return subject_; }
  Events& events() { return events_; }
  Network& network() { return network_; }
  const Network& network() const { return network_; }
  Trace& trace() { return trace_; }
  Effects& effects() { return effects_; }
  /// Null but for runs that are repeated to explain them.
  Comparison* comparison(GroupId group) const { return group == GroupId{} ? comparison_ : nullptr; }

  // --- groups ---
  /// All of them run on every node.
  std::vector<GroupId> groups() const;
  Checkers& checkers(GroupId group = {}) { return judged_.at(group).checkers; }
  const Checkers& checkers(GroupId group = {}) const { return judged_.at(group).checkers; }
  LogTimeChecks& log_time_checks(GroupId group) { return judged_.at(group).log_time; }
  Executions& executions(GroupId group) { return judged_.at(group).executions; }
  Transcript& transcript(GroupId group) { return judged_.at(group).transcript; }
  /// Where a command was executed, if it was.
  std::optional<Index> executed_at(BytesView command, GroupId group) const;
  /// A replica was seen with a wrong state; `is_copy`: that it has from another one.
  void saw_flaw(GroupId group, bool is_copy);
  bool has_had_flaw(GroupId group) const { return judged_.at(group).has_had_flaw; }
  bool has_copied_flaw(GroupId group) const { return judged_.at(group).has_copied_flaw; }
  core::Random& disk_random() { return disk_random_; }
  JobWeather& jobs() { return jobs_; }

 private:
  struct Copy {
    BootNumber boot;
    Disk::Backup disk;
    Ledger::Views views;
    std::map<GroupId, Index> erased_under;
  };
  /// The checkers' view of a group.
  struct Judged {
    Checkers checkers;
    LogTimeChecks log_time;
    Executions executions;
    Transcript transcript;
    bool has_had_flaw = false;
    bool has_copied_flaw = false;
  };

  void run_on(NodeId id, std::uint64_t life, Events::Function& function, Thread thread);
  template <class Call>
  void charge(Node& node, Call&& call);
  void take_turn(Node& node);
  void crash_if_powerless(Node& node);
  void judge_failures(Node& node);
  void judge_failure(Node& node, GroupId group);
  void end_life(Node& node);
  void end_in_order(Node& node);
  void keep_writes(Node& node);
  void check_files(const Node& node);
  void schedule_tick(NodeId id, bool is_first);
  void restore(Node& node, const Copy& copy);
  void rot_record(Node& node);
  void has_rotted(Node& node, const char* what);
  bool is_restored_from(const Node& node, GroupId group, const std::string& file) const;
  void judge_start(Node& node, const Result<void>& started);
  void count(const Node& node, Totals& totals) const;
  InstanceId fresh_instance() { return {profile_.seed, ++last_instance_}; }

  const Profile profile_;
  const Subject& subject_;
  Trace& trace_;
  Effects& effects_;
  Comparison* const comparison_;

  Events events_;
  Network network_;
  core::Random disk_random_;
  JobWeather jobs_;
  core::Random node_random_;

  const std::shared_ptr<DiskWeather> shared_disk_ = std::make_shared<DiskWeather>();
  std::map<GroupId, Judged> judged_;
  std::map<NodeId, std::unique_ptr<Node>> nodes_;
  std::map<NodeId, Copy> copies_;
  std::vector<PhaseListener> phase_listeners_;
  std::uint64_t last_instance_ = 0;
  std::uint64_t last_port_ = 7000;
  std::uint64_t steps_ = 0;
  Duration date_steps_left_ = std::chrono::minutes(30);  ///< Forward.
  std::vector<Step> outages_;
  bool is_ending_ = false;
  Totals totals_;  ///< Of ended processes.
};

}  // namespace raft::sim
