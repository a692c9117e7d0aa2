#include "core/progress.hpp"

#include <algorithm>

namespace raft::core {
namespace {

constexpr std::size_t window_min = std::size_t{64} << 10;
constexpr std::size_t window_at_start = std::size_t{1} << 20;

}  // namespace

Inflight::Inflight(std::size_t bytes_max, std::size_t appends_max, Duration slow)
    : appends_max_(appends_max),
      bytes_max_(bytes_max),
      window_(std::min(window_at_start, bytes_max)),
      slow_(slow) {}

std::optional<Instant> Inflight::oldest() const {
  if (appends_.empty()) return std::nullopt;
  return appends_.front().sent;
}

bool Inflight::is_prompt(Duration time, Instant now) const {
  if (last_slow_ && now - *last_slow_ < time) return false;
  return appends_.empty() || now - appends_.front().sent <= slow_;
}

void Inflight::sent(Index last, std::size_t bytes, Instant now) {
  appends_.push_back({last, bytes, now});
  bytes_ += bytes;
}

void Inflight::acknowledged(Index match, Instant now) {
  const bool was_full = is_full();
  if (appends_.empty() || appends_.front().last > match) return;
  if (now - appends_.front().sent > slow_) last_slow_ = now;
  while (!appends_.empty() && appends_.front().last <= match) {
    bytes_ -= appends_.front().bytes;
    answered_ = appends_.front().sent;
    appends_.pop_front();
  }
  const Duration took = now - answered_;
  if (took > slow_) {
    window_ = std::max(window_ / 2, std::min(window_min, bytes_max_));
  } else if (was_full && took < slow_ / 2) {
    window_ = std::min(window_ * 2, bytes_max_);
  }
}

void Inflight::clear() {
  appends_.clear();
  bytes_ = 0;
}

Progress::Progress(PeerSession with, Index from, Inflight limits, Instant now)
    : session(with), next(from), inflight(std::move(limits)), contact(now) {}

void Progress::restart(PeerSession with) {
  session = with;
  acked_round = ReadRound{};
  commit_sent = Index{};
  shown = Index{};
  copy_barrier.reset();
  catch_up.reset();  // The peer may have lost data meanwhile.
  become_probe();
}

bool Progress::accepted(Index upto, Index base, Index commit, Instant now) {
  shown = std::max(shown, upto);
  if (upto > match) {
    match = upto;
    next = std::max(next, upto.next());
    snapshot.forget_failures();
  }
  inflight.acknowledged(match, now);
  const State before = state;
  if (state == State::probe) {
    become_replicate();
  } else if (state == State::snapshot && match >= base &&
             (!offered || match >= offered->meta.last.index)) {
    // The snapshot was installed, or the peer's log reaches this log's base again.
    become_replicate();
  } else if (state == State::snapshot && offered && match >= offered->meta.last.index) {
    // The snapshot was installed, but this log has been compacted beyond it: another must follow.
    become_probe();
  }
  if (state == State::replicate && has_caught_up(commit)) {
    snapshot.release_all_entries();
  } else {
    snapshot.release_entries(match);
  }
  return state == State::replicate && before != State::replicate;
}

void Progress::become_probe() {
  // Entries up to `match` are known to be there.
  if (state == State::snapshot || match.value > 0) next = match.next();
  state = State::probe;
  probed = Index{};
  spare.for_appends = false;
  paused = false;
  fetching = false;
  offered.reset();
  inflight.clear();
}

void Progress::become_replicate() {
  state = State::replicate;
  next = match.next();
  paused = false;
  fetching = false;
  offered.reset();
  inflight.clear();
}

void Progress::become_snapshot() {
  state = State::snapshot;
  spare.for_appends = false;
  paused = false;
  fetching = false;
  offered.reset();
  inflight.clear();
}

}  // namespace raft::core
