#include "kvserver/cache/housekeeper.hpp"

#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <fstream>
#include <memory>
#include <utility>
#include <vector>

#include "kvserver/kv/features.hpp"

namespace kv {
namespace {

namespace asio = boost::asio;

constexpr raft::Duration look_interval = std::chrono::milliseconds(100);
// The longest pause between proposals. Keys expire only when an entry is applied, and the pause
// grows with the last proposal's latency, so one disk stall would otherwise delay expiry for long.
constexpr raft::Duration pause_max = std::chrono::milliseconds(500);
constexpr raft::Duration proposal_deadline = std::chrono::seconds(5);
constexpr raft::Duration marks_interval = std::chrono::milliseconds(25);

// The files are not rewritten to free less than this.
constexpr std::uint64_t dead_bytes_min = std::uint64_t{4} << 20;
// A shortage despite this much free space means that the node lacks file descriptors.
constexpr std::uint64_t ample_bytes = std::uint64_t{1} << 30;
// While the data is still shrinking, a rewrite is put off for this many calls of look().
constexpr unsigned shrinking_looks_max = 10;

// The limit on repacking passes that free nothing. With small gaps, the first pass only merges them
// and the second frees pages.
constexpr unsigned futile_passes_max = 2;

}  // namespace

bool DeadSpace::look(std::uint64_t bytes, bool is_short) {
  const bool is_shrinking = bytes < std::exchange(last_, bytes);
  note_peak(bytes);
  const bool is_worth_it = (is_short || bytes < peak_ / 2) && peak_ - bytes >= dead_bytes_min;
  looks_dead_ = is_worth_it ? looks_dead_ + 1 : 0;
  // Always rewrite when the disk becomes short of space: overwritten values waste space too, which
  // the data size does not show.
  const bool has_become_short = !std::exchange(was_short_, is_short) && is_short;
  if (!has_become_short && looks_dead_ < (is_shrinking ? shrinking_looks_max : 2)) return false;
  peak_ = bytes;
  return true;
}

std::uint64_t SpareMemory::measure() const {
  std::uint64_t mapped = 0;
  std::uint64_t resident = 0;
  std::uint64_t of_files = 0;
  if (!(std::ifstream("/proc/self/statm") >> mapped >> resident >> of_files)) return 0;
  const std::uint64_t bytes = (resident - of_files) * static_cast<std::uint64_t>(::getpagesize());
  return bytes - std::min(bytes, store_.state().bytes);
}

// Trimming locks the heap, so it is done after every `margin_` bytes instead of once at the end. It
// cannot release gaps smaller than a page; repacking closes those.
SpareMemory::Next SpareMemory::step() {
  if (has_data_shrunk()) return Next::trim;
  const std::uint64_t spare = measure();
  const bool has_trimmed = !lowest_;
  lowest_ = std::min(lowest_.value_or(spare), spare);
  if (std::max(spare, settled_) - std::min(spare, settled_) >= margin_) {
    settled_ = spare;
    passes_ = 0;
  }
  if (spare <= allowance_) {
    cursor_.reset();
    lowest_ = 0;
    passes_ = 0;
    return Next::rest;
  }
  if (has_trimmed && !cursor_ && passes_ < futile_passes_max) {
    cursor_.emplace();
    ++passes_;
  }
  const Next next = spare >= *lowest_ + margin_ ? Next::trim : repack();
  if (next == Next::trim) {
    lowest_.reset();
    moved_ = 0;
  }
  return next;
}

// Triggers a trim after each small drop in the data size. Trimming `allowance_` bytes at once would
// lock the heap for tens of milliseconds.
bool SpareMemory::has_data_shrunk() {
  const std::uint64_t bytes = store_.state().bytes;
  data_peak_ = std::max(data_peak_, bytes);
  if (data_peak_ - bytes < margin_ / 4) return false;
  data_peak_ = bytes;
  return true;
}

SpareMemory::Next SpareMemory::repack() {
  const std::optional<std::size_t> moved = cursor_ ? store_.repack(*cursor_) : std::nullopt;
  if (!moved) return Next::rest;
  moved_ += *moved;
  if (cursor_->empty()) cursor_.reset();
  return cursor_ && moved_ < margin_ ? Next::go_on : Next::trim;
}

Housekeeper::Housekeeper(Cache& cache, std::uint64_t stored_bytes)
    : cache_(cache), backend_(cache.backend()), dead_space_(stored_bytes) {}

void Housekeeper::start() {
  asio::co_spawn(backend_.executor(), tick(), asio::detached);
  asio::co_spawn(backend_.executor(), propose_marks(), asio::detached);
  asio::co_spawn(backend_.executor(), reclaim_space(), asio::detached);
  asio::co_spawn(backend_.executor(), reclaim_memory(), asio::detached);
  asio::co_spawn(backend_.executor(), watch_contact(), asio::detached);
}

asio::awaitable<void> Housekeeper::rest(raft::Duration pause) {
  asio::steady_timer timer(backend_.executor(), pause);
  co_await timer.async_wait(asio::as_tuple(asio::deferred));
}

// Keys expire and are evicted only when entries are applied, so the leader proposes empty entries
// if clients write too little. These normally take a tenth of the time, however many keys are due.
asio::awaitable<void> Housekeeper::tick() {
  const Store& store = backend_.store();
  raft::ProposeOptions options(proposal_deadline);
  options.frees_space = true;
  raft::Term led;
  std::optional<Index> awaited;  // The end of the log when this node became the leader.
  raft::Duration pause = look_interval;
  for (;;) {
    co_await rest(std::exchange(pause, look_interval));
    if (has_stopped_) co_return;
    const Position position = backend_.position();
    if (position.leader != position.self) continue;
    const bool is_new_leader = std::exchange(led, position.term) != position.term;
    if (is_new_leader) awaited = backend_.status().last_index;
    if (awaited && backend_.status().applied >= *awaited) awaited.reset();
    const State state = store.state();
    const std::uint32_t version = has(state.version, Feature::present_limit)
                                      ? state.version
                                      : backend_.status().membership.membership->version.machine;
    // The default limit depends on the data size, so a new leader first waits for its store to
    // catch up.
    const bool must_wait = awaited && cache_.limits().former_bytes_max != 0;
    const std::uint64_t limit = must_wait ? state.limit : cache_.limits().limit_for(state, version);
    auto command = next_tick(state, store.now(), limit);
    // A new leader proposes once to advance the store's clock, which may lag behind the log's
    // because it stood still while this node was down.
    if (!command && is_new_leader && state.expiring != 0) command = encode(Command{});
    if (!command) continue;
    const auto begun = std::chrono::steady_clock::now();
    const auto applied = co_await backend_.propose(*std::move(command), options);
    if (applied) pause = std::min(9 * (std::chrono::steady_clock::now() - begun), pause_max);
  }
}

// Reports in the log which keys were read here, but only while the data is near its limit. These
// proposals take at most 1/20 of the time, or 1/60 under a backlog that would slow the reads. A
// lost report only makes its keys look less used.
asio::awaitable<void> Housekeeper::propose_marks() {
  ReadMarks& marks = cache_.read_marks();
  raft::ProposeOptions options(proposal_deadline);
  options.machine_version = version_of({{Kind::mark_read}});
  std::vector<Bytes> commands;
  raft::Duration pause = marks_interval;
  for (;;) {
    co_await rest(std::exchange(pause, marks_interval));
    if (has_stopped_) co_return;
    if (!backend_.store().state().is_near_limit() ||
        backend_.status().version.machine < options.machine_version) {
      if (marks.is_full()) marks.take();  // Make room for more recent reads.
      commands.clear();
      continue;
    }
    if (commands.empty()) commands = marks.take();
    if (commands.empty()) continue;
    Bytes command = std::move(commands.back());
    commands.pop_back();
    const auto begun = std::chrono::steady_clock::now();
    const auto applied = co_await backend_.propose(std::move(command), options);
    const raft::Duration taken = std::chrono::steady_clock::now() - begun;
    const int rests = commands.empty() ? 19 : 59;
    pause = applied ? std::clamp(rests * taken, marks_interval, pause_max) : pause_max;
  }
}

asio::awaitable<void> Housekeeper::reclaim_space() {
  for (;;) {
    co_await rest(std::chrono::seconds(1));
    if (has_stopped_) co_return;
    dead_space_.note_peak(backend_.store().take_peak_bytes());
    const std::uint64_t bytes = backend_.store().state().bytes;
    if (dead_space_.look(bytes, needs_space(bytes))) co_await backend_.rewrite_files();
  }
}

// Repacking takes at most a tenth of this thread's time. The heap is trimmed on a worker thread.
asio::awaitable<void> Housekeeper::reclaim_memory() {
  // A store on disk needs none of this, since its caches have a fixed size.
  if (backend_.store().machine().may_block()) co_return;
  SpareMemory spare(backend_.store());
  const auto is_trimming = std::make_shared<std::atomic<bool>>(false);
  raft::Duration pause = look_interval;
  for (;;) {
    co_await rest(std::exchange(pause, look_interval));
    if (has_stopped_) co_return;
    if (*is_trimming) continue;
    const auto begun = std::chrono::steady_clock::now();
    const SpareMemory::Next next = spare.step();
    if (next == SpareMemory::Next::go_on) {
      pause = std::min(9 * (std::chrono::steady_clock::now() - begun), look_interval);
    } else if (next == SpareMemory::Next::trim) {
      *is_trimming = true;
      asio::post(cache_.scheduler().workers(), [is_trimming] {
        trim_heap();
        *is_trimming = false;
      });
    }
  }
}

asio::awaitable<void> Housekeeper::watch_contact() {
  for (;;) {
    co_await rest(look_interval);
    if (has_stopped_) co_return;
    cache_.check_contact();
  }
}

// Whether the disk is low on space but still has room for a rewrite. An in-memory store needs room
// for a snapshot of all its data.
bool Housekeeper::needs_space(std::uint64_t live_bytes) const {
  const std::uint64_t free = backend_.free_bytes().value_or(ample_bytes);
  if (free >= ample_bytes || !backend_.status().shortage) return false;
  return backend_.store().machine().may_block() || live_bytes < free / 2;
}

}  // namespace kv
