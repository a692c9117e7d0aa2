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

struct CollectedDigests {
  Digests digests{};
  std::set<NodeId>
      copies{};  ///< Their states may all be the same wrong one: they are no witnesses.
  std::set<NodeId> healing{};  ///< These members have no state.
  NodeId trusted{};            ///< The operator has said that this member's state is right.
  bool is_split = false;       ///< Some member knows of an earlier split.
  bool is_void = false;        ///< Some member has ended the comparison without the trusted one.

  /// Returns the trusted member's digest, if a majority takes part. A member that reaches the entry
  /// late must not act on that digest alone. The others may have refused the operator's request,
  /// and the trusted member's state may have changed since.
  std::optional<std::uint64_t> trusted_digest(const Membership& membership) const;
  std::optional<std::uint64_t> digest_of(NodeId member) const;
};

/// Fills verdict, differing, absent and copies.
StateComparison judge(const CollectedDigests& collected, const Membership& membership);

/// Returns the digest that is known to be right: the trusted member's, that of a majority without
/// copies, or the only one among all members. Copies that agree settle no split, because they may
/// have replaced the right state.
std::optional<std::uint64_t> settled_digest(const CollectedDigests& collected,
                                            const Membership& membership);

/// One line for the log.
std::string in_words(const StateComparison& result);

}  // namespace raft::replica
