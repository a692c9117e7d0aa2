// kvctl's failures and exit codes. Scripts rely on the codes, which docs/server/kvctl.md lists.
#pragma once

#include <cstdint>
#include <stdexcept>
#include <string>

namespace kvctl {

enum class Exit : std::uint8_t {
  success = 0,
  absent = 1,
  usage = 2,
  condition_failed = 3,
  unavailable = 4,
  unknown_outcome = 5,
  denied = 6,
  refused = 7,
  unhealthy = 8,
  file = 9,
  // `lock` passes on the codes of a program, so its own avoid the small ones.
  lock_taken = 75,
  lock_lost = 76,
  not_executable = 126,
  no_such_program = 127,
};

struct Failure : std::runtime_error {
  Failure(Exit code, const std::string& message) : std::runtime_error(message), exit(code) {}
  Exit exit;
};

struct ForeignServer : Failure {
  explicit ForeignServer(const std::string& address)
      : Failure(Exit::refused, address + " is not a kvserver; correct --urls or KV_URLS") {}
};

}  // namespace kvctl
