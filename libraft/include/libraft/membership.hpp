// The members of a group, and changes of them (thesis chapter 4).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <libraft/types.hpp>

namespace raft {

enum class Role : std::uint8_t {
  voter = 1,    ///< Counts in elections, commits and reads.
  learner = 2,  ///< Receives the log, counts in no quorum.
  leaving = 3,  ///< Voter of the outgoing half only; gone when the joint membership is left.
};

/// Has constructors because of g++ 12: see node.hpp.
struct Member {
  Member() = default;
  /// For async_add_member(), which asks the node for its instance. A template, so that
  /// `Member{id, {}, address}` chooses the other constructor.
  template <class = void>
  Member(NodeId of, std::string at, Bytes with = {})
      : id(of), address(std::move(at)), attributes(std::move(with)) {}
  Member(NodeId of, InstanceId on = {}, std::string at = {}, Role as = Role::voter,
         bool is_to_vote = false, Bytes with = {})
      : id(of),
        instance(on),
        address(std::move(at)),
        role(as),
        promote(is_to_vote),
        attributes(std::move(with)) {}

  NodeId id;
  InstanceId instance;  ///< The data directory that holds this member's promises.
  std::string address;  ///< "host:port" of its Raft port, at most 256 bytes; may change.
  Role role = Role::voter;
  bool promote = false;  ///< A learner that becomes a voter by itself once it has caught up.
  Bytes attributes;      ///< Opaque to libraft, at most 4 KiB; kvserver: the HTTP address.

  bool operator==(const Member&) const = default;
};

/// A simple membership, or a joint one: then every decision needs a majority of the voters and a
/// majority of `outgoing` (thesis 4.3).
struct Membership {
  std::vector<Member> members{};   ///< By ascending id, each id once.
  std::vector<NodeId> outgoing{};  ///< Ascending; the old voters while joint, else empty.
  ClusterVersion version{};        ///< In force from the entry of this membership on.

  bool is_joint() const { return !outgoing.empty(); }
  /// The voters of the (incoming) half, ascending.
  std::vector<NodeId> voters() const;
  const Member* find(NodeId) const;
  /// Whether the node counts in any half.
  bool is_voter(NodeId) const;
  /// Whether (id, instance) is a member, in any role.
  bool names(NodeId, InstanceId) const;

  bool operator==(const Membership&) const = default;
};

using MembershipPtr = std::shared_ptr<const Membership>;

/// A membership and the index of the entry that set it.
struct LoggedMembership {
  Index index{};
  MembershipPtr membership{};
};

/// New values for a member; absent ones stay as they are.
struct MemberUpdate {
  NodeId id{};
  std::optional<std::string> address{};
  std::optional<Bytes> attributes{};

  bool operator==(const MemberUpdate&) const = default;
};

/// A change of the membership. All parts take effect together, through one joint membership if the
/// set of voters changes. An id named twice is `invalid_argument`; parts that are already true
/// change nothing. Fill it field by field, because of g++ 12: see node.hpp.
struct MembershipChange {
  MembershipChange() = default;

  std::vector<Member> add_voters;    ///< New members that vote from now on. `role` is ignored.
  std::vector<Member> add_learners;  ///< New members without a vote; `promote` is kept.
  std::vector<NodeId> promote;       ///< Learners that become voters.
  std::vector<NodeId> demote;        ///< Voters that become learners.
  std::vector<NodeId> remove;
  std::vector<MemberUpdate> update;
  /// Refuse with `conflict` unless the membership in force was set at this index. Say it when
  /// adding voters: a request may wait for a leader, and bring back nodes that were removed
  /// meanwhile.
  std::optional<Index> expected_index;
  /// Also make a change that leaves no majority of voters that are up and can write, or no member
  /// with a sound state.
  bool force = false;

  bool operator==(const MembershipChange&) const = default;
};

/// "1 2 3 | 4 learner", joint: "1 2 4 after 1 2 3".
std::string to_string(const Membership&);

}  // namespace raft
