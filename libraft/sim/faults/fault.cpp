#include <array>
#include <string_view>

#include <libraft/sim.hpp>

namespace raft::sim {
namespace {

constexpr auto fault_count = static_cast<std::size_t>(Fault::count_);

constexpr std::array<const char*, fault_count> fault_names = {
    "delay",          "drop",          "duplicate",     "late-replay",   "reorder",
    "reset",          "half-open",     "bit-flip",      "slow-link",     "partition",
    "one-way",        "bridge",        "crash",         "power-cut",     "crash-loop",
    "stop",           "quick-restart", "pause",         "unsynced-loss", "slow-disk",
    "stalled-disk",   "shared-disk",   "blocking-sync", "write-error",   "sync-error",
    "read-error",     "no-space",      "rot",           "wipe",          "rollback",
    "drift",          "clock-jump",    "membership",    "transfer",      "overload",
    "client-retry",   "small-limits",  "over-limit",    "move",          "upgrade",
    "damage",         "priorities",    "group-stop",    "group-erase",   "machine-full",
    "machine-error",  "machine-hang",  "low-space",     "running-rot",   "no-memory",
    "large-commands", "idle-hours",    "aimed",         "dates"};

}  // namespace

const char* to_string(Fault fault) { return fault_names.at(static_cast<std::size_t>(fault)); }

std::optional<Fault> fault_from(std::string_view name) {
  for (std::size_t i = 0; i < fault_count; ++i) {
    if (name == fault_names.at(i)) return static_cast<Fault>(i);
  }
  return std::nullopt;
}

}  // namespace raft::sim
