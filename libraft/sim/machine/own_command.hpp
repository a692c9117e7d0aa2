// The simulator's own commands, which never reach the state machine under test. They let the
// simulator propose unique commands of any size, whatever that machine accepts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include <libraft/types.hpp>

namespace raft::sim {

inline constexpr BytesView own_command_mark = "\xff(simulator)";

/// Returns a command that is padded to at least `bytes`. `number` makes it unique.
inline Bytes own_command(std::uint64_t number, std::size_t bytes = 0) {
  Bytes command = Bytes(own_command_mark) + std::to_string(number);
  if (command.size() < bytes) command.resize(bytes, '.');
  return command;
}

inline bool is_own_command(BytesView command) { return command.starts_with(own_command_mark); }

/// Stands for a call of on_time() in a list of commands.
inline constexpr BytesView time_call = "\xff(simulator) on_time()";

}  // namespace raft::sim
