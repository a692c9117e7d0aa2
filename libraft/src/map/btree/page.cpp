// The memory layout of a B-tree page. `prefix` is common to all keys in the page. Each key has a
// fixed-size slot that points to a cell, which holds the rest of the key and its payload.
//
// page    := Page prefix padding slot* gap cell*
// cell    := suffix payload
// payload := value | address_of_blob value_bytes:u32 | address_of_child
//
// Slots are in the order of their keys. Cells are in the reverse order, with no gaps between them,
// so each cell ends where the previous slot's cell begins, and appending a key moves nothing.
#include "map/btree/page.hpp"

#include <endian.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <new>

#include "util/assert.hpp"

namespace raft::btree {

struct Page::Slot {
  // 24 bits suffice for an offset: a page has 1 KiB, or holds at most three keys of 64 KiB.
  static constexpr std::uint32_t begin_mask = (1U << 24) - 1;
  static constexpr std::uint32_t payload_mask = (1U << 7) - 1;
  static_assert(inline_value_bytes_max <= payload_mask);

  Slot moved_to(std::size_t offset) const {
    Slot moved = *this;
    moved.begin = offset & begin_mask;
    return moved;
  }

  // The first four bytes of the key after the page's common prefix. They decide most comparisons.
  std::uint32_t head;
  std::uint32_t begin : 24;  // The offset of the cell in the page.
  std::uint32_t payload_bytes : 7;
  std::uint32_t has_blob : 1;
};

namespace {

// The page size, chosen so that a page plus glibc's header is 1 KiB. Larger pages are slower to
// load, modify and copy.
constexpr std::size_t page_bytes = 1016;
// A new page is allocated with at most this many times the bytes that it needs. This saves memory
// on pages with few cells.
constexpr std::size_t growth_max = 3;
// A page that becomes less full than this percentage is merged with a sibling. The value is below
// 50, because pages are only half full after a split.
constexpr std::size_t fill_percent_min = 37;

constexpr std::size_t address_bytes = sizeof(void*);

template <class T>
T load(const char* from) {
  T value;
  std::memcpy(&value, from, sizeof(T));  // NOLINT(bugprone-sizeof-expression): T may be a pointer.
  return value;
}

template <class T>
void store(char* to, T value) {
  std::memcpy(to, &value, sizeof(T));  // NOLINT(bugprone-sizeof-expression): T may be a pointer.
}

// Packs the first four bytes of a key suffix into an integer for fast comparison. Unless two such
// integers are equal, they sort in the same order as their suffixes.
std::uint32_t head_of(BytesView suffix) {
  std::array<char, sizeof(std::uint32_t)> padded{};
  const bool is_short = suffix.size() < padded.size();
  if (is_short) std::ranges::copy(suffix, padded.begin());
  return be32toh(load<std::uint32_t>(is_short ? padded.data() : suffix.data()));
}

BytesView common_prefix(std::span<const Cell> cells) {
  if (cells.empty()) return {};
  const BytesView first = cells.front().key;
  return first.substr(0, common_length(first, cells.back().key));
}

std::size_t slots_offset(std::size_t prefix_bytes) {
  constexpr std::size_t alignment = alignof(std::uint32_t);
  return (sizeof(Page) + prefix_bytes + alignment - 1) / alignment * alignment;
}

std::size_t payload_bytes_of(const Cell& cell) {
  if (cell.child != nullptr) return address_bytes;
  return cell.blob != nullptr ? address_bytes + sizeof(std::uint32_t) : cell.value.size();
}

void retain_referenced(const Cell& cell) {
  if (cell.blob != nullptr) cell.blob->retain();
  if (cell.child != nullptr) cell.child->retain();
}

void release_referenced(const Cell& cell) {
  if (cell.blob != nullptr) intrusive_ptr_release(cell.blob);
  if (cell.child != nullptr) intrusive_ptr_release(cell.child);
}

}  // namespace

std::size_t common_length(BytesView one, BytesView other) {
  constexpr std::size_t block = 256;  // Comparing whole blocks (memcmp) speeds up long keys.
  const std::size_t shorter = std::min(one.size(), other.size());
  std::size_t at = 0;
  while (at + block <= shorter && one.substr(at, block) == other.substr(at, block)) at += block;
  while (at < shorter && one[at] == other[at]) ++at;
  return at;
}

// --- allocation ---

BlobPtr Blob::make(BytesView value) {
  BlobPtr blob(new (::operator new(sizeof(Blob) + value.size())) Blob);
  value.copy(blob->bytes(), value.size());  // With g++ 12, std::ranges::copy() goes byte by byte.
  return blob;
}

void intrusive_ptr_release(Blob* blob) {
  if (blob->release()) ::operator delete(blob);
}

void intrusive_ptr_release(Page* page) {
  if (!page->release()) return;
  page->~Page();
  ::operator delete(page);
}

bool Page::can_hold(std::span<const Cell> cells) {
  return cells.size() < 2 * cells_min || bytes_for(cells) <= page_bytes;
}

bool Page::can_hold(const Load& load) {
  const std::size_t cell_bytes = load.whole_bytes - load.cells * load.prefix_bytes;
  return load.cells < 2 * cells_min || slots_offset(load.prefix_bytes) + cell_bytes <= page_bytes;
}

Page::Load Page::Load::with(const Cell& cell, BytesView first_key) const {
  const BytesView prefix = cells == 0 ? cell.key : first_key.substr(0, prefix_bytes);
  return {.cells = cells + 1,
          .prefix_bytes = common_length(prefix, cell.key),
          .whole_bytes = whole_bytes + bytes_for(cell, 0)};
}

PagePtr Page::make(std::size_t height, std::span<const Cell> cells) {
  const BytesView prefix = common_prefix(cells);
  const std::size_t needed = bytes_for(cells);
  const std::size_t capacity = std::max(needed, std::min(growth_max * needed, page_bytes));
  PagePtr page = allocate({.capacity = static_cast<std::uint32_t>(capacity),
                           .prefix_bytes = static_cast<std::uint16_t>(prefix.size()),
                           .height = static_cast<std::uint8_t>(height)});
  prefix.copy(page->bytes() + sizeof(Page), prefix.size());
  for (const Cell& cell : cells) page->insert(page->size(), cell);
  return page;
}

PagePtr Page::copy() const {
  PagePtr page = allocate(header_);
  std::copy(bytes() + sizeof(Page), bytes() + header_.capacity, page->bytes() + sizeof(Page));
  for (std::size_t at = 0; at < size(); ++at) retain_referenced(content(at));
  return page;
}

Page::~Page() {
  for (std::size_t at = 0; at < size(); ++at) release_referenced(content(at));
}

PagePtr Page::allocate(const Header& header) {
  return new (::operator new(header.capacity)) Page(header);
}

std::size_t Page::bytes_for(std::span<const Cell> cells) {
  const std::size_t prefix_bytes = common_prefix(cells).size();
  std::size_t total = slots_offset(prefix_bytes);
  for (const Cell& cell : cells) total += bytes_for(cell, prefix_bytes);
  return total;
}

std::size_t Page::bytes_for(const Cell& cell, std::size_t prefix_bytes) {
  return sizeof(Slot) + cell.key.size() - prefix_bytes + payload_bytes_of(cell);
}

// --- reading ---

Page::Position Page::search(BytesView key) const {
  if (const int order = key.substr(0, header_.prefix_bytes).compare(prefix()); order != 0) {
    return {order < 0 ? 0 : size(), false};
  }
  key.remove_prefix(header_.prefix_bytes);
  const std::uint32_t head = head_of(key);
  const Slot* const all = slots();
  // This binary search over Slot::head is branchless, since a branch would often be mispredicted.
  std::size_t low = 0;
  for (std::size_t left = size(); left > 0; left /= 2) {
    low += static_cast<std::size_t>(all[low + left / 2].head < head) * (left - left / 2);
  }
  std::size_t high = low;
  while (high < size() && all[high].head == head) ++high;
  while (low < high) {
    const std::size_t middle = (low + high) / 2;
    const int order = key.compare(suffix(middle));
    if (order == 0) return {middle, true};
    if (order < 0) {
      high = middle;
    } else {
      low = middle + 1;
    }
  }
  return {low, false};
}

std::size_t Page::route(BytesView key) const {
  const auto [at, is_equal] = search(key);
  return is_equal ? at : at - 1;
}

BytesView Page::suffix(std::size_t at) const {
  return {bytes() + slots()[at].begin, bytes() + payload_of(at)};
}

BytesView Page::value(std::size_t at) const { return content(at).value; }

Page* Page::child(std::size_t at) const { return load<Page*>(bytes() + payload_of(at)); }

Cell Page::content(std::size_t at) const {
  if (!is_leaf()) return {.child = child(at)};
  const Slot& slot = slots()[at];
  const char* const payload = bytes() + payload_of(at);
  if (slot.has_blob == 0) return {.value = {payload, slot.payload_bytes}};
  Blob* const blob = load<Blob*>(payload);
  return {.value = {blob->bytes(), load<std::uint32_t>(payload + address_bytes)}, .blob = blob};
}

// Prefetches the page into the CPU cache. Assumes a page of full size, because reading the capacity
// would itself miss the cache. Prefetching addresses beyond the page does no harm.
void Page::prefetch() const {
  constexpr std::size_t line_bytes = 64;
  for (std::size_t offset = 0; offset < page_bytes + line_bytes; offset += line_bytes) {
    fetch_line(bytes() + offset);
  }
}

// --- changing ---

Page::Fit Page::fit(const Edit& edit) const {
  std::size_t used = used_bytes() - edit.removed * sizeof(Slot) -
                     (end_of(edit.at) - end_of(edit.at + edit.removed));
  for (const Cell& cell : edit.added) {
    if (!cell.key.starts_with(prefix())) return Fit::overflows;
    used += bytes_for(cell, header_.prefix_bytes);
  }
  if (used > header_.capacity) return Fit::overflows;
  const bool is_sparse = size() - edit.removed + edit.added.size() < cells_min ||
                         100 * used < fill_percent_min * header_.capacity;
  return used < used_bytes() && is_sparse ? Fit::underflows : Fit::fits;
}

bool Page::continues_run(const Edit& edit) const {
  return header_.run_end != 0 && edit.at + edit.removed == header_.run_end;
}

void Page::apply(const Edit& edit) {
  for (std::size_t count = 0; count < edit.removed; ++count) erase(edit.at);
  std::size_t at = edit.at;
  for (const Cell& cell : edit.added) insert(at++, cell);
  if (edit.added.size() > edit.removed) {
    set_run_end(at);
  } else if (edit.at + edit.removed <= header_.run_end) {
    set_run_end(header_.run_end - edit.removed + edit.added.size());
  }
}

void Page::set_child(std::size_t at, const PagePtr& page) {
  Page* const former = child(at);
  page->retain();
  store(bytes() + payload_of(at), page.get());
  intrusive_ptr_release(former);
}

bool Page::try_overwrite(std::size_t at, BytesView value) {
  const Cell old = content(at);
  if (old.value.size() != value.size()) return false;
  if (old.blob != nullptr && old.blob->is_shared()) return false;
  char* const to = old.blob != nullptr ? old.blob->bytes() : bytes() + payload_of(at);
  std::char_traits<char>::move(to, value.data(), value.size());
  return true;
}

void Page::insert(std::size_t at, const Cell& cell) {
  const BytesView rest = cell.key.substr(header_.prefix_bytes);
  const std::size_t payload_bytes = payload_bytes_of(cell);
  const std::size_t cell_bytes = rest.size() + payload_bytes;
  RAFT_ASSERT(used_bytes() + sizeof(Slot) + cell_bytes <= header_.capacity);
  const std::size_t end = end_of(at);
  const std::size_t lowest = end_of(size());
  std::copy(bytes() + lowest, bytes() + end, bytes() + lowest - cell_bytes);
  Slot* const all = slots();
  for (std::size_t later = header_.size++; later > at; --later) {
    all[later] = all[later - 1].moved_to(all[later - 1].begin - cell_bytes);
  }
  all[at] = {head_of(rest), static_cast<std::uint32_t>(end - cell_bytes) & Slot::begin_mask,
             static_cast<std::uint32_t>(payload_bytes) & Slot::payload_mask, cell.blob != nullptr};

  rest.copy(bytes() + end - cell_bytes, rest.size());
  char* const payload = bytes() + end - payload_bytes;
  if (cell.child != nullptr) {
    store(payload, cell.child);
  } else if (cell.blob != nullptr) {
    store(payload, cell.blob);
    store(payload + address_bytes, static_cast<std::uint32_t>(cell.value.size()));
  } else {
    cell.value.copy(payload, payload_bytes);
  }
  retain_referenced(cell);
}

void Page::erase(std::size_t at) {
  release_referenced(content(at));
  Slot* const all = slots();
  const std::size_t end = end_of(at);
  const std::size_t cell_bytes = end - all[at].begin;
  std::copy_backward(bytes() + end_of(size()), bytes() + all[at].begin, bytes() + end);
  for (std::size_t later = at + 1; later < size(); ++later) {
    all[later - 1] = all[later].moved_to(all[later].begin + cell_bytes);
  }
  --header_.size;
}

// --- layout ---

const Page::Slot* Page::slots() const {
  return reinterpret_cast<const Slot*>(bytes() + slots_offset(header_.prefix_bytes));
}

Page::Slot* Page::slots() {
  return reinterpret_cast<Slot*>(bytes() + slots_offset(header_.prefix_bytes));
}

/// Returns the offset at which cell `at` ends. Cells are stored backwards from the page's end, so
/// this is where cell `at - 1` begins. For `at == size()`, it is the end of the free space.
std::size_t Page::end_of(std::size_t at) const {
  return at == 0 ? header_.capacity : slots()[at - 1].begin;
}

std::size_t Page::payload_of(std::size_t at) const {
  return end_of(at) - slots()[at].payload_bytes;
}

std::size_t Page::used_bytes() const {
  const std::size_t cell_bytes = header_.capacity - end_of(size());
  return slots_offset(header_.prefix_bytes) + size() * sizeof(Slot) + cell_bytes;
}

}  // namespace raft::btree
