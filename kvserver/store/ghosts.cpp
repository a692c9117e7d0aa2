// "j" page:u64 -> entry:u64{1..64}
//
// An entry is a key's hash, but for its two lowest bits: bit 0 is the queue that evicted the key,
// and bit 1 says that the key has returned. `page` is big-endian, and entries are little-endian.
// All constants here are parts of the format.
#include "kvserver/store/ghosts.hpp"

#include <algorithm>
#include <bit>
#include <utility>

#include <libraft/bytes.hpp>

namespace kv {
namespace {

constexpr BytesView journal_prefix = "j";
constexpr std::uint64_t queue_bit = 1;
constexpr std::uint64_t returned_bit = 2;

// The journal remembers three evictions for each ten keys. Its table is in memory also for a store
// on disk, and the upper bound keeps that at 32 MiB.
constexpr std::uint64_t remembered_min = 24;
constexpr std::uint64_t remembered_max = std::uint64_t{1} << 21;

// A slot of the table is 0, or holds the last entry that belongs there: the entry's number from 1
// on in the upper bits, below it the top bits of the hash, and the queue in bit 0.
constexpr int slot_number_shift = 20;

std::uint64_t fingerprint_of(std::uint64_t hash) {
  return hash >> (64 - slot_number_shift) & ~queue_bit;
}

std::size_t slot_of(std::uint64_t hash, std::size_t slots) { return hash >> 2 & (slots - 1); }

}  // namespace

// FNV-1a, and then a mix. Without that, the key's last bytes would barely affect the upper bits.
std::uint64_t Ghosts::hash_of(BytesView key) {
  std::uint64_t hash = 0xcbf29ce484222325;
  for (const char byte : key) hash = (hash ^ static_cast<unsigned char>(byte)) * 0x100000001b3;
  hash = (hash ^ (hash >> 32)) * 0x9e3779b97f4a7c15;
  return hash ^ hash >> 32;
}

void GhostJournal::add(BytesView key, Queue lost_by) {
  auto& lost = state_.ghosts.lost;
  if (++lost[lost_by] > wanted()) lost = {lost[probation] / 2, lost[proven] / 2};
  append((hash_of(key) & ~(queue_bit | returned_bit)) | lost_by);
}

std::optional<Ghosts::Return> GhostJournal::take(BytesView key) {
  const GhostState& ghosts = state_.ghosts;
  if (ghosts.entries == 0) return std::nullopt;
  build_table();
  const std::uint64_t hash = hash_of(key);
  const std::uint64_t slot = table_[slot_of(hash, table_.size())];
  const std::uint64_t number = slot >> slot_number_shift;
  // The table may still have entries of erased pages, which a restart would not bring back.
  const bool is_recent =
      number > ghosts.first_page * GhostState::page_entries && ghosts.entries - number < wanted();
  const std::uint64_t fingerprint = (slot - (number << slot_number_shift)) & ~queue_bit;
  if (!is_recent || fingerprint != fingerprint_of(hash)) return std::nullopt;
  append(hash | returned_bit);
  const Queue queue = (slot & queue_bit) == 0 ? probation : proven;
  const std::uint64_t all = ghosts.lost[probation] + ghosts.lost[proven];
  return Return{queue, all - ghosts.lost[queue], all};
}

void GhostJournal::save() {
  if (!std::exchange(is_page_changed_, false)) return;
  const std::uint64_t page = (state_.ghosts.entries - 1) / GhostState::page_entries;
  map_.put(numbered_key(journal_prefix, page), page_).value();
}

std::uint64_t GhostJournal::wanted() const {
  return std::clamp(state_.expiring / 10 * 3, remembered_min, remembered_max);
}

void GhostJournal::append(std::uint64_t entry) {
  build_table();
  replay(entry, ++state_.ghosts.entries);
  raft::util::Writer(page_).u64(entry);
  is_page_changed_ = true;
  if (state_.ghosts.entries % GhostState::page_entries == 0) close_page();
}

// Erases more pages than it adds, so that the journal follows a cache that shrinks.
void GhostJournal::close_page() {
  save();
  page_.clear();
  GhostState& ghosts = state_.ghosts;
  for (int erased = 0; erased < 4; ++erased) {
    if ((ghosts.first_page + 1) * GhostState::page_entries + wanted() > ghosts.entries) break;
    map_.erase(numbered_key(journal_prefix, ghosts.first_page++));
  }
  const std::uint64_t slots = std::max(std::bit_ceil(wanted() + wanted() / 2), GhostState().slots);
  if (slots > ghosts.slots || 4 * slots <= ghosts.slots) ghosts.slots = slots;
}

// The table changes its size only when a page is closed, so the map has all entries then.
void GhostJournal::build_table() {
  const GhostState& ghosts = state_.ghosts;
  if (table_.size() == ghosts.slots) return;
  table_ = std::vector<std::uint64_t>(ghosts.slots);
  std::uint64_t number = ghosts.first_page * GhostState::page_entries;
  map_.walk({journal_prefix}, [&](BytesView, BytesView page) {
    for (raft::util::Reader in(page); in.ok() && !in.done();) replay(in.u64(), ++number);
    if (number % GhostState::page_entries != 0) page_ = page;
    return true;
  });
}

void GhostJournal::replay(std::uint64_t entry, std::uint64_t number) {
  const std::uint64_t slot =
      number << slot_number_shift | fingerprint_of(entry) | (entry & queue_bit);
  table_[slot_of(entry, table_.size())] = (entry & returned_bit) != 0 ? 0 : slot;
}

}  // namespace kv
