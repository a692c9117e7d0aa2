// Compares the machines of a run byte by byte. A run in which two of them differed is repeated with
// it, to show the author of the machine the command, the replies and the bytes.
#pragma once

#include <map>
#include <optional>
#include <string>

#include <libraft/state_machine.hpp>
#include <libraft/types.hpp>

namespace raft::sim {

inline constexpr const char* digest_advice =
    "  (if only the bytes of the snapshots differ and the states do not,\n"
    "  override capture_for_digest())\n";

/// Lines that show two states or replies from shortly before their first difference on.
std::string difference_of(const std::string& one, const Bytes& bytes_of_one,
                          const std::string& other, const Bytes& bytes_of_other);
/// Names the second of two compared nodes. A node meets itself if it applies its log again.
std::string second_node_name(NodeId first, NodeId second);

/// Compares every node with the first one that reached the same index. Keeps the first difference.
class Comparison {
 public:
  /// `has_digest`: states are compared by Subject::digest, and not by their snapshots.
  explicit Comparison(bool has_digest = false) : has_digest_(has_digest) {}

  /// A node's machine was created, empty.
  void started(NodeId node);
  /// A node's durable machine was opened, with the state behind `index`.
  void reopened(NodeId node, Index index);
  /// `state` is absent for a durable machine, which shows it only when it has committed.
  void executed(NodeId node, const AppliedEntry& entry, const Bytes& reply,
                const std::optional<Bytes>& state, bool read_clock);
  void committed(NodeId node, Index index, const Bytes& state);
  /// `snapshot` is absent if a digest stands for it.
  void restored(NodeId node, Index index, const std::optional<Bytes>& snapshot, const Bytes& state);
  /// One of Subject::read, at the state behind `index`.
  void read(NodeId node, Index index, const Bytes& reply);
  void changed_by_read(NodeId node, Index index, const Bytes& before, const Bytes& after);

  /// A difference that the caller has found and put into words.
  void found(const std::string& difference);

  /// The difference in a few lines; empty: there is none.
  const std::string& difference() const { return difference_; }

 private:
  struct Seen {
    NodeId node;
    Bytes bytes;
  };

  static std::string reply_difference(const char* verb, const Seen& first, const Seen& second);
  std::string state_difference(NodeId node, Index index, const Bytes& state);
  std::string cause() const;

  bool has_digest_;
  std::map<Index, Seen> replies_;
  std::map<Index, Seen> states_;
  std::map<Index, Seen> reads_;
  std::map<NodeId, std::string> origins_;  ///< How each machine came to its state.
  /// The commands that each durable machine has applied since its last commit, a line each.
  std::map<NodeId, std::string> staged_;
  std::string clock_reader_;  ///< Says which call has last read the wall clock.
  std::string difference_;
};

}  // namespace raft::sim
