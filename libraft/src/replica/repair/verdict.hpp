// What the digests of one comparison show. See decision 34.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include <libraft/membership.hpp>
#include <libraft/status.hpp>

namespace raft::replica {

/// The members that have answered, each with its digest if it has one.
using Digests = std::map<NodeId, std::optional<std::uint64_t>>;

struct Testimony {
  Digests digests{};
  std::set<NodeId>
      copies{};  ///< Their states may all be the same wrong one: they are no witnesses.
  std::set<NodeId> healing{};  ///< They have no state.
  NodeId trusted{};            ///< A person has said that it is right.
  bool is_split = false;       ///< Some member knows of an earlier split.
  bool is_void = false;        ///< Some member has ended the comparison without the trusted one.

  /// The trusted member's digest, if it counts. A member that comes to the entry late must not act
  /// on it alone: the others may have refused the ruling, and the trusted state be another one by
  /// now.
  std::optional<std::uint64_t> trusted_digest(const Membership& membership) const;
  std::optional<std::uint64_t> digest_of(NodeId member) const;
};

/// Fills verdict, differing, absent and copies.
StateComparison judge(const Testimony& testimony, const Membership& membership);

/// The digest that no member can be right to contradict: the trusted member's, that of a majority
/// of witnesses, or the only one that there is among all members. That copies agree settles no
/// split: they may have taken the place of the right state.
std::optional<std::uint64_t> settled_digest(const Testimony& testimony,
                                            const Membership& membership);

/// One line for the log.
std::string in_words(const StateComparison& result);

}  // namespace raft::replica
