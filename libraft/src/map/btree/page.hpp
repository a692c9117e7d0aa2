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
  asm volatile("");  // Without this, g++ drops calls to a function that only prefetches.
}

/// The reference count of a page or blob. Any thread may hold references.
class Counted {
 public:
  /// Adds a reference. Relaxed ordering suffices, because the caller already keeps the object
  /// alive.
  void retain() const { references_.fetch_add(1, std::memory_order_relaxed); }
  /// Drops a reference, and returns true if it was the last. The memory order makes this thread's
  /// reads happen before another thread changes or deletes the object.
  bool release() const { return references_.fetch_sub(1, std::memory_order_acq_rel) == 1; }
  /// Whether more than one reference exists. If not, the acquire load ensures that all accesses
  /// through released references happen before this call.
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

/// Values longer than this are stored in a Blob, so that copying a page does not copy them.
constexpr std::size_t inline_value_bytes_max = 64;

/// Holds the bytes of one long value. The length is stored in the cell that points to the blob.
class Blob : public Counted {
 public:
  static BlobPtr make(BytesView value);
  char* bytes() { return reinterpret_cast<char*>(this + 1); }
};

/// A non-owning view of a key with its value (in a leaf) or its child (in an inner page).
struct Cell {
  BytesView key{};
  BytesView value{};
  Blob* blob = nullptr;  ///< Holds the value if it is too long to be stored in the page.
  Page* child = nullptr;
};

/// Returns the length of the common prefix of two keys.
std::size_t common_length(BytesView one, BytesView other);

/// Returns the key under which a parent lists a leaf. It is the shortest prefix of the leaf's first
/// key that sorts after the previous key: "carrot" after "cabbage" gives "car". This keeps most
/// long keys out of the inner pages.
inline BytesView leaf_separator(BytesView first_key, BytesView previous_key) {
  return first_key.substr(0, common_length(first_key, previous_key) + 1);
}

/// Replaces `removed` cells of a page, starting at index `at`, with `added`. The keys must stay
/// sorted, and the added cells must not point into that page.
struct Edit {
  std::size_t at = 0;
  std::size_t removed = 0;
  std::span<const Cell> added{};
};

/// A page holds a reference to each of its blobs or children. A child's key is a lower bound of all
/// keys in its subtree. An inner page's first key is either empty, or equals the key under which
/// its parent lists the page.
class Page : public Counted {
 public:
  /// The minimum number of cells in an inner page, even if the keys are very long. This bounds the
  /// tree's height.
  static constexpr std::size_t cells_min = 2;

  struct Position {
    std::size_t at = 0;     ///< The first cell whose key is not less than the searched key.
    bool is_equal = false;  ///< Whether the key of cell `at` equals the searched key.
  };
  enum class Fit { fits, overflows, underflows };

  /// The sizes of sorted cells, for a caller that collects them one at a time.
  struct Load {
    /// Returns the load with one more cell. `first_key` is the key of the first cell.
    Load with(const Cell& cell, BytesView first_key) const;

    std::size_t cells = 0;
    std::size_t prefix_bytes = 0;  ///< The length of the keys' common prefix.
    std::size_t whole_bytes = 0;   ///< What the cells would take with their whole keys.
  };

  /// Whether one page can hold these sorted cells. Always true if they are too few to be split.
  static bool can_hold(std::span<const Cell> cells);
  static bool can_hold(const Load& load);
  /// Creates a page that holds `cells`, which must satisfy can_hold(). `height` is 0 for a leaf.
  static PagePtr make(std::size_t height, std::span<const Cell> cells);
  PagePtr copy() const;
  ~Page();

  std::size_t height() const { return header_.height; }
  bool is_leaf() const { return height() == 0; }
  std::size_t size() const { return header_.size; }

  Position search(BytesView key) const;
  /// Returns the index of the child whose key range contains `key`. The key must be within this
  /// inner page's own range.
  std::size_t route(BytesView key) const;

  /// Returns the common prefix of the page's keys, which is stored only once. A full key is
  /// prefix() followed by suffix().
  BytesView prefix() const { return {bytes() + sizeof(Page), header_.prefix_bytes}; }
  BytesView suffix(std::size_t at) const;
  BytesView value(std::size_t at) const;
  Page* child(std::size_t at) const;
  /// Returns the value or child of cell `at`. The returned Cell has an empty `key`.
  Cell content(std::size_t at) const;

  /// Starts to load the page into the processor's cache.
  void prefetch() const;

  /// Whether the edit can be applied in place, or the page would be too full or too empty.
  Fit fit(const Edit& edit) const;
  /// Whether `edit` inserts directly after the previous insertion, as happens when keys are
  /// inserted in ascending order.
  bool continues_run(const Edit& edit) const;

  // The functions below change the page, so no other tree may share it. None of them allocates.

  /// Applies `edit` in place. The result must fit in the page.
  void apply(const Edit& edit);
  void set_child(std::size_t at, const PagePtr& page);
  /// Overwrites a value in place. Returns false if the sizes differ or the blob is shared. The new
  /// value may overlap the old one.
  bool try_overwrite(std::size_t at, BytesView value);
  /// Records the index after the last inserted cell, for continues_run().
  void set_run_end(std::size_t at) { header_.run_end = static_cast<std::uint16_t>(at); }

 private:
  struct Slot;
  struct Header {
    std::uint32_t capacity = 0;  // The bytes of the whole allocation.
    std::uint16_t prefix_bytes = 0;
    std::uint16_t size = 0;
    std::uint16_t run_end = 0;  // The index after the last inserted cell, or 0 if unknown.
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
