// Queries a store while another call into that store is interrupted.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

namespace raft::sandbox {

/// Runs the query on another thread, because it may need a mutex that the interrupted call holds.
class Probe {
 public:
  /// `question` may be called on any thread.
  explicit Probe(std::function<std::uint64_t()> question);
  /// Waits for the calls of `question` that are still blocked.
  ~Probe();
  Probe(const Probe&) = delete;
  Probe& operator=(const Probe&) = delete;

  /// Calls `question`. Returns nothing if it blocks or throws, since no other thread could get an
  /// answer at this moment either.
  std::optional<std::uint64_t> ask();

 private:
  struct Asking;

  const std::function<std::uint64_t()> question_;
  std::vector<std::unique_ptr<Asking>> asked_;
};

}  // namespace raft::sandbox
