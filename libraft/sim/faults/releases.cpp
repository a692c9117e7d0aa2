#include "sim/faults/releases.hpp"

#include <algorithm>
#include <chrono>

#include "core/random.hpp"

namespace raft::sim {

bool has_earlier_machine(const Subject& subject) {
  return subject.durable_machine ? bool{subject.earlier_durable_machine}
                                 : bool{subject.earlier_machine};
}

ClusterVersion newer_release(const Subject& subject) {
  return {newest_library_version, subject.machine_version};
}

ClusterVersion earlier_release(const Subject& subject, const Profile& profile) {
  const std::uint32_t machine = subject.machine_version - 1;
  if (machine == 0) return {};
  // A state machine version above 1 requires at least library version 2.
  return {std::max(profile.earlier_library, machine == 1 ? 1U : 2U), machine};
}

std::uint32_t version_needed_by(BytesView command, const Subject& subject,
                                const StateMachine& machine) {
  const std::uint32_t declared = subject.version_of ? subject.version_of(command) : 1;
  try {
    return std::max(declared, machine.known_commands().version_of(command).value_or(1));
  } catch (...) {
    return declared;  // libraft refuses such a command as unknown.
  }
}

Schedule draw_upgrades(const Profile& profile, Duration end) {
  core::Random random(profile.seed * 16 + 13);
  const auto within = [&](Duration longest) {
    const auto micros = std::chrono::duration_cast<std::chrono::microseconds>(longest).count();
    return std::chrono::microseconds(random.between(0, static_cast<std::uint64_t>(micros) + 1));
  };
  Schedule schedule;
  const auto add = [&](Duration at, ActionKind kind, std::uint64_t node) {
    schedule.push_back({at, kind, NodeId{node}, NodeId{}, random.between(0, 300)});
  };
  for (std::uint64_t node = 1; node <= profile.nodes; ++node) {
    Duration at = within(end / 2);
    add(at, ActionKind::upgrade, node);
    if (random.between(0, 3) != 0) continue;
    at += within(end / 8);
    add(at, ActionKind::downgrade, node);
    add(at + within(end / 8), ActionKind::upgrade, node);
  }
  const Duration at = within(end);
  add(at, ActionKind::downgrade, random.between(0, profile.nodes + 1));
  return schedule;
}

}  // namespace raft::sim
