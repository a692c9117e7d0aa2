// What may happen next in a state of the cluster, and what it leads to.
//
// Some states are skipped, because another one can do all that they can:
// 1. An input that changes nothing leads to the same nodes with less left of the bounds. With
//    --order sent a delivery still counts, since it makes way for the next message.
// 2. A message that can never change anything is taken off the network: see is_dead().
// 3. Entries are applied and read in the turn that asks for it. No snapshot is taken here, so the
//    core only moves a mark.
// 4. Once no crash or erasure is left, a node that neither leads nor campaigns writes at once. Only
//    the messages of its batches matter to others, and the network may keep those as long. With
//    --order sent this leaves out that an answer which claims nothing new overtakes one that waits
//    for the disk. C2 ignores what such a node would lose, because it cannot crash any more.
// 5. A leader that has lost a connection is told only that it is back: the loss would merely take
//    one more session number. A node that neither leads nor follows the crashed one is not told.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "tests/simulation/exhaustive/bounds.hpp"
#include "tests/simulation/exhaustive/catalog.hpp"
#include "tests/simulation/exhaustive/state.hpp"

namespace raft::exhaustive {

class Moves {
 public:
  Moves(const Bounds& bounds, Catalog& catalog) : bounds_(bounds), catalog_(catalog) {}

  /// Before anything happened, or with a leader if the bounds say so.
  State first();
  /// All actions that the bounds permit, in an order that depends on the state alone.
  void list(const State& state, std::vector<Action>& actions) const;
  /// False if the action is refused, or leads to a state from which nothing can happen that cannot
  /// happen from this one. Throws Violation if a rule is broken on the way.
  bool make(const State& state, Action action, State& next);
  /// "deliver 2>1 t5 vote reply granted".
  std::string describe(const State& state, Action action) const;
  /// What a node was given last, for when that ended the process.
  std::string describe_tried() const { return tried_ ? describe(*tried_in_, *tried_) : "nothing"; }

 private:
  bool writes_at_once(const State& state, std::size_t node) const;
  void list_of(const State& state, std::size_t node, std::vector<Action>& actions) const;
  void list_messages(const State& state, std::size_t node, std::vector<Action>& actions) const;
  void list_inputs(const State& state, std::size_t node, std::vector<Action>& actions) const;
  void list_reads(const State& state, std::size_t node, std::vector<Action>& actions) const;
  void list_of_one(const State& state, std::vector<Action>& actions) const;
  const Outcome& react(const State& state, const Action& action) const;
  bool has_effect(const State& state, const Action& action) const;
  bool makes_way(InputKind kind) const;
  void spend(Action action, State& next) const;
  void crashed(std::size_t node, State& next) const;
  void put(MessageNumber message, State& state) const;
  void let_lead(State& state);

  const Bounds& bounds_;
  Catalog& catalog_;
  mutable std::vector<Action> options_;  ///< Kept for its memory only.
  mutable const State* tried_in_ = nullptr;
  mutable std::optional<Action> tried_;
};

}  // namespace raft::exhaustive
