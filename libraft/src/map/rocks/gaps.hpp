// Remembers where a disk map has no keys. RocksDB keeps a tombstone for each erased key until it
// merges files, and a seek reads them one by one. Without this, a queue would pay for all its
// earlier items at each look at its front.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>

#include <rocksdb/write_batch.h>

#include <libraft/types.hpp>
#include "util/mutex.hpp"

namespace raft::storage {

/// Ranges that scans have found empty, with the keys that were put into them since. Beyond a limit
/// in bytes, it forgets the ranges that were used least recently. One thread at a time.
class Gaps {
 public:
  void put(BytesView key);
  void erase(BytesView key);
  /// A scan from `from` has found nothing in front of `to`.
  void add(BytesView from, BytesView to);
  void clear();

  bool empty() const { return gaps_.empty(); }
  bool holds(BytesView key) const;
  /// The first place at or after `from` where a key may be. If a gap holds it, it was put there.
  BytesView skip(BytesView from);

 private:
  struct Gap {
    Bytes to;
    /// Clients keep writing to a prefix while it is deleted, and one such key must not end the gap.
    /// Each has its number of visits.
    std::map<Bytes, int, std::less<>> keys{};
    std::uint64_t last_use = 0;
  };
  using ByStart = std::map<Bytes, Gap, std::less<>>;

  ByStart::iterator find(BytesView key);
  void end_at(Gap& gap, BytesView key);
  void charge(std::size_t bytes);

  ByStart gaps_;  // They do not overlap.
  std::uint64_t uses_ = 0;
  std::size_t bytes_ = 0;  // At least what they take; exact after each eviction.
};

/// The gaps among the committed keys, for readers on any thread. They never hide a key from a
/// reader's snapshot: a put counts before its batch is written, and an erasure only afterwards.
class SharedGaps {
 public:
  /// One reader's search for its first key. Begin it before the snapshot or iterator is made.
  class Search {
   public:
    Search(SharedGaps& gaps, Bytes from);
    ~Search();
    Search(const Search&) = delete;
    Search& operator=(const Search&) = delete;

    /// Where to seek. Ask once the iterator exists.
    Bytes start() const;
    /// The iterator has nothing in front of this key.
    void found(BytesView key);

   private:
    friend class SharedGaps;

    SharedGaps& gaps_;
    const Bytes from_;
    // These belong to the mutex.
    Bytes start_;
    Bytes first_put_;  // The least key from `from_` on that was put meanwhile, or above all keys.
    bool may_add_ = false;
    std::list<Search*>::iterator place_;
  };

  /// The writer calls these around each batch.
  void begin_write(const rocksdb::WriteBatch& batch) RAFT_EXCLUDES(mutex_);
  void end_write(const rocksdb::WriteBatch& batch, bool is_written) RAFT_EXCLUDES(mutex_);
  void clear() RAFT_EXCLUDES(mutex_);

 private:
  void note(const rocksdb::WriteBatch& batch, bool with_erasures) RAFT_REQUIRES(mutex_);

  util::Mutex mutex_;
  Gaps gaps_ RAFT_GUARDED_BY(mutex_);
  std::list<Search*> searches_ RAFT_GUARDED_BY(mutex_);
  bool is_writing_ RAFT_GUARDED_BY(mutex_) = false;
};

}  // namespace raft::storage
