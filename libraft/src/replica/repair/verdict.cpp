#include "replica/repair/verdict.hpp"

#include <algorithm>
#include <vector>

#include "core/quorum.hpp"

namespace raft::replica {
namespace {

using Verdict = StateComparison::Verdict;

/// Returns the state digest that counts as correct, or nullopt if that is undecided.
///
/// If the operator has chosen a member to trust, only that member's digest can win. Otherwise a
/// majority of voters must agree, and at least two members even in a group with one voter. Members
/// whose state came from a peer's snapshot do not count, since they may share that peer's error.
std::optional<std::uint64_t> winning_digest(const CollectedDigests& collected,
                                            const Membership& membership) {
  if (collected.trusted) return collected.trusted_digest(membership);
  for (const auto& answer : collected.digests) {
    const auto attests = [&](NodeId member) {
      return collected.digest_of(member) == answer.second && !collected.copies.contains(member);
    };
    if (answer.second && core::has_quorum(membership, attests) &&
        std::ranges::count_if(membership.members, attests, &Member::id) > 1) {
      return answer.second;
    }
  }
  return std::nullopt;
}

std::string nodes_in_words(const std::vector<NodeId>& nodes) {
  std::string text = nodes.size() == 1 ? "node" : "nodes";
  for (const NodeId node : nodes) text += " " + to_string(node);
  return text;
}

}  // namespace

std::optional<std::uint64_t> CollectedDigests::digest_of(NodeId member) const {
  const auto found = digests.find(member);
  return found == digests.end() ? std::nullopt : found->second;
}

std::optional<std::uint64_t> CollectedDigests::trusted_digest(const Membership& membership) const {
  const auto takes_part = [&](NodeId voter) { return digest_of(voter) || healing.contains(voter); };
  if (is_void || !core::has_quorum(membership, takes_part)) return std::nullopt;
  return digest_of(trusted);
}

StateComparison judge(const CollectedDigests& collected, const Membership& membership) {
  const std::optional<std::uint64_t> winning = winning_digest(collected, membership);
  StateComparison result;
  std::set<std::uint64_t> distinct;
  for (const Member& member : membership.members) {
    const std::optional<std::uint64_t> digest = collected.digest_of(member.id);
    if (!digest) {
      result.absent.push_back(member.id);
      continue;
    }
    distinct.insert(*digest);
    if (digest != winning) result.differing.push_back(member.id);
    if (collected.copies.contains(member.id)) result.copies.push_back(member.id);
  }
  if (distinct.size() > 1) {
    result.verdict = winning ? Verdict::outvoted : Verdict::split;
    return result;
  }
  const auto has_digest = [&](NodeId voter) { return collected.digest_of(voter).has_value(); };
  result.verdict = core::has_quorum(membership, has_digest) ? Verdict::equal : Verdict::incomplete;
  result.differing.clear();
  return result;
}

std::optional<std::uint64_t> settled_digest(const CollectedDigests& collected,
                                            const Membership& membership) {
  if (const std::optional<std::uint64_t> winning = winning_digest(collected, membership)) {
    return winning;
  }
  if (collected.is_split && !collected.copies.empty()) return std::nullopt;
  std::optional<std::uint64_t> only;
  for (const Member& member : membership.members) {
    if (collected.healing.contains(member.id)) continue;
    const std::optional<std::uint64_t> digest = collected.digest_of(member.id);
    if (!digest || digest != only.value_or(*digest)) return std::nullopt;
    only = digest;
  }
  return only;
}

std::string in_words(const StateComparison& result) {
  std::string text = "compared the states at index " + to_string(result.index) + ": ";
  switch (result.verdict) {
    case Verdict::equal:
      text += "they are equal";
      break;
    case Verdict::outvoted:
      text += "the majority has another one than " + nodes_in_words(result.differing);
      break;
    case Verdict::split:
      text += (result.differing.empty() ? "some" : "those of " + nodes_in_words(result.differing)) +
              " differ and no majority agrees, so none is overwritten until one is named as right";
      if (!result.copies.empty()) text += "; only copies are on " + nodes_in_words(result.copies);
      break;
    case Verdict::incomplete:
      text += "too few members took part";
      break;
  }
  return result.absent.empty() ? text : text + "; no digest of " + nodes_in_words(result.absent);
}

}  // namespace raft::replica
