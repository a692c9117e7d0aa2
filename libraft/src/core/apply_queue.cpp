#include "core/apply_queue.hpp"

#include <algorithm>

#include "util/assert.hpp"

namespace raft::core {

// Hands out entries for applying once they are both committed and on this node's disk. If an
// unsynced entry were applied, a power cut could leave the state machine ahead of the log.
void ApplyQueue::hand_out_entries(const Log& log, const HardState& hard, Instant now,
                                  Ready& ready) {
  if (restoring_ || fetching_to_apply_) return;
  const Index end = std::min(hard.commit, log.stable());
  while (handed_out_ < end && unapplied_bytes_ < bytes_max_) {
    const std::size_t room = bytes_max_ - unapplied_bytes_;
    const Index first = handed_out_.next();
    if (first < log.memory_first()) {
      // Fetch at most half of `bytes_max_`, so that the next batch can be read from disk while this
      // one is applied. The + 1 keeps the size above zero.
      const std::size_t bytes = std::min(room, bytes_max_ / 2 + 1);
      ready.fetch.push_back({NodeId{}, first, std::min(end, log.memory_first().prev()), bytes,
                             hard.term, PeerSession{}});
      fetching_to_apply_ = true;
      return;
    }
    for (EntryPtr& entry : log.slice(first, end, room)) hand_out(std::move(entry), now, ready);
  }
}

void ApplyQueue::hand_out(EntryPtr entry, Instant now, Ready& ready) {
  handed_out_ = entry->index;
  unapplied_.push_back({entry->index, size_of(*entry), now});
  unapplied_bytes_ += size_of(*entry);
  ready.apply.push_back(std::move(entry));
}

void ApplyQueue::fetched(const LogFetch& fetch, std::vector<EntryPtr> entries, Instant now,
                         Ready& ready) {
  // Ignore the fetched entries if a snapshot has superseded them.
  if (restoring_ || fetch.first != handed_out_.next()) return;
  RAFT_ASSERT(!entries.empty(), "L3: a committed entry is nowhere: " + to_string(fetch.first));
  fetching_to_apply_ = false;
  for (EntryPtr& entry : entries) hand_out(std::move(entry), now, ready);
}

void ApplyQueue::applied(Index upto, Instant now, Duration election_timeout) {
  if (restoring_) {
    if (upto < *restoring_) return;
    restoring_.reset();
  }
  applied_ = std::max(applied_, upto);
  const std::optional<Instant> since = applying_since();
  const std::size_t before = unapplied_.size();
  while (!unapplied_.empty() && unapplied_.front().index <= upto) {
    unapplied_bytes_ -= unapplied_.front().bytes;
    unapplied_.pop_front();
  }
  if (!since) return;
  pace_.ended(std::min(*since, now), now, election_timeout, before - unapplied_.size());
}

void ApplyQueue::lose_machine(Ready& ready) {
  if (!restoring_) await_restore(no_restore_yet, ready);
}

void ApplyQueue::await_restore(Index upto, Ready& ready) {
  if (upto != no_restore_yet) handed_out_ = upto;
  unapplied_.clear();
  unapplied_bytes_ = 0;
  fetching_to_apply_ = false;
  ready.apply.clear();
  restoring_ = upto;
}

}  // namespace raft::core
