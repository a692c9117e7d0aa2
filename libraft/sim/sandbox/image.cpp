#include "sim/sandbox/image.hpp"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "util/phrases.hpp"

namespace raft::sandbox {
namespace {

constexpr std::size_t settled_page_bytes = 4096;
constexpr std::size_t sector_bytes = 512;

/// Zeroes random sectors of an append, because a disk writes sectors in any order. The first sector
/// is kept because it may hold earlier data. The last sector is kept to model a file system that
/// records the new size only after writing that sector. torn() models one that records it earlier.
void make_holes(Bytes& file, std::size_t from, core::Random& random) {
  for (std::size_t at = (from / sector_bytes + 1) * sector_bytes; at + sector_bytes < file.size();
       at += sector_bytes) {
    if (random.between(0, 2) == 0) file.replace(at, sector_bytes, sector_bytes, '\0');
  }
}

/// Zeroes the end of an append: ext4 may record a file's new size before it has written all data.
Bytes torn(Bytes file, std::size_t from, core::Random& random) {
  const std::size_t size = file.size();
  if (from == size) return file;
  const std::size_t sector = random.between(from / sector_bytes, (size - 1) / sector_bytes + 1);
  file.resize(std::max(from, sector * sector_bytes));
  file.resize(size, '\0');
  return file;
}

std::string loss_of_content(const Bytes& before, const Bytes& after) {
  const auto same = std::ranges::mismatch(before, after).in1 - before.begin();
  if (before.starts_with(after)) {
    return "has only " + std::to_string(same) + " of its " + std::to_string(before.size()) +
           " bytes";
  }
  return phrase::has_zeros + (" or older bytes, first at offset " + std::to_string(same));
}

}  // namespace

// Returns a file's content after a power cut. An unsynced append, including one to an emptied file,
// is cut at a random byte and may have holes. For any other change, each page independently keeps
// either its old or its new content.
Bytes settle(const Synced& synced, Bytes written, bool tears, core::Random& random) {
  if (synced.content == written) return written;
  const std::uint64_t outcome = random.between(0, tears ? 6 : 4);
  if (outcome == 0) return written;
  if (outcome == 1) return synced.content;
  if (synced.was_emptied || written.starts_with(synced.content)) {
    const std::size_t from = synced.was_emptied ? 0 : synced.content.size();
    if (outcome >= 4) return torn(std::move(written), from, random);
    written.resize(random.between(from, written.size() + 1));
    if (outcome == 2) make_holes(written, from, random);
    return written;
  }
  const std::size_t both = std::min(synced.content.size(), written.size());
  for (std::size_t at = 0; at < both; at += settled_page_bytes) {
    const std::size_t size = std::min(settled_page_bytes, both - at);
    if (random.between(0, 2) == 0) written.replace(at, size, synced.content, at, size);
  }
  return written;
}

std::vector<std::string> losses_between(const Items& before, const Items& after) {
  std::vector<std::string> losses;
  for (const auto& [path, item] : before) {
    const auto left = after.find(path);
    if (left == after.end()) {
      losses.push_back(path + " is gone: its folder was not synced");
    } else if (left->second.content != item.content) {
      losses.push_back(path + " " + loss_of_content(item.content, left->second.content));
    }
  }
  for (const auto& [path, item] : after) {
    if (!before.contains(path)) losses.push_back(path + " is back: its folder was not synced");
  }
  return losses;
}

}  // namespace raft::sandbox
