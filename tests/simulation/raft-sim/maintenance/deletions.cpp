// How the programs of a fleet end a group: each directory at its own pace, whatever the faults.
#include <algorithm>
#include <chrono>

#include "maintenance/fleet.hpp"
#include "maintenance/maintenance.hpp"

namespace raft::sim::maintenance {
namespace {

Founding list_with_stranger(const Outsider& node) {
  return bootstrap_with({{node.id.value, node.address}, {99, address_of(NodeId{99})}});
}

}  // namespace

void Fleet::delete_everywhere(Lineage& lineage) {
  lineage.has_ended = true;
  for (const auto& [id, host] : hosts_) {
    for (const std::unique_ptr<Directory>& each : host.directories) {
      each->orders[lineage.group] = {.is_final = true, .left = draw_pace()};
    }
  }
}

void Fleet::erase_everywhere(Lineage& lineage, bool spares_stopped) {
  lineage.has_ended = true;
  for (const auto& [id, host] : hosts_) {
    for (const std::unique_ptr<Directory>& each : host.directories) {
      if (!each->has(lineage) || (spares_stopped && !each->node.is_up())) continue;
      each->orders[lineage.group] = {.is_final = false, .left = draw_pace()};
    }
  }
}

bool Fleet::has_obeyed() {
  return std::ranges::all_of(ids(), [this](NodeId id) { return directory(id).has_obeyed(); });
}

bool Fleet::is_on_old_directory(const Lineage& lineage) const {
  return std::ranges::any_of(hosts_, [&lineage](const auto& item) {
    const auto& all = item.second.directories;
    return std::any_of(all.begin(), all.end() - 1,
                       [&lineage](const auto& old) { return old->has(lineage); });
  });
}

/// Most programs follow within an election timeout. A slow one lets the others elect it.
Duration Fleet::draw_pace() {
  const Duration timeout = options_.timing.election_timeout;
  const auto longest = one_of<Duration>(random_, {timeout / 50, timeout, timeout, 10 * timeout});
  return draw_between(random_, Duration{0}, longest);
}

void Fleet::follow_orders(Directory& directory) {
  for (auto at = directory.orders.begin();
       at != directory.orders.end() && directory.node.is_up();) {
    auto& [group, order] = *at;
    order.left -= options_.timing.tick;
    const bool is_done = order.left < Duration{0} && carry_out(directory, group, order.is_final);
    at = is_done ? directory.orders.erase(at) : std::next(at);
  }
}

/// Stops the group, and deletes or erases it. The power may fail in the middle. Returns false if
/// the program must try again.
bool Fleet::carry_out(Directory& directory, GroupId group, bool is_final) {
  Outsider& node = directory.node;
  const bool had_replica = directory.replicas.contains(group);
  world_.trace().event(node.id, is_final ? "deletes a group" : "erases a group", {group.value});
  node.stop_group(group);
  const bool loses_power = chance(random_, 10);
  if (loses_power) node.disk.faults().power_off_after(random_.between(0, 6));
  const Result<void> done = is_final ? node.delete_group(group) : node.erase(group);
  if (loses_power) {
    note(world_, node.id, "the power fails as a group ends");
    stop(directory);
  }
  if (!done && done.code() == Errc::busy && !loses_power) return false;
  // After a restart the program starts those groups that the directory lists.
  const bool is_listed = node.stores(group);
  if (!is_listed) directory.replicas.erase(group);
  if (!done) {
    if (!loses_power) directory.violated(group, "O6", "cannot end it: " + done.error().detail);
    return !is_listed && !is_final;
  }
  if (is_listed) directory.violated(group, "O6", "still lists it after it has ended it");
  if (!is_final) {
    check_no_bootstrap(directory, group);
    return true;
  }
  if (had_replica && !is_calm()) note(world_, node.id, "a group is deleted during a fault");
  directory.deleted.insert(group);
  check_refusal(directory, group);
  return true;
}

/// Checks that an erased group is not bootstrapped again, alone or with a list (O6).
void Fleet::check_no_bootstrap(Directory& directory, GroupId group) {
  Outsider& node = directory.node;
  if (!node.is_up() || !storage::is_erased(node.disk.engine(), group)) return;
  GroupOptions options = options_;
  options.group = group;
  options.founding = one_of<Founding>(random_, {bootstrap_alone(), list_with_stranger(node)});
  const Result<void> started = node.start_group(options);
  if (started || started.code() != Errc::conflict) {
    directory.violated(group, "O6", "bootstraps it again after the erasure");
  }
}

/// Checks that a deleted group starts in no way, also after an erasure (O6).
void Fleet::check_refusal(Directory& directory, GroupId group) {
  Outsider& node = directory.node;
  if (!node.is_up()) return;
  if (chance(random_, 30) && !node.erase(group)) {
    directory.violated(group, "O6", "cannot erase it after its deletion");
  }
  TunedOptions options = options_;
  options.group = group;
  const NodeId other = one_of(random_, ids());
  options.founding = one_of<Founding>(random_, {{},
                                                bootstrap_alone(),
                                                list_with_stranger(node),
                                                join_through({this->directory(other).node.address}),
                                                wait_to_be_added()});
  const Result<void> started = node.start_group(options);
  if (started || started.code() != Errc::conflict || node.stores(group)) {
    directory.violated(group, "O6", "does not refuse the id after the deletion");
  }
}

}  // namespace raft::sim::maintenance
