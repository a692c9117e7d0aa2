#include "sim/sandbox/wait.hpp"

#include <ctime>
#include <thread>

namespace raft::sandbox {
namespace {

std::chrono::duration<double> processor_time() {
  return std::chrono::duration<double>(static_cast<double>(std::clock()) / CLOCKS_PER_SEC);
}

}  // namespace

TimeLimit::TimeLimit(std::chrono::seconds length) : end_(processor_time() + length) {}

bool TimeLimit::is_over() const { return processor_time() > end_; }

bool wait_until(const std::function<bool()>& is_so, std::chrono::seconds at_most) {
  const auto end = std::chrono::steady_clock::now() + at_most;
  while (!is_so()) {
    if (std::chrono::steady_clock::now() > end) return false;
    std::this_thread::sleep_for(std::chrono::microseconds(200));
  }
  return true;
}

}  // namespace raft::sandbox
