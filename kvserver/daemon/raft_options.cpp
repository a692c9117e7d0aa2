#include "kvserver/daemon/raft_options.hpp"

#include <algorithm>
#include <utility>

#include "kvserver/store/command.hpp"

namespace kv {
namespace {

// What a command has besides key and value, generously.
constexpr std::size_t command_overhead = key_bytes_max + 256;

}  // namespace

raft::NodeOptions node_options(const Options& flags, const std::string& data,
                               const raft::LogWriter& log) {
  raft::NodeOptions options;
  options.id = flags.node;
  options.data_dir = data;
  options.store_dirs = {data + "/kv"};
  options.listen = to_string(flags.raft);
  options.advertise = flags.advertise_raft;
  if (flags.tls && !flags.tls->authority.empty()) options.tls = flags.tls;
  options.trusts_network = flags.is_insecure;
  options.log_level = flags.log.levels.lowest();
  options.log = log.sink();
  return options;
}

raft::GroupOptions group_options(const Options& flags, raft::Founding founding,
                                 const std::string& http_address) {
  raft::GroupOptions options;
  options.founding = std::move(founding);
  options.founding.adds_backup_age = !flags.keep_ttls;
  options.attributes = http_address;
  // The other founders tell their HTTP addresses once the cluster has a leader.
  for (raft::InitialMember& member : options.founding.initial_members) {
    if (member.id == flags.node) member.attributes = options.attributes;
  }
  options.machine_version = machine_version;
  // The cache's versions 4 to 6 came with libraft's versions 3 to 5.
  if (const auto held = flags.hold_version) {
    options.hold_version = {std::min(*held - 1, raft::newest_library_version), *held};
  }
  options.integrity.compare = true;
  options.integrity.compare_every = flags.compare_every;
  options.integrity.heal = true;
  options.priority = flags.priority;
  options.probe_members = true;
  options.thrifty = !flags.send_to_all;
  options.hand_over_when_slow = !flags.keep_slow_leader;
  options.timing.heartbeat = flags.heartbeat;
  options.timing.election_timeout = flags.election_timeout;
  options.limits.command_bytes_max =
      std::max(options.limits.command_bytes_max, flags.value_bytes_max + command_overhead);
  options.limits.log_cache_bytes = flags.log_cache_bytes;
  options.retention = flags.retention;
  // A restart replays at most three million entries for each GB of the snapshot.
  options.retention.snapshot_bytes_per_entry = 512;
  return options;
}

}  // namespace kv
