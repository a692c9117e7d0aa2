// Of the orders of steps that do not affect each other, one: whose turn it is.
//
// A step depends on another node's step only if that one sends the message which it takes. So the
// result depends on each node's sequence of inputs, and not on how these sequences interleave. The
// search therefore continues from a state with one node only. It tries each input of that node, and
// also lets it wait for a message that a peer has yet to send. By induction every run that cannot
// be continued is found in one order, and all other runs are prefixes of these. The shared bounds
// only say how often something happens in a whole run. The order of two crashes could matter, so
// the reduction allows only one. An erasure changes no other node and no message. A read must cover
// what other nodes did before it, so the reduction allows none.
//
// Not every state is visited, so rules between nodes must not depend on that order. E1, L7 and E13
// compare what nodes did in the past, which no later step undoes. L1 and L4 follow from E1 and from
// two rules of one node, T7 and L1. C1, C2, C3 and T2 are checked in the states that are visited.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "tests/simulation/exhaustive/bounds.hpp"
#include "tests/simulation/exhaustive/catalog.hpp"
#include "tests/simulation/exhaustive/state.hpp"

namespace raft::exhaustive {

/// What is under way and who may do something, as sets: a bit for each node.
struct Traffic {
  std::array<std::uint8_t, nodes_max> senders{};  ///< To a node, of what has not arrived.
  std::array<std::uint8_t, nodes_max> unread{};   ///< So many messages.
  std::uint8_t has_inputs = 0;                    ///< Besides messages.
  std::uint8_t speaks_first = 0;  ///< Not followers; or told to campaign, once that arrives.
  /// Some leader may tell another node to campaign: it hands over, or was removed.
  bool may_hand_over = false;
};

/// Its has_inputs and may_hand_over are left to the caller.
Traffic traffic_of(const State& state, const Catalog& catalog);

/// The nodes that may send something to one that nothing happens to meanwhile. A follower speaks
/// only to whom it is spoken to, unless something else than a message happens to it.
std::uint8_t senders_to(std::size_t still, const State& state, const Traffic& traffic);

/// Checks just that.
void check_speaks(const Catalog& catalog, const State& state, const Action& action,
                  const Outcome& outcome);

}  // namespace raft::exhaustive
