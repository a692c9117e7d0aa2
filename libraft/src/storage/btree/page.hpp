// A page of the B+ tree: sorted cells in one allocation, which several trees may share.
#pragma once

#include <atomic>
#include <boost/smart_ptr/intrusive_ptr.hpp>
#include <cstddef>
#include <cstdint>
#include <span>

#include <libraft/types.hpp>

namespace raft::btree {

/// Starts to load an address into the processor's cache.
inline void fetch_line(const void* address) {
  __builtin_prefetch(address);
  asm volatile("");  // Else g++ drops the calls of a function that only prefetches.
}

/// The reference count of a page or blob. Any thread may hold references.
class Counted {
 public:
  /// Relaxed, because the caller already keeps the object alive.
  void retain() const { references_.fetch_add(1, std::memory_order_relaxed); }
  /// True for the last reference. Orders this thread's reads before a later change or deletion.
  bool release() const { return references_.fetch_sub(1, std::memory_order_acq_rel) == 1; }
  /// If false, all that former holders did with the object has happened before this call.
  bool is_shared() const { return references_.load(std::memory_order_acquire) > 1; }

 private:
  mutable std::atomic<std::uint32_t> references_{0};
};

class Blob;
class Page;
using BlobPtr = boost::intrusive_ptr<Blob>;
using PagePtr = boost::intrusive_ptr<Page>;
inline void intrusive_ptr_add_ref(const Counted* object) { object->retain(); }
void intrusive_ptr_release(Blob* blob);
void intrusive_ptr_release(Page* page);

/// A longer value lies in a blob, so that a copy of its page does not copy it.
constexpr std::size_t inline_value_bytes_max = 64;

/// The bytes of one value. Its cell knows how many there are.
class Blob : public Counted {
 public:
  static BlobPtr make(BytesView value);
  char* bytes() { return reinterpret_cast<char*>(this + 1); }
};

/// A key with its value in a leaf, or with a child in an inner page. It owns nothing.
struct Cell {
  BytesView key{};
  BytesView value{};
  Blob* blob = nullptr;  ///< Has the bytes of a value that is too long for a page.
  Page* child = nullptr;
};

/// How many bytes at the beginning of two keys are equal.
std::size_t common_length(BytesView one, BytesView other);

/// Puts `added` in the place of `removed` cells of a page, from index `at` on. The keys stay
/// sorted. The added cells do not point into that page.
struct Edit {
  std::size_t at = 0;
  std::size_t removed = 0;
  std::span<const Cell> added{};
};

/// Holds a reference to each of its blobs or children. The key of a child is a lower bound of the
/// keys below it; the first key of an inner page equals its own key in its parent, or is empty.
class Page : public Counted {
 public:
  /// Each inner page has so many cells, whatever their size, which bounds a tree's height.
  static constexpr std::size_t cells_min = 2;

  struct Position {
    std::size_t at = 0;     ///< The first cell whose key is not less.
    bool is_equal = false;  ///< Whether that cell has the key.
  };
  enum class Fit { fits, overflows, underflows };

  /// Whether sorted cells belong into one page. Those too few for two pages always do.
  static bool can_hold(std::span<const Cell> cells);
  /// Requires can_hold(). Leaves have height 0.
  static PagePtr make(std::size_t height, std::span<const Cell> cells);
  PagePtr copy() const;
  ~Page();

  std::size_t height() const { return header_.height; }
  bool is_leaf() const { return height() == 0; }
  std::size_t size() const { return header_.size; }

  Position search(BytesView key) const;
  /// The index of the child that covers a key, which this inner page must cover too.
  std::size_t route(BytesView key) const;

  /// The page stores once what all its keys begin with. A key is the prefix and its suffix.
  BytesView prefix() const { return {bytes() + sizeof(Page), header_.prefix_bytes}; }
  BytesView suffix(std::size_t at) const;
  BytesView value(std::size_t at) const;
  Page* child(std::size_t at) const;
  /// All of a cell but its key.
  Cell content(std::size_t at) const;

  /// Starts to load the page into the processor's cache.
  void prefetch() const;

  /// Whether the edit can be applied in place, or the page would be too full or too empty.
  Fit fit(const Edit& edit) const;
  /// Whether the edit inserts right after the last insertion, as ascending keys do.
  bool continues_run(const Edit& edit) const;

  // Only for a page that no other tree can reach. None of these allocates.

  /// Requires that the edit fits.
  void apply(const Edit& edit);
  void set_child(std::size_t at, const PagePtr& page);
  /// False if the sizes differ or the blob is shared. The new value may overlap the old one.
  bool try_overwrite(std::size_t at, BytesView value);
  /// Notes that the last insertion ended before this index.
  void set_run_end(std::size_t at) { header_.run_end = static_cast<std::uint16_t>(at); }

 private:
  struct Slot;
  struct Header {
    std::uint32_t capacity = 0;  // The bytes of the whole allocation.
    std::uint16_t prefix_bytes = 0;
    std::uint16_t size = 0;
    std::uint16_t run_end = 0;  // 0: unknown.
    std::uint8_t height = 0;
  };

  explicit Page(const Header& header) : header_(header) {}
  static PagePtr allocate(const Header& header);
  static std::size_t bytes_for(std::span<const Cell> cells);
  static std::size_t bytes_for(const Cell& cell, std::size_t prefix_bytes);

  void insert(std::size_t at, const Cell& cell);
  void erase(std::size_t at);

  const char* bytes() const { return reinterpret_cast<const char*>(this); }
  char* bytes() { return reinterpret_cast<char*>(this); }
  const Slot* slots() const;
  Slot* slots();
  std::size_t end_of(std::size_t at) const;
  std::size_t payload_of(std::size_t at) const;
  std::size_t used_bytes() const;

  Header header_;
};

}  // namespace raft::btree
