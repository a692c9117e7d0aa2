// Asks a store for a number in the middle of one of its own calls.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

namespace raft::sandbox {

/// Asks on another thread, because the answer may need a mutex that the interrupted call holds.
class Probe {
 public:
  /// `question` may be called on any thread.
  explicit Probe(std::function<std::uint64_t()> question);
  /// Waits for the questions that were blocked.
  ~Probe();
  Probe(const Probe&) = delete;
  Probe& operator=(const Probe&) = delete;

  /// Absent: the question has blocked or thrown, so no other thread could have an answer now.
  std::optional<std::uint64_t> ask();

 private:
  struct Asking;

  const std::function<std::uint64_t()> question_;
  std::vector<std::unique_ptr<Asking>> asked_;
};

}  // namespace raft::sandbox
