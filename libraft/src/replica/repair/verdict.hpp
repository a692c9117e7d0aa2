// Decides from the digests of one comparison which replicas have the right state. See
// docs/internals/decisions/0034-replicas-compare-digests-and-each-one-judges-itself.md.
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
  std::set<NodeId> healing{};  ///< The members whose state is unusable.
  NodeId trusted{};            ///< The member whose state the operator has declared correct.
  /// Whether any member reports an unresolved disagreement between the replicas' digests.
  bool is_split = false;
  /// Some member has finished the comparison without accepting the state of `trusted`. That cancels
  /// the operator's choice.
  bool is_void = false;

  /// Returns the digest of `trusted`, the member whose state the operator has declared correct.
  /// Returns nullopt if `is_void` is set or fewer than a majority take part in the comparison.
  ///
  /// The majority keeps a lagging replica from acting alone on an old declaration by the operator.
  /// The other members may have rejected that declaration, and the state of `trusted` may have
  /// changed since it was made.
  std::optional<std::uint64_t> trusted_digest(const Membership& membership) const;
  std::optional<std::uint64_t> digest_of(NodeId member) const;
};

/// Compares the digests. Sets only `verdict`, `differing`, `absent` and `copies` in the result.
StateComparison judge(const CollectedDigests& collected, const Membership& membership);

/// Returns the digest that is known to be correct, if there is one. Two rules are tried in order:
/// 1. If the operator has declared a member correct, take trusted_digest(). Otherwise take the
///    digest of a majority of at least two members, not counting `collected.copies`.
/// 2. Take the digest that every member with a usable state reports.
///
/// Rule 2 is skipped if a disagreement is unresolved and some member's state came from a peer's
/// snapshot. That snapshot may have overwritten the only correct state.
std::optional<std::uint64_t> settled_digest(const CollectedDigests& collected,
                                            const Membership& membership);

/// Describes the result in one log line.
std::string in_words(const StateComparison& result);

}  // namespace raft::replica
