#include "kvserver/cache/housekeeper.hpp"

#include <algorithm>
#include <atomic>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <memory>
#include <utility>
#include <vector>

#include <libraft/settings.hpp>
#include "kvserver/cache/spare_memory.hpp"
#include "kvserver/store/heap.hpp"
#include "kvserver/store/machine.hpp"

namespace kv {
namespace {

namespace asio = boost::asio;

constexpr raft::Duration look_interval = std::chrono::milliseconds(100);
// The longest pause between the housekeeper's proposals. The pause grows with the last proposal's
// latency, so one disk stall could otherwise cause a very long pause. That would delay expiry,
// because keys expire only when a log entry is applied.
constexpr raft::Duration pause_max = std::chrono::milliseconds(500);
constexpr raft::Duration proposal_deadline = std::chrono::seconds(5);
constexpr raft::Duration marks_interval = std::chrono::milliseconds(25);

// Status::shortage means a lack of either disk space or file descriptors. With this many bytes
// free, disk space is assumed not to be the cause.
constexpr std::uint64_t ample_bytes = std::uint64_t{1} << 30;

}  // namespace

Housekeeper::Housekeeper(Cache& cache, std::uint64_t stored_bytes,
                         std::function<void(const std::string&)> warn)
    : cache_(cache), backend_(cache.backend()), dead_space_(stored_bytes), warn_(std::move(warn)) {}

void Housekeeper::start() {
  asio::co_spawn(backend_.executor(), tick(), asio::detached);
  asio::co_spawn(backend_.executor(), propose_marks(), asio::detached);
  asio::co_spawn(backend_.executor(), reclaim_space(), asio::detached);
  asio::co_spawn(backend_.executor(), watch_space(), asio::detached);
  asio::co_spawn(backend_.executor(), reclaim_memory(), asio::detached);
  asio::co_spawn(backend_.executor(), watch_contact(), asio::detached);
}

asio::awaitable<void> Housekeeper::rest(raft::Duration pause) {
  asio::steady_timer timer(backend_.executor(), pause);
  co_await timer.async_wait(asio::as_tuple(asio::deferred));
}

// On the leader, proposes empty log entries if clients write too little, because keys expire and
// are evicted only when an entry is applied. To limit the load, the loop pauses after each
// successful proposal for nine times the proposal's latency, up to `pause_max`.
asio::awaitable<void> Housekeeper::tick() {
  const Store& store = backend_.store();
  raft::ProposeOptions options(proposal_deadline);
  options.frees_space = true;
  raft::Term led;
  std::optional<Index> awaited;  // The last log index when this node became leader.
  bool has_set_limit = false;    // Until the data has been compared with that limit.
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
    const std::uint32_t version =
        state.version == machine_version ? state.version : backend_.status().version.machine;
    // The default size limit depends on how much data is stored: an upgraded cluster keeps its old,
    // higher default until the data fits the new one. A new leader knows the data size only after
    // applying the log up to `awaited`, so it leaves the limit unchanged until then. A limit set by
    // the user (former_bytes_max == 0) applies at once.
    const bool must_wait = awaited && cache_.limits().former_bytes_max != 0;
    const std::uint64_t limit = must_wait ? state.limit : cache_.limits().limit_for(state, version);
    // Only this loop's next commands evict the excess, so it sees all of it. Before `awaited` it
    // would see an old state, which may be larger.
    if (state.limit != limit) {
      has_set_limit = true;
    } else if (!awaited && std::exchange(has_set_limit, false)) {
      warn_of_excess(state);
    }
    auto command = next_tick(state, store.now(), limit);
    // A new leader tells the store the time. From version 5 on, its first entry has done that.
    if (!command && is_new_leader && state.expiring != 0 && version < pins_version)
      command = encode(Command{});
    // The store adopts a version with its next command, and only then counts its keys.
    if (!command && state.version < version && state.keys != 0) command = encode(Command{});
    if (!command) continue;
    const auto begun = std::chrono::steady_clock::now();
    const auto applied = co_await backend_.propose(*std::move(command), options);
    if (applied) pause = std::min(9 * (std::chrono::steady_clock::now() - begun), pause_max);
  }
}

// A cache that is simply full may exceed its limit by up to `growth_step`.
void Housekeeper::warn_of_excess(const State& state) const {
  const bool is_above = state.limit != 0 && state.bytes > state.limit + growth_step;
  if (!warn_ || !is_above || state.expiring == 0 || state.full != 0) return;
  warn_(std::to_string(state.bytes) +
        " bytes of data exceed --max-data=" + raft::format_size(state.limit) +
        ", so keys with a ttl are evicted; to keep them, stop the nodes and raise the limit");
}

// Proposes commands that report this node's reads to the eviction policy, but only while the data
// is near its size limit. Otherwise reads accumulate in `marks`, which is cleared when full. A lost
// proposal only makes the policy underestimate the use of some keys.
//
// These proposals can slow client reads. So the loop pauses, and has a proposal in flight for only
// about 1/20 of the time. Heavy reading can yield several commands at once, which would slow reads
// further. The share therefore drops to 1/60 while this loop has such commands left to propose.
// Each pause lasts between `marks_interval` and `pause_max`.
asio::awaitable<void> Housekeeper::propose_marks() {
  ReadMarks& marks = cache_.read_marks();
  const raft::ProposeOptions options(proposal_deadline);
  std::vector<Bytes> commands;
  raft::Duration pause = marks_interval;
  for (;;) {
    co_await rest(std::exchange(pause, marks_interval));
    if (has_stopped_) co_return;
    if (!backend_.store().state().is_near_limit() ||
        backend_.status().version.machine < traits_of(Kind::mark_read).since) {
      if (marks.is_full()) marks.take();  // Discard the recorded reads to make room for new ones.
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
    co_await rest(space_interval);
    if (has_stopped_) co_return;
    if (backend_.store().is_compacting()) dead_space_.note_rewrite();
    dead_space_.note_peak(backend_.store().take_peak_bytes());
    const std::uint64_t bytes = backend_.store().state().bytes;
    const auto health = backend_.status().member(backend_.position().self).health;
    const raft::Duration sync_time = health ? health->sync_time : raft::Duration{0};
    if (dead_space_.look(bytes, needs_space(bytes), sync_time)) co_await backend_.rewrite_files();
  }
}

// Clients can fill the disk again within a second. reclaim_space() would miss so short a break
// between two shortages, and never free the disk.
asio::awaitable<void> Housekeeper::watch_space() {
  for (;;) {
    co_await rest(look_interval);
    if (has_stopped_) co_return;
    if (!is_short()) dead_space_.note_space();
  }
}

// Returns unused heap memory to the OS. Moves the store's records to defragment the heap
// (repacking), using about a tenth of this thread's time. With glibc's allocator, a worker thread
// releases the free pages (trimming).
asio::awaitable<void> Housekeeper::reclaim_memory() {
  // An on-disk store needs no repacking or trimming, because its memory caches have a fixed size.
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
    cache_.wait_queues().expire(WaitQueues::Clock::now());
  }
}

bool Housekeeper::is_short() const {
  return backend_.free_bytes().value_or(ample_bytes) < ample_bytes && backend_.status().shortage;
}

// Whether the store's files should be rewritten because disk space is low. An in-memory store does
// that by writing a full snapshot, so more than twice `live_bytes` must be free. An on-disk store,
// for which may_block() is true, has no such requirement.
bool Housekeeper::needs_space(std::uint64_t live_bytes) const {
  if (!is_short()) return false;
  return backend_.store().machine().may_block() ||
         live_bytes < backend_.free_bytes().value_or(0) / 2;
}

}  // namespace kv
