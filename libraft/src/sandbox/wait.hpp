// Waits in real time for a thread of the user's state machine.
#pragma once

#include <chrono>
#include <functional>

namespace raft::sandbox {

/// Polls until `is_so` returns true. False: it has not within about that time.
bool wait_until(const std::function<bool()>& is_so, std::chrono::seconds at_most);

}  // namespace raft::sandbox
