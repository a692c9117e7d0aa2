// One fault or operator's action at its instant, as a value: schedules of them are drawn, shrunk,
// printed and replayed.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/sim.hpp>
#include <libraft/types.hpp>
#include "sim/faults/phase.hpp"

namespace raft::sim {

enum class ActionKind : std::uint8_t {
  set_rate,      ///< Of the fault whose number is `other`, in permille: `amount`.
  partition,     ///< `amount` has a bit for each node on one side.
  one_way,       ///< Nothing from `node` reaches `other`; 0: anyone.
  bridge,        ///< The sides of `amount` meet at `node` only.
  reset,         ///< The connections of `node` and `other` break; they may reconnect.
  cut,           ///< The same, and no new ones until the network heals.
  slow_link,     ///< From `node` to `other` go `amount` bytes a second.
  heal,          ///< The network is whole again.
  crash,         ///< `node`, back after `amount` ms.
  crash_at,      ///< `node`, when its disk has carried out `amount` further changes.
  power_cut,     ///< All nodes, back after up to `amount` ms.
  stop,          ///< `node`, back after `amount` ms. One with several groups may finish first.
  restart,       ///< `node` dies, and is back after `amount` ms.
  pause,         ///< `node`, for `amount` ms.
  slow_disk,     ///< `node`: so many permille of its writes take up to a second.
  stall_disk,    ///< `node`, for `amount` ms.
  fail_write,    ///< `node`, the write after `amount` ones.
  fail_sync,     ///< `node`, the sync after `amount` ones; with an even `other` later ones lie.
  fail_reads,    ///< `node`, for `amount` ms.
  fill_disk,     ///< `node`, for `amount` ms.
  rot,           ///< `node`, while it is down.
  wipe,          ///< `node`.
  back_up,       ///< `node`.
  roll_back,     ///< `node`, to its last copy.
  jump_clock,    ///< `node`, `amount` ms ahead.
  join,          ///< A new node.
  remove,        ///< `node`.
  replace,       ///< `node` by a new one in one step.
  regroup,       ///< Several at once, around `node`: `amount` is an Operator::Regroup.
  demote,        ///< `node`.
  promote,       ///< `node`.
  update,        ///< The attributes of `node`.
  transfer,      ///< To `node`; 0: the leader chooses.
  snapshot,      ///< `node` takes one.
  burst,         ///< `amount` proposals at once.
  move,          ///< `node` and those with a bit in `amount`; with an odd `other` they swap places.
  upgrade,       ///< `node` stops, and is back with the newer release after `amount` ms.
  downgrade,     ///< The same with the earlier release.
  damage,        ///< The state of `node` differs; with an odd `other` it cannot be read.
  compare,       ///< `node` asks for a comparison.
  stop_group,    ///< On `node`, for `amount` ms; with an odd `other`, without a grace period.
  erase_group,   ///< The same, and the group is erased if the cluster can lose it.
  fill_machine,  ///< The stores of `node` find no space for `amount` ms.
  fail_machine,  ///< The next MachineCall `amount` on `node` fails; with an odd `other` it throws.
  hang_machine,  ///< On `node`, for `amount` ms; with an odd `other` each call only lags.
  squeeze_disk,  ///< `node` has little space for `amount` ms; with an odd `other` all nodes have.
  rot_running,   ///< `node`, which keeps running.
  fail_allocation,  ///< `node`, the one after `amount` others.
  large_command,  ///< On `node`: the largest size halved `amount` times; with `other` 1 too large.
  isolate,        ///< No packet passes between `node` and the others for `amount` ms.
  fail_file,      ///< `node`, the operation on its files after `amount` others.
  fail_start,     ///< `node` restarts, and the operation of its disk after `amount` others fails.
  /// `node`, for `amount` ms. `other` is a Slowness::Kind; beyond their count, all nodes are slow.
  slow_down,
  step_date,   ///< `node`, `amount` ms ahead; with an odd `other`, back.
  unset_date,  ///< `node`, for `amount` ms.
  /// All nodes go down in turn, from `node` on, and come back in another order after `amount`
  /// minutes. Those with a bit in `other` stop in order, and the others crash.
  outage,
  /// `node` comes back on a copy of its directory after `amount` ms: on its last one if the cluster
  /// can bear that, else on a fresh one. With an odd `other` all other nodes restart too, and if 3
  /// divides `other`, they are also copied.
  put_back,
  count_  ///< Not an action.
};

struct Action {
  Duration at{0};  ///< After the faults have begun.
  ActionKind kind = ActionKind::heal;
  NodeId node;  ///< 0: the leader of that moment.
  NodeId other;
  std::uint64_t amount = 0;
  /// The action waits until a replica enters this phase, and that one's node replaces `node`.
  std::optional<Phase> when{};

  bool operator==(const Action&) const = default;
};

using Schedule = std::vector<Action>;

const char* to_string(ActionKind kind);
/// One line: 1.250000 crash 2 0 300. An aimed one ends with: when restoring
std::string to_string(const Action& action);
Result<Action> action_from(std::string_view line);

}  // namespace raft::sim
