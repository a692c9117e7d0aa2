#include "replica/options_check.hpp"

#include <set>
#include <string>

#include "core/core.hpp"
#include "protocol/limits.hpp"
#include "replica/snapshots/transfer_limits.hpp"

namespace raft::replica {
namespace {

Error invalid(const std::string& what) { return {Errc::invalid_argument, what}; }

Result<void> check_timing(const Timing& timing, const core::Tuning& tuning) {
  if (timing.tick <= Duration{0} || timing.heartbeat < timing.tick ||
      timing.election_timeout / 3 < timing.heartbeat ||
      timing.election_timeout > core::lease_asked_max) {
    return invalid("timing: tick <= heartbeat, 3 heartbeats <= election timeout <= 1 minute");
  }
  if (tuning.snapshot_retry <= Duration{0} || tuning.snapshot_patience < tuning.snapshot_retry ||
      tuning.snapshot_patience > std::chrono::hours(24)) {
    return invalid("timing: 0 < snapshot retry <= snapshot patience <= 1 day");
  }
  return {};
}

Result<void> between(const char* name, std::size_t value, std::size_t min, std::size_t max) {
  if (value >= min && value <= max) return {};
  return invalid("limits." + std::string(name) + " is " + std::to_string(value) +
                 ", but must be from " + std::to_string(min) + " to " + std::to_string(max));
}

/// Appends in flight must leave room for other messages in a connection's send queue.
Result<void> check_limits(const Limits& limits, const core::Tuning& tuning) {
  constexpr std::size_t inflight_max = send_queue_bytes_max / 2;
  constexpr std::size_t any = ~std::size_t{0};
  for (const Result<void>& checked :
       {between("command_bytes_max", limits.command_bytes_max, 0, content_bytes_max),
        between("append_bytes_max", tuning.append_bytes_max, 0, content_bytes_max),
        between("inflight_bytes_max", tuning.inflight_bytes_max, 1, inflight_max),
        between("inflight_appends_max", tuning.inflight_appends_max, 1, any),
        between("uncommitted_bytes_max", limits.uncommitted_bytes_max, 1, any),
        between("apply_bytes_max", tuning.apply_bytes_max, 1, any),
        between("pending_proposals_max", limits.pending_proposals_max, 1, any),
        between("pending_reads_max", tuning.pending_reads_max, 1, any),
        between("snapshot_chunk_bytes", tuning.snapshot_chunk_bytes, 1, chunk_bytes_max),
        between("snapshot_window_bytes", tuning.snapshot_window_bytes.value_or(0), 0,
                std::size_t{1} << 30)}) {
    if (!checked) return checked;
  }
  return {};
}

Result<void> check_retention(const Retention& retention) {
  const std::uint32_t percent = retention.snapshot_log_percent;
  if (percent >= 10 && percent <= 100) return {};
  return invalid("retention.snapshot_log_percent is " + std::to_string(percent) +
                 ", but must be from 10 to 100");
}

Result<void> check_member(const std::string& name, const std::string& address,
                          const Bytes& attributes) {
  if (address.size() > address_bytes_max) {
    return invalid(name + "address has more than " + std::to_string(address_bytes_max) + " bytes");
  }
  if (attributes.size() > attributes_bytes_max) {
    return invalid(name + "attributes has more than " + std::to_string(attributes_bytes_max) +
                   " bytes");
  }
  return {};
}

}  // namespace

Result<void> check(const TunedOptions& options) {
  if (options.lease_reads && !options.check_quorum) {
    return invalid("lease_reads need check_quorum");
  }
  if (options.machine_version == 0) return invalid("machine_version begins at 1");
  if (options.hold_version && !options.hold_version->covers({})) {
    return invalid("both parts of hold_version begin at 1");
  }
  if (options.integrity.compare_every < Duration{0}) {
    return invalid("integrity.compare_every is negative");
  }
  if (const auto checked = check_timing(options.timing, options.tuning); !checked) return checked;
  if (const auto checked = check_limits(options.limits, options.tuning); !checked) return checked;
  if (const auto checked = check_retention(options.retention); !checked) return checked;
  if (const auto checked = check_member("", {}, options.attributes); !checked) return checked;
  if (options.founding.initial_members.size() > members_max) {
    return invalid("founding.initial_members has more than " + std::to_string(members_max));
  }
  std::set<NodeId> ids;
  for (const InitialMember& member : options.founding.initial_members) {
    const auto checked =
        check_member("founding.initial_members: ", member.address, member.attributes);
    if (!checked) return checked;
    if (!member.id) return invalid("founding.initial_members: ids begin at 1");
    if (!ids.insert(member.id).second) {
      return invalid("founding.initial_members names node " + to_string(member.id) + " twice");
    }
  }
  return {};
}

}  // namespace raft::replica
