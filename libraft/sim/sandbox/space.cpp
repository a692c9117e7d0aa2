#include "sim/sandbox/space.hpp"

#include <algorithm>
#include <atomic>
#include <mutex>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "sim/sandbox/system_calls.hpp"

namespace raft::sandbox {
namespace {

struct Shortages {
  std::mutex mutex;
  std::vector<Shortage*> all;
};

/// Never destroyed: a thread may write while the program exits.
Shortages& shortages() {
  static auto* const one = new Shortages;
  return *one;
}

/// False while no Shortage exists, so that allow() can skip the lock. This matters because every
/// write() in the program calls allow(), even from a signal handler.
std::atomic<bool> has_shortages{false};

}  // namespace

Shortage::Shortage(std::string folder, std::uint64_t room)
    : folder_(std::move(folder)), room_(room) {
  const std::lock_guard lock(shortages().mutex);
  shortages().all.push_back(this);
  has_shortages = true;
}

Shortage::~Shortage() {
  const std::lock_guard lock(shortages().mutex);
  std::erase(shortages().all, this);
  has_shortages = !shortages().all.empty();
}

std::uint64_t Shortage::allow(int descriptor, std::optional<std::uint64_t> offset,
                              std::uint64_t bytes) {
  struct stat status {};
  if (!has_shortages || ::fstat(descriptor, &status) != 0 || !S_ISREG(status.st_mode)) return bytes;
  const auto size = static_cast<std::uint64_t>(status.st_size);
  const auto position = static_cast<std::uint64_t>(::lseek(descriptor, 0, SEEK_CUR));
  const bool appends = (::fcntl(descriptor, F_GETFL) & O_APPEND) != 0;
  const std::uint64_t begin = appends ? size : offset.value_or(position);
  const std::uint64_t overwritten = std::min(bytes, size - std::min(size, begin));
  const std::string path = path_of(descriptor);
  const std::lock_guard lock(shortages().mutex);
  for (Shortage* const shortage : shortages().all) {
    if (!path.starts_with(shortage->folder_)) continue;
    const std::uint64_t growth = std::min(bytes - overwritten, shortage->room_);
    shortage->room_ -= growth;
    return overwritten + growth;
  }
  return bytes;
}

}  // namespace raft::sandbox
