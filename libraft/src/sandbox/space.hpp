// A disk that is full for the files of one folder.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace raft::sandbox {

/// While it lives, the files below `folder` can grow by `room` bytes in all. A write that needs
/// more is cut short, and the next one fails with ENOSPC. Removing a file frees nothing.
class Shortage {
 public:
  Shortage(std::string folder, std::uint64_t room);
  ~Shortage();
  Shortage(const Shortage&) = delete;
  Shortage& operator=(const Shortage&) = delete;

  /// For system_calls.cpp: how many of the bytes can be written at `offset`, or else where the
  /// descriptor stands. Takes their room.
  static std::uint64_t allow(int descriptor, std::optional<std::uint64_t> offset,
                             std::uint64_t bytes);

 private:
  const std::string folder_;
  std::uint64_t room_;  ///< One mutex guards that of all shortages.
};

}  // namespace raft::sandbox
