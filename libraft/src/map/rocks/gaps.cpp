#include "map/rocks/gaps.hpp"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>
#include <vector>

#include "storage/rocks/rocks_common.hpp"

namespace raft::storage {
namespace {

constexpr std::size_t gap_bytes_max = std::size_t{8} << 20;  // Some 30,000 prefixes.
constexpr std::size_t gap_keys_max = 1024;
constexpr std::size_t gap_overhead = 200;
constexpr std::size_t gap_key_overhead = 80;

/// A scan in slices sees a key twice before it erases it. A key that stays longer ends its gap,
/// because keys in a gap are slower to read.
constexpr int gap_visits_max = 2;

/// Each stored key begins with a letter.
constexpr BytesView above_all_keys = "\xff";

class BatchKeys final : public rocksdb::WriteBatch::Handler {
 public:
  using Visitor = std::function<void(BytesView key, bool is_put)>;

  explicit BatchKeys(Visitor visit) : visit_(std::move(visit)) {}
  void Put(const rocksdb::Slice& key, const rocksdb::Slice&) override {
    visit_(to_view(key), true);
  }
  void Delete(const rocksdb::Slice& key) override { visit_(to_view(key), false); }

 private:
  Visitor visit_;
};

}  // namespace

Gaps::ByStart::iterator Gaps::find(BytesView key) {
  const auto after = gaps_.upper_bound(key);
  return after != gaps_.begin() && key < std::prev(after)->second.to ? std::prev(after)
                                                                     : gaps_.end();
}

bool Gaps::holds(BytesView key) const {
  const auto after = gaps_.upper_bound(key);
  return after != gaps_.begin() && key < std::prev(after)->second.to;
}

void Gaps::put(BytesView key) {
  const auto found = find(key);
  if (found == gaps_.end()) return;
  Gap& gap = found->second;
  if (!gap.keys.emplace(key, 0).second) return;
  if (gap.keys.size() > gap_keys_max) end_at(gap, gap.keys.rbegin()->first);
  charge(gap_key_overhead + key.size());
}

void Gaps::erase(BytesView key) {
  const auto found = find(key);
  if (found == gaps_.end()) return;
  auto& keys = found->second.keys;
  if (const auto place = keys.find(key); place != keys.end()) keys.erase(place);
}

BytesView Gaps::skip(BytesView from) {
  for (auto found = find(from); found != gaps_.end(); found = find(from)) {
    Gap& gap = found->second;
    gap.last_use = ++uses_;
    if (const auto key = gap.keys.lower_bound(from); key != gap.keys.end()) {
      if (++key->second <= gap_visits_max) return key->first;
      end_at(gap, key->first);
    }
    from = gap.to;
  }
  return from;
}

void Gaps::add(BytesView from, BytesView to) {
  if (to <= from) return;
  auto next = gaps_.upper_bound(from);
  const bool continues = next != gaps_.begin() && from <= std::prev(next)->second.to;
  Gap& gap = continues ? std::prev(next)->second : gaps_.try_emplace(next, Bytes(from))->second;
  gap.last_use = ++uses_;
  if (to <= gap.to) return;
  const std::size_t before = gap.to.size();
  gap.to = to;
  for (; next != gaps_.end() && next->first <= gap.to; next = gaps_.erase(next)) {
    gap.to = std::max(gap.to, next->second.to);
    gap.keys.merge(next->second.keys);
  }
  const std::size_t grown = gap.to.size() - std::min(before, gap.to.size());
  charge(grown + (continues ? 0 : gap_overhead + from.size()));
}

void Gaps::clear() {
  gaps_.clear();
  bytes_ = 0;
}

void Gaps::end_at(Gap& gap, BytesView key) {
  gap.to = key;
  gap.keys.erase(gap.keys.lower_bound(gap.to), gap.keys.end());
}

// Keeps half the limit, so that a recount is rare.
void Gaps::charge(std::size_t bytes) {
  bytes_ += bytes;
  if (bytes_ <= gap_bytes_max) return;
  std::vector<ByStart::iterator> by_use;
  for (auto each = gaps_.begin(); each != gaps_.end(); ++each) by_use.push_back(each);
  std::ranges::sort(by_use, std::greater(), [](auto each) { return each->second.last_use; });
  bytes_ = 0;
  for (const auto each : by_use) {
    std::size_t size = gap_overhead + each->first.size() + each->second.to.size();
    for (const auto& [key, visits] : each->second.keys) size += gap_key_overhead + key.size();
    if (bytes_ + size <= gap_bytes_max / 2) {
      bytes_ += size;
    } else {
      gaps_.erase(each);
    }
  }
}

// A search that begins during a write cannot know that batch's keys, so it adds no gap.
SharedGaps::Search::Search(SharedGaps& gaps, Bytes from)
    : gaps_(gaps), from_(std::move(from)), first_put_(above_all_keys) {
  const util::MutexLock lock(gaps_.mutex_);
  start_ = gaps_.gaps_.skip(from_);
  may_add_ = !gaps_.is_writing_;
  place_ = gaps_.searches_.insert(gaps_.searches_.end(), this);
}

SharedGaps::Search::~Search() {
  const util::MutexLock lock(gaps_.mutex_);
  gaps_.searches_.erase(place_);
}

Bytes SharedGaps::Search::start() const {
  const util::MutexLock lock(gaps_.mutex_);
  return std::min(start_, first_put_);
}

void SharedGaps::Search::found(BytesView key) {
  const util::MutexLock lock(gaps_.mutex_);
  if (may_add_) gaps_.gaps_.add(from_, std::min<BytesView>(key, first_put_));
}

void SharedGaps::begin_write(const rocksdb::WriteBatch& batch) {
  const util::MutexLock lock(mutex_);
  is_writing_ = true;
  note(batch, false);
}

void SharedGaps::end_write(const rocksdb::WriteBatch& batch, bool is_written) {
  const util::MutexLock lock(mutex_);
  is_writing_ = false;
  if (is_written && batch.HasDelete()) note(batch, true);
}

void SharedGaps::clear() {
  const util::MutexLock lock(mutex_);
  gaps_.clear();
  for (Search* search : searches_) search->may_add_ = false;
}

// A batch may erase a key and put it again, so the second pass repeats the puts.
void SharedGaps::note(const rocksdb::WriteBatch& batch, bool with_erasures) {
  if (gaps_.empty() && searches_.empty()) return;
  Gaps* const gaps = &gaps_;
  const std::list<Search*>* const searches = &searches_;
  BatchKeys keys([gaps, searches, with_erasures](BytesView key, bool is_put) {
    if (!is_put) return with_erasures ? gaps->erase(key) : void();
    gaps->put(key);
    for (Search* search : *searches) {
      if (search->from_ <= key && key < search->first_put_) search->first_put_ = key;
    }
  });
  batch.Iterate(&keys).PermitUncheckedError();
}

}  // namespace raft::storage
