// What the user's machines of one group were given in a run, and what they replied. It is recorded
// in every run, because the run of a machine that is not deterministic cannot be repeated.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <libraft/sim.hpp>

namespace raft::sim {

class World;
struct Node;

struct RecordedCommand {
  Index index;
  Term term;
  LogTime time;
  ClusterVersion version;
  Bytes bytes;
  NodeId replier{};  ///< The first node that has replied; 0: apply() has never returned.
  Bytes reply{};     ///< The reply of `replier`.
  Duration at{};     ///< The simulation time of the first apply().

  AppliedEntry entry() const { return {index, term, time, bytes, version}; }
};

struct Transcript {
  /// A command, and the reply that its client has got.
  using Exchange = std::pair<Bytes, Bytes>;
  struct Restore {
    Index before;  ///< The last command that the machine had applied.
    Index after;   ///< The last command in the snapshot, or in the store that was opened.
    bool is_reopening = false;

    bool operator==(const Restore&) const = default;
  };
  struct Place {
    NodeId node;
    Index index;
  };

  std::map<Index, RecordedCommand> commands;
  std::vector<Restore> restores;  ///< In the order of the run.
  /// Whether each node ran the earlier release at the end. Empty: the run has no upgrade.
  std::map<NodeId, bool> runs_earlier;
  /// Where Subject::check failed. Node 0 stands for the replay on a fresh machine after the run.
  std::optional<Place> failed_check;
  /// The first reply that differs from RecordedCommand::reply.
  std::optional<Place> other_replier;
  Bytes other_reply;
  /// For each command that a client derived from a reply: the exchanges that it was derived from.
  std::map<Bytes, std::set<Exchange>> parents;
  /// The commands from Subject::command. Recorded only if the subject also derives commands from
  /// replies.
  std::set<Bytes> fresh_commands;
  /// Maps an exception's message to the name of the state machine's function that threw it.
  std::map<std::string, std::string> throwing_calls;
};

/// These return the text from Subject::describe, or else the raw bytes, without escaping or
/// shortening.
std::string described(const Subject& subject, BytesView command);
std::string described(const Subject& subject, BytesView command, BytesView reply);
/// Escapes and shortens a text, so that it fits into a line of a report.
std::string one_line(BytesView text);
/// Formats "COMMAND -> REPLY" as one line.
std::string exchange_text(const Subject& subject, BytesView command, BytesView reply);

/// Writes what one machine does into the transcript of its group, the trace and the timeline. The
/// transcript ends with the first violation.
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
