// Decides from the digests of one comparison which replicas have the right state. See
// docs/internals/decisions/0034-replicas-judge-themselves.md.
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
  /// The members whose state came from a peer's snapshot. They may all share that peer's error, so
  /// they do not count towards a majority.
  std::set<NodeId> copies{};
  std::set<NodeId> healing{};  ///< These members have no state.
  NodeId trusted{};            ///< The operator has said that this member's state is right.
  bool is_split = false;       ///< Some member knows of an unsettled disagreement.
  bool is_void = false;        ///< Some member has finished without the digest of `trusted`.

  /// Returns the trusted member's digest, but only if a majority takes part in the comparison. A
  /// member that applies the Compare entry late must not act on that digest alone: the others may
  /// have refused the operator's request, and the trusted member's state may have changed since.
  std::optional<std::uint64_t> trusted_digest(const Membership& membership) const;
  std::optional<std::uint64_t> digest_of(NodeId member) const;
};

/// Compares the digests. Sets only `verdict`, `differing`, `absent` and `copies` in the result.
StateComparison judge(const CollectedDigests& collected, const Membership& membership);

/// Returns the digest that is known to be right: the trusted member's, or one that a majority
/// shares (not counting `copies`), or one that all members share. After a disagreement, unanimity
/// is not enough if any state was copied from a peer, since the copy may have replaced the right
/// state.
std::optional<std::uint64_t> settled_digest(const CollectedDigests& collected,
                                            const Membership& membership);

/// Describes the result in one log line.
std::string in_words(const StateComparison& result);

}  // namespace raft::replica
