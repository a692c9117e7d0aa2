// Records the inputs and replies of one group's state machines, for failure reports. Recording is
// always on, because rerunning a seed may not repeat the failure if the state machine is
// nondeterministic.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <libraft/sim.hpp>
#include "sim/machine/own_command.hpp"

namespace raft::sim {

class World;
struct Node;

/// A call of apply(), or of on_time() if `bytes` is `time_call`.
struct RecordedCommand {
  Index index;
  Term term;
  LogTime time;
  ClusterVersion version;
  Bytes bytes;
  NodeId replier{};  ///< The first node on which apply() returned, or 0 if there is none.
  Bytes reply{};     ///< The reply of `replier`.
  Duration at{};     ///< The simulation time of the first apply().

  bool is_time() const { return bytes == time_call; }
  AppliedEntry entry() const {
    return {index, term, time, is_time() ? BytesView() : BytesView(bytes), version};
  }
};

/// What a machine of the earlier release can get from the new release.
enum class Handed : std::uint8_t { command, snapshot, store };

struct Transcript {
  /// A command, and the reply that its client received.
  using Exchange = std::pair<Bytes, Bytes>;
  struct Restore {
    Index before;  ///< The index of the last command applied before the restore.
    Index after;   ///< The index of the last command in the loaded snapshot or the reopened store.
    bool is_reopening = false;

    bool operator==(const Restore&) const = default;
  };
  struct Place {
    NodeId node;
    Index index;
  };

  std::map<Index, RecordedCommand> commands;
  std::uint64_t time_calls = 0;   ///< How many of `commands` are calls of on_time().
  std::vector<Restore> restores;  ///< In the order of the run.
  /// Whether each node was on the earlier release when the run ended. Empty if the run simulates no
  /// upgrade.
  std::map<NodeId, bool> runs_earlier;
  /// The node and log index at which Subject::check failed. The node is 0 if the check failed after
  /// the run, while the commands were being replayed on a fresh state machine.
  std::optional<Place> failed_check;
  /// Where a replica first returned a reply that differs from RecordedCommand::reply.
  std::optional<Place> other_replier;
  Bytes other_reply;
  /// Maps each command that a client built from an earlier reply to the (command, reply) pairs that
  /// led to it.
  std::map<Bytes, std::set<Exchange>> parents;
  /// The commands that Subject::command generated, which depend on no earlier reply. Recorded only
  /// if commands can also be built from replies (Subject::follow_up or Subject::next_attempt).
  std::set<Bytes> fresh_commands;
  /// Maps an exception's message to the name of the state machine's function that threw it.
  std::map<std::string, std::string> throwing_calls;
  /// What a machine of the earlier release has failed on, before the cluster's version rose.
  std::optional<Handed> too_new;
};

/// Returns the text that Subject::describe gives for `command` or, in the second overload, for
/// `reply`. Falls back to the raw bytes. The result is neither escaped nor shortened.
std::string described(const Subject& subject, BytesView command);
std::string described(const Subject& subject, BytesView command, BytesView reply);
/// Escapes and shortens a text, so that it fits into a line of a report.
std::string one_line(BytesView text);
/// Formats "COMMAND -> REPLY" as one line.
std::string exchange_text(const Subject& subject, BytesView command, BytesView reply);

/// Records the calls to one state machine in its group's Transcript, and in the run's trace and
/// timeline. Nothing is added to the Transcript after the first invariant violation.
class Recorder {
 public:
  Recorder(World& world, const Node& node, GroupId group);

  void applies(const AppliedEntry& entry);
  void replied(const AppliedEntry& entry, const Bytes& reply);
  void loads(Index before, Index after);
  void reopened(Index at);
  void check_failed(Index at);

 private:
  bool has_ended() const;
  bool is_traced() const;
  void trace(const std::string& text);

  World& world_;
  Transcript& transcript_;
  NodeId node_;
  GroupId group_;
};

}  // namespace raft::sim
