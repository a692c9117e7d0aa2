#include "sandbox/wait.hpp"

#include <thread>

namespace raft::sandbox {

bool wait_until(const std::function<bool()>& is_so, std::chrono::seconds at_most) {
  const auto end = std::chrono::steady_clock::now() + at_most;
  while (!is_so()) {
    if (std::chrono::steady_clock::now() > end) return false;
    std::this_thread::sleep_for(std::chrono::microseconds(200));
  }
  return true;
}

}  // namespace raft::sandbox
