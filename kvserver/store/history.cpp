#include "kvserver/store/history.hpp"

#include <algorithm>
#include <utility>

namespace kv {
namespace {

// How many changes a page looks at, with the lock held: some tens of microseconds.
constexpr std::size_t looks_max = 1024;

// What a change takes beside its bytes, roughly.
constexpr std::size_t overhead_bytes = 200;

std::size_t size_of(const ChangedEntry& entry) {
  std::size_t size = 0;
  for (const Change& change : entry.changes) {
    size += overhead_bytes + change.key.size() + change.item.size();
  }
  return size;
}

}  // namespace

void ChangeHistory::begin(Index applied) {
  staged_.clear();
  std::deque<EntryPtr> old;  // Freed without the lock.
  const std::lock_guard lock(mutex_);
  std::swap(old, entries_);
  bytes_ = 0;
  forgotten_ = applied;
  if (on_publish_) on_publish_();
}

void ChangeHistory::add(ChangedEntry entry) {
  staged_.push_back(std::make_shared<const ChangedEntry>(std::move(entry)));
}

void ChangeHistory::publish() {
  if (staged_.empty()) return;
  const std::lock_guard lock(mutex_);
  for (EntryPtr& entry : staged_) {
    bytes_ += size_of(*entry);
    entries_.push_back(std::move(entry));
  }
  staged_.clear();
  while (bytes_ > bytes_max_ && entries_.size() > 1) {
    forgotten_ = entries_.front()->index;
    bytes_ -= size_of(*entries_.front());
    entries_.pop_front();
  }
  if (on_publish_) on_publish_();
}

std::optional<ChangeHistory::Page> ChangeHistory::read(Index from, const KeyFilter& filter,
                                                       std::size_t bytes) const {
  const std::lock_guard lock(mutex_);
  if (from <= forgotten_) return std::nullopt;
  const auto end = entries_.end();
  auto at = std::lower_bound(entries_.begin(), end, from, [](const EntryPtr& entry, Index index) {
    return entry->index < index;
  });
  Page page;
  std::size_t taken = 0;
  for (std::size_t looks = 0; at != end && looks < looks_max && taken < bytes; ++at) {
    const auto& changes = (*at)->changes;
    looks += changes.size();
    const auto passes = [&](const Change& change) { return filter.matches(change.key); };
    if (std::none_of(changes.begin(), changes.end(), passes)) continue;
    page.entries.push_back(*at);
    taken += size_of(**at);
  }
  page.at_end = at == end;
  page.next = page.at_end ? std::max(from, next_locked()) : (*at)->index;
  return page;
}

Index ChangeHistory::oldest() const {
  const std::lock_guard lock(mutex_);
  return forgotten_.next();
}

Index ChangeHistory::next() const {
  const std::lock_guard lock(mutex_);
  return next_locked();
}

Index ChangeHistory::next_locked() const {
  return entries_.empty() ? forgotten_.next() : entries_.back()->index.next();
}

void ChangeHistory::on_publish(std::function<void()> call) {
  const std::lock_guard lock(mutex_);
  on_publish_ = std::move(call);
}

}  // namespace kv
