// The protocols by which a node with an empty log founds a cluster with others, or joins one.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/membership.hpp>
#include <libraft/options.hpp>
#include "protocol/durable.hpp"
#include "protocol/hello.hpp"
#include "protocol/service.hpp"

namespace raft::replica {

/// The first batch of a new cluster. It continues `log`: an empty one, a backup, or what is left of
/// another cluster. Its entry makes all members voters and commits once a majority of them has it.
/// Its term is higher than any in the log. Its version is `version`, unless the log has a newer
/// one.
PersistWork founding_work(const RecoveredLog& log, NodeId founder, std::vector<Member> members,
                          ClusterVersion version = {});

/// A state from elsewhere as the first snapshot of a new group. A node takes the membership of a
/// snapshot for a committed one, so it names the founders, and not the members that the state had.
SnapshotMeta with_founders(SnapshotMeta state, std::vector<Member> founders);

/// "1 at 10.0.0.1:7000, 2 at 10.0.0.2:7000"
std::string list_of(const std::vector<Member>& members);

/// The cluster of the node that has answered; 0: it has none.
ClusterId cluster_in(const Introduction& introduction);

/// Asks one member after the other to add this node, until one does. Sans-IO: the caller sends what
/// next() gives and reports the answer.
class Joiner {
 public:
  struct Ask {
    std::string address;
    JoinRequest request;
  };
  struct Joined {
    ClusterId cluster;
  };
  /// What a reply means: joined, failed for good, or (monostate) still trying.
  using Outcome = std::variant<std::monostate, Joined, Error>;

  /// `give_up`: when to report timed_out. `newest`: the version that this node can run.
  Joiner(std::vector<std::string> seeds, Member self, BootNumber boot, Instant give_up,
         ClusterVersion newest = {});

  /// The next request; absent while an answer is awaited and in the pause after it.
  std::optional<Ask> next(Instant now);
  Outcome answered(const Result<ServiceReply>& reply, Instant now);
  /// The address that was asked last, and its answer.
  const std::string& last_answer() const { return last_answer_; }

 private:
  const std::vector<std::string> seeds_;
  const Member self_;
  const BootNumber boot_;
  const Instant give_up_;
  const ClusterVersion newest_;
  std::size_t turn_ = 0;
  std::string leader_;  ///< Named by the last answer; is asked next.
  std::uint64_t last_number_ = 0;
  bool asking_ = false;
  Instant not_before_{};
  std::string last_answer_;
  /// Why the leader last refused or was not reached. It explains more than a seed's answer does.
  Error leaders_answer_;
  std::size_t leaders_answer_until_ = 0;  ///< The turn by which each seed was asked again.
};

/// Lets nodes that were started with one list of members agree on a cluster. Each asks the others
/// again and again, one at a time. The smallest id founds the cluster once all others have agreed
/// in a row: so none of them has lost its directory since. The others ask only to learn why there
/// is no cluster yet.
class Gathering {
 public:
  struct Ask {
    std::string address;
    FoundingRequest request;
  };

  /// `members`: by ascending id, this node among them, which alone has an instance. `erased_in`:
  /// the term of this node's tombstone of the group; 0: it has none.
  Gathering(NodeId self, BootNumber boot, std::vector<Member> members, Term erased_in = {});

  std::optional<Ask> next(Instant now);
  /// `own`: the cluster that this node belongs to, if any. An error ends the founding: the asked
  /// node has another list, the nodes belong to different clusters, or the founder has met another
  /// node at that address.
  Result<void> answered(const Result<Introduction>& introduction, ClusterId own, Instant now);

  /// Forgets which members have agreed.
  void ask_all_again() { agreed_ = 0; }

  /// Whether next() has a question.
  bool is_due(Instant now) const { return !asking_ && members_.size() > 1 && now >= not_before_; }
  bool is_founder() const { return members_.front().id == self_; }
  bool is_complete() const { return agreed_ + 1 >= members_.size(); }
  const std::vector<Member>& members() const { return members_; }
  /// The newest version that all members accept; `own`: that this node accepts.
  ClusterVersion shared_version(ClusterVersion own) const;
  /// The cluster that members belong to through other groups; 0: none does.
  ClusterId cluster() const { return cluster_; }
  /// The highest term that a member has kept of an erased group of this id. The new group begins
  /// above it, so that no tombstone holds up its elections.
  Term term() const { return term_; }
  /// The nodes that do not agree yet, with their answers; empty before all were asked.
  std::string missing() const;

 private:
  Result<void> judge(const Introduction& introduction, ClusterId own);
  Duration pause() const;

  const NodeId self_;
  const BootNumber boot_;
  std::vector<Member> members_;  ///< With the instances that answered last.
  ClusterId cluster_;
  Term term_;
  std::map<NodeId, std::string> missing_;
  std::map<NodeId, ClusterVersion> accepted_;  ///< As the others answered last.
  std::size_t turn_ = 0;
  std::size_t agreed_ = 0;  ///< Consecutive answers that agree.
  std::uint64_t last_number_ = 0;
  bool asking_ = false;
  Instant not_before_{};
};

/// Lets a node without a cluster agree to one founder at a time, whatever the group: two founders
/// would make two clusters. The smallest id that keeps asking goes first, on all nodes alike, so
/// founders never wait for each other in a circle. The others then adopt its cluster.
class FounderChoice {
 public:
  /// Error: not_leader, naming the founder that goes first.
  Result<void> agree(NodeId founder, Instant now);
  /// Whether a group that another node founds may ask its members now. Such questions only find
  /// mistakes, so all groups of a node share a small rate.
  bool may_cross_check(Instant now);

 private:
  struct Hold {
    NodeId founder;
    Instant until{};
  };

  Hold smallest_;  ///< Of the founders that have asked lately.
  Hold agreed_;    ///< This founder may be writing the first entry.
  Instant next_check_{};
};

}  // namespace raft::replica
