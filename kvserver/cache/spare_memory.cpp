#include "kvserver/cache/spare_memory.hpp"

#include <unistd.h>

#include <algorithm>
#include <fstream>

#include "kvserver/store/heap.hpp"

namespace kv {
namespace {

// Heap defragmentation (Store::repack()) stops after this many passes that free no memory. One pass
// is not enough: if the heap's gaps are small, the first pass only merges them, and the second pass
// frees pages.
constexpr unsigned futile_passes_max = 2;

}  // namespace

std::uint64_t SpareMemory::measure() const {
  std::uint64_t mapped = 0;
  std::uint64_t resident = 0;
  std::uint64_t of_files = 0;
  if (!(std::ifstream("/proc/self/statm") >> mapped >> resident >> of_files)) return 0;
  const std::uint64_t bytes = (resident - of_files) * static_cast<std::uint64_t>(::getpagesize());
  return bytes - std::min(bytes, store_.state().bytes);
}

SpareMemory::Next SpareMemory::step() {
  return uses_jemalloc() ? step_with_jemalloc() : step_with_glibc();
}

// jemalloc returns whole pages by itself, and no repacking wins back its rounding to size classes.
// So only the gaps within its pages count.
SpareMemory::Next SpareMemory::step_with_jemalloc() {
  if (!cursor_) {
    const std::uint64_t spare = measure();
    const std::uint64_t gaps = spare > allowance_ ? heap_gap_bytes().value_or(spare) : 0;
    if (gaps < margin()) {
      passes_ = 0;
      return Next::rest;
    }
    note_spare(gaps);
    begin_pass_unless_futile();
  }
  return repack() == Next::rest ? Next::rest : Next::go_on;
}

// Frees memory in two ways: repacking moves records to close small gaps in the heap, and trimming
// releases whole free pages. A trim is requested after every margin() repacked bytes.
SpareMemory::Next SpareMemory::step_with_glibc() {
  if (has_data_shrunk()) return Next::trim;
  const std::uint64_t spare = measure();
  const bool has_trimmed = !lowest_;
  lowest_ = std::min(lowest_.value_or(spare), spare);
  note_spare(spare);
  if (spare <= allowance_) {
    cursor_.reset();
    lowest_ = 0;
    passes_ = 0;
    return Next::rest;
  }
  if (has_trimmed && !cursor_) begin_pass_unless_futile();
  const Next next = spare >= *lowest_ + margin() ? Next::trim : repack();
  if (next == Next::trim) {
    lowest_.reset();
    moved_ = 0;
  }
  return next;
}

// Smaller changes in spare memory are ignored. A trim visits every gap of the heap and a pass every
// record, so a large store must get no more of them than a small one.
std::uint64_t SpareMemory::margin() const {
  return std::max(allowance_ / 5, store_.state().bytes / (uses_jemalloc() ? 16 : 8));
}

void SpareMemory::note_spare(std::uint64_t bytes) {
  if (std::max(bytes, settled_) - std::min(bytes, settled_) < margin()) return;
  settled_ = bytes;
  passes_ = 0;
}

void SpareMemory::begin_pass_unless_futile() {
  if (passes_ >= futile_passes_max) return;
  cursor_.emplace();
  ++passes_;
}

// Whether the data has shrunk enough to trim the heap again.
bool SpareMemory::has_data_shrunk() {
  const std::uint64_t bytes = store_.state().bytes;
  data_peak_ = std::max(data_peak_, bytes);
  if (data_peak_ - bytes < margin() / 4) return false;
  data_peak_ = bytes;
  return true;
}

SpareMemory::Next SpareMemory::repack() {
  const std::optional<std::size_t> moved = cursor_ ? store_.repack(*cursor_) : std::nullopt;
  if (!moved) return Next::rest;
  moved_ += *moved;
  if (cursor_->empty()) cursor_.reset();
  return cursor_ && moved_ < margin() ? Next::go_on : Next::trim;
}

}  // namespace kv
