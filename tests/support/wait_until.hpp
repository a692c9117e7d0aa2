// How a test waits for another thread that gives no signal.
#pragma once

#include <chrono>
#include <stdexcept>
#include <string>
#include <thread>

namespace test_support {

/// Whether the condition comes to hold within that time. It is evaluated about once a millisecond.
template <class Condition>
[[nodiscard]] bool holds_within(std::chrono::milliseconds time, Condition condition) {
  const auto deadline = std::chrono::steady_clock::now() + time;
  while (!condition()) {
    if (std::chrono::steady_clock::now() >= deadline) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  return true;
}

/// Throws an exception that names the caller's line if the condition is still false after a minute.
template <class Condition>
void wait_until(Condition condition, const char* file = __builtin_FILE(),
                int line = __builtin_LINE()) {
  if (holds_within(std::chrono::minutes(1), condition)) return;
  throw std::runtime_error(std::string(file) + ":" + std::to_string(line) +
                           ": the condition is still false after a minute");
}

}  // namespace test_support
