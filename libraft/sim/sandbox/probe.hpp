// Queries a store while another call into that store is suspended.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

namespace raft::sandbox {

/// Queries an object while one of its calls is suspended. The query runs on another thread, because
/// it may need a mutex that the suspended call holds.
class Probe {
 public:
  /// `question` may be called on any thread.
  explicit Probe(std::function<std::uint64_t()> question);
  /// Waits for the calls of `question` that are still blocked.
  ~Probe();
  Probe(const Probe&) = delete;
  Probe& operator=(const Probe&) = delete;

  /// Calls `question` on another thread and returns its result, or nullopt if it blocks or throws.
  /// This shows what a real concurrent caller could observe at this moment.
  std::optional<std::uint64_t> ask();

 private:
  struct Asking;

  const std::function<std::uint64_t()> question_;
  std::vector<std::unique_ptr<Asking>> asked_;
};

}  // namespace raft::sandbox
