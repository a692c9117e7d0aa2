// Lists a range of keys in pages, within the time and memory that the scheduler grants.
#include <algorithm>
#include <utility>

#include "kvserver/cache/cache.hpp"

namespace kv {
namespace {

constexpr std::size_t page_bytes = std::size_t{1} << 20;
constexpr std::size_t page_bytes_max = 2 * page_bytes;  // The last value may overshoot the page.
// The maximum bytes that one scan reserves in the scheduler. Two scans of this size can run
// concurrently and still leave capacity for short scans.
constexpr std::size_t scan_bytes_max = std::size_t{3} << 20;
// The approximate size of a key's entry in a list response, excluding its name and value.
constexpr std::size_t listed_bytes = 64;

// A listing with a delimiter groups keys into folders: "a/x" and "a/y" appear once, as "a/". A page
// ends after visiting this many keys inside folders. The next page starts after the current folder.
constexpr std::size_t folded_max = 10'000;

// Decides when a listing jumps over the rest of a folder. It first visits keys for about as long as
// a jump would take, so that small folders cost no search.
class FolderJump {
 public:
  explicit FolderJump(bool is_on_disk) : is_on_disk_(is_on_disk) {}

  // Call this for each key that is not in the folder of the previous key.
  void reset() { keys_ = bytes_ = 0; }
  // Counts a further key of the same folder.
  void count(const ItemView& item) {
    ++keys_;
    bytes_ += item.value.size();
  }
  bool is_due() const { return is_on_disk_ ? keys_ >= 64 || bytes_ >= (32U << 10) : keys_ >= 16; }

 private:
  const bool is_on_disk_;
  std::size_t keys_ = 0;
  std::size_t bytes_ = 0;
};

// Returns the key's folder: the key up to and including the first `delimiter` after `prefix`. For
// example, "a/b/c" with prefix "a/" is in folder "a/b/". Returns an empty view if there is none.
BytesView folder_of(BytesView key, BytesView prefix, BytesView delimiter) {
  if (delimiter.empty() || !key.starts_with(prefix)) return {};
  const std::size_t at = key.find(delimiter, prefix.size());
  return at == key.npos ? BytesView() : key.substr(0, at + delimiter.size());
}

// If the cursor `range.after` is inside a folder, returns `range` with the cursor moved past that
// folder. The parameter `after` is the buffer for the new cursor, and must outlive the result.
Range beyond_folder(Range range, BytesView delimiter, Bytes& after) {
  after = folder_of(range.after.value_or(""), range.prefix, delimiter);
  if (after.empty()) return range;
  if (!range.descending) after.resize(key_bytes_max, '\xff');
  range.after = after;
  return range;
}

// The cost of one page of a list, in bytes.
struct PageCost {
  std::size_t work = 0;  // Bytes read, including those of keys that are only counted.
  std::size_t held = 0;  // Bytes returned.

  bool exceeds(const PageCost& allowed) const { return work > allowed.work || held > allowed.held; }
};

constexpr std::size_t unlimited = ~std::size_t{0};

// Returns a larger budget for retrying a page whose cost, `found`, exceeded the previous budget,
// `last`. A page's cost is unknown until it is read, so a busy node starts with a small budget and
// increases it as needed.
PageCost next_allowance(const PageCost& last, const PageCost& found) {
  std::size_t work = last.work;
  while (work < found.work) work = work < Scheduler::step_bytes ? 4 * work : unlimited;
  return {work, std::max(last.held, found.held) > Job::small_bytes ? work : Job::small_bytes};
}

// Tries to reserve enough bytes for the largest possible page, so that the page is read only once.
// Returns null if the scheduler is busy. Waiting is not worthwhile, because a far smaller
// reservation may be enough for the actual page.
Scheduler::Reservation try_whole_page(Scheduler& scheduler, Job& job, Listing::Shown shown) {
  if (scheduler.has_long_requests()) return nullptr;
  Scheduler::Reservation scan = scheduler.try_reserve(scan_bytes_max, Job::Use::scan);
  if (!scan || shown == Listing::Shown::count) return scan;
  return job.try_reserve(page_bytes_max, Job::Use::read) ? scan : nullptr;
}

// Reads one page into `listing`, and returns its cost. If the cost exceeds `allowed`, the page is
// incomplete.
raft::Result<PageCost> fill(const Store& store, const Range& range, std::size_t limit,
                            BytesView delimiter, const PageCost& allowed, Listing& listing) {
  Bytes last;
  Bytes bound;
  std::size_t bytes = 0;
  std::size_t folded = 0;
  PageCost cost;
  FolderJump jump(store.machine().may_block());
  const bool reads_values = listing.shown == Listing::Shown::items || store.machine().may_block();
  const auto add = [&](std::size_t more) {
    bytes += more;
    cost.held += listed_bytes + more;
    return !cost.exceeds(allowed);
  };
  const auto is_listed = [&](BytesView folder) {
    return !listing.folders.empty() && listing.folders.back() == folder;
  };
  const auto visit = [&](BytesView key, const ItemView& item) {
    const BytesView folder = folder_of(key, range.prefix, delimiter);
    const bool is_folded = is_listed(folder) && ++folded < folded_max;
    if (!is_folded && (listing.count + listing.folders.size() == limit || bytes >= page_bytes ||
                       folded == folded_max)) {
      listing.next = std::move(last);
      return false;
    }
    cost.work += listed_bytes + key.size() + (reads_values ? item.value.size() : 0);
    if (is_folded) {
      jump.count(item);
      return !jump.is_due() && !cost.exceeds(allowed);
    }
    jump.reset();
    last = key;
    if (!folder.empty()) return add(listing.folders.emplace_back(folder).size());
    ++listing.count;
    const bool expires = item.expires != LogTime{};
    const std::uint64_t size = State::cost_of(key, item);
    listing.bytes += size;
    if (expires && (++listing.expiring == 1 || item.expires < listing.first_deadline)) {
      listing.first_deadline = item.expires;
    }
    if (listing.shown == Listing::Shown::count) return !cost.exceeds(allowed);
    listing.keys.emplace_back(key);
    listing.sizes.push_back({size, item.expires, item.is_pinned});
    if (listing.shown == Listing::Shown::keys) return add(key.size());
    if (!add(key.size() + item.value.size())) return false;
    listing.items.emplace_back(copy(item));
    return true;
  };
  Bytes folder_end;
  const auto skip_folder = [&]() -> std::optional<BytesView> {
    if (!jump.is_due() || cost.exceeds(allowed)) return std::nullopt;
    jump.reset();
    return beyond_folder({range.prefix, last, range.descending}, delimiter, folder_end).after;
  };
  const std::size_t expired_max = std::min(allowed.work / listed_bytes, passed_over_max);
  auto resume_after =
      store.scan(beyond_folder(range, delimiter, bound), visit, expired_max, skip_folder);
  if (!resume_after) return resume_after.error();
  if (!*resume_after) return cost;
  if (expired_max < passed_over_max) return PageCost{allowed.work + 1, cost.held};
  listing.next = **std::move(resume_after);
  // The scan stopped at its limit of expired keys, possibly inside a folder that is not listed yet.
  // That folder would be lost, because the next page starts after the folder that contains the
  // cursor. So list the folder now or, if this page is full, move the cursor back before it.
  const BytesView folder = folder_of(*listing.next, range.prefix, delimiter);
  if (folder.empty() || is_listed(folder)) return cost;
  if (listing.count + listing.folders.size() < limit) {
    listing.folders.emplace_back(folder);
  } else {
    listing.next = std::move(last);
  }
  return cost;
}

}  // namespace

Cache::Awaitable<Listing> Cache::list(Access& access, Job& job, const Range& range,
                                      Listing::Shown shown, std::size_t limit,
                                      BytesView delimiter) {
  // A stale list waits here too, so that it holds no reservation while the store loads a snapshot.
  co_await backend_.read(level_for(access), access.time_left(), {});
  Listing listing;
  PageCost allowed{Job::small_bytes, Job::small_bytes};
  PageCost cost;
  const Look look = [&](const Store& store) -> raft::Result<void> {
    listing.shown = shown;
    access.as_of = store.applied();
    const auto filled = fill(store, range, limit, delimiter, allowed, listing);
    if (!filled) return filled.error();
    cost = *filled;
    return {};
  };
  if (const Scheduler::Reservation scan = try_whole_page(*scheduler_, job, shown)) {
    allowed = {unlimited, unlimited};
    co_await scheduler_->turn(Scheduler::Queue::requests);
    co_await look_at_length(access, job, look);
    job.shrink(cost.held);
  } else {
    co_await job.turn();
    co_await look_at_length(access, job, look);
  }
  while (cost.exceeds(allowed)) {
    listing = {};
    allowed = next_allowance(allowed, cost);
    if (allowed.held > Job::small_bytes) {
      co_await job.reserve(std::min(allowed.held, page_bytes_max), Job::Use::read);
    } else {
      co_await job.reserve(std::min(allowed.work, scan_bytes_max), Job::Use::scan);
    }
    co_await look_at_length(access, job, look);
  }
  refuse_if_overdue(listing.first_deadline);
  co_return listing;
}

}  // namespace kv
