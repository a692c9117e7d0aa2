// Turns the system's refusal of a thread into an error.
#pragma once

#include <system_error>
#include <thread>
#include <utility>

#include <libraft/error.hpp>

namespace raft::util {

/// Returns the Result of `start`, or `busy` if it throws because a thread cannot be started.
template <class Start>
auto with_threads(Start start) -> decltype(start()) {
  try {
    return start();
  } catch (const std::system_error& error) {
    if (error.code() != std::errc::resource_unavailable_try_again) throw;
    return Error{Errc::busy,
                 "cannot start a thread: the limit of threads or of memory is too low (ulimit -u, "
                 "TasksMax)"};
  }
}

template <class Function>
Result<std::thread> start_thread(Function function) {
  return with_threads([&]() -> Result<std::thread> { return std::thread(std::move(function)); });
}

}  // namespace raft::util
