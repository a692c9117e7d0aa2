// A lock that is a lease, on the client in cache.hpp. It excludes the locks of the other clients.
#pragma once
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <ctime>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "cache.hpp"

// The caller does not hold the lock: it has expired, or was released or never taken.
struct LockLost : std::runtime_error {
  using std::runtime_error::runtime_error;
};

namespace cache_detail {

using Stop = std::function<bool()>;

inline constexpr Duration forever = Duration::max() / 4;  // Sums of this do not overflow.
// Timers stand still while the machine sleeps, so every wait reads the clocks this often.
inline constexpr Duration clock_interval{100};

inline Duration read_clock(clockid_t clock) {
  timespec now{};
  ::clock_gettime(clock, &now);
  return Duration(Duration::rep{now.tv_sec} * 1000 + now.tv_nsec / 1'000'000);
}

// Unlike Linux's monotonic clock, this one continues while the machine is suspended.
inline Duration boot_time() {
#ifdef CLOCK_BOOTTIME
  return read_clock(CLOCK_BOOTTIME);
#else
  return read_clock(CLOCK_MONOTONIC);
#endif
}

// The present time. Only the date shows the pause of some virtual machines.
struct Instant {
  Duration boot = boot_time();
  Duration date = read_clock(CLOCK_REALTIME);
};

struct LockOptions {
  Duration ttl{30'000};  // How long the lock lasts after a renewal.
  // The holder loses the lock after this time, even if it renews.
  std::optional<Duration> max_hold{};
  // Other clients find the lock taken for this long, even if its holder releases it or dies.
  Duration min_hold{0};
  std::string value{};   // The value of the lock's key.
  std::string prefix{};  // The key is this prefix, "lock/", and the lock's name.
  Stop stop{};  // Polled every 100 ms. If it returns true, a wait for the lock throws an Error.
};

// One acquisition of a lock, and its deadline. Its end is final. Any thread may use it.
class Lease {
 public:
  // `begun` is the time of the first attempt, since a retry can get the response to that attempt.
  Lease(const LockOptions& options, Cache::Index number, Instant begun)
      : number_(number),
        ttl_(options.ttl),
        ends_at_latest_(boot_time() + std::min(options.max_hold.value_or(forever), forever)),
        kept_until_(boot_time() + options.min_hold),
        renewed_(begun) {}

  Cache::Index number() const { return number_; }
  // A forked child holds nothing, since it cannot see its parent release the lock.
  bool is_inherited() const { return owner_ != ::getpid(); }
  Duration min_hold_left() const { return kept_until_ - boot_time(); }

  Duration time_left() {
    if (is_inherited()) return Duration(0);
    const std::lock_guard lock(mutex_);
    const Duration left = std::min(renewed_.boot + valid_for(), ends_at_latest_) - boot_time();
    has_ended_ = has_ended_ || left <= Duration(0);
    return has_ended_ ? Duration(0) : left;
  }
  bool has_ended() { return time_left() == Duration(0); }

  // Whether the date says that the lease has run out, well before the boot's clock does.
  bool is_suspended() const {
    const Instant then = renewed(), now;
    const Duration passed = now.date - then.date;
    return passed >= valid_for() && passed > now.boot - then.boot + ttl_ / 50;
  }
  bool is_renewal_due() const { return boot_time() - renewed().boot >= ttl_ / 3 || is_suspended(); }

  void confirm(Instant begun) {
    if (has_ended()) return;
    const std::lock_guard lock(mutex_);
    if (begun.boot >= renewed_.boot) renewed_ = begun;
  }

  void end() {
    const std::lock_guard lock(mutex_);
    has_ended_ = true;
  }

  std::atomic<bool> is_gone{false};      // The cluster has said that the key is not this lease's.
  std::atomic<bool> is_released{false};  // Its holder has given it up.
  std::atomic<bool> is_in_block{false};  // A thread renews it.

 private:
  // The last tenth allows for drift between the clocks.
  Duration valid_for() const { return ttl_ - ttl_ / 10; }
  Instant renewed() const {
    const std::lock_guard lock(mutex_);
    return renewed_;
  }

  const Cache::Index number_;
  const Duration ttl_, ends_at_latest_, kept_until_;
  const pid_t owner_ = ::getpid();
  mutable std::mutex mutex_;  // Guards the fields below.
  Instant renewed_;
  bool has_ended_ = false;
};

// The requests of one lock. They bypass the client's queue, so that other calls delay no renewal.
class LockClient {
 public:
  LockClient(Cache& cache, const std::string& name, LockOptions options)
      : cache_(cache), options_(std::move(options)), key_(options_.prefix + "lock/" + name) {}

  const std::string& key() const { return key_; }
  const LockOptions& options() const { return options_; }
  Duration patience() const { return std::min(cache_.options.patience, forever); }

  bool is_same_lock(const LockClient& other) const {
    if (key_ != other.key_) return false;
    const std::vector<std::string> own = urls(), others = other.urls();
    return std::find_first_of(own.begin(), own.end(), others.begin(), others.end()) != own.end();
  }

  LockLost lost(const std::string& why = "") const {
    return LockLost("the lock " + key_ + " is lost" + (why.empty() ? "" : ": " + why));
  }

  // Returns what ends a wait that begins now.
  Stop interruption() const {
    return [is_closed = cache_.closing(), this] {
      return is_closed() || (options_.stop && options_.stop());
    };
  }

  void throw_if(const Stop& is_interrupted) const {
    if (!is_interrupted()) return;
    throw options_.stop && options_.stop() ? Cache::local_error("the wait was stopped")
                                           : Cache::closed_error();
  }

  // Returns null if the lock is still taken at the boot time `ends`.
  std::shared_ptr<Lease> take(Duration ends, bool waits, const Stop& stop) const {
    Place place;
    while (!waits || await_turn(place, ends, stop)) {
      const Instant begun;
      const Duration least = place.was_refused ? Duration(0) : std::min(patience(), failover);
      try {
        const Response response =
            put(waits ? std::max(ends - begun.boot, least) : patience(), stop);
        if (response.result_int() == 412) {
          place.was_refused = true;
          place.index = std::string(response["X-Raft-Index"]);
        } else if (auto lease = confirmed(Cache::index_of(checked(response)), begun, ends, stop)) {
          return lease;
        }
      } catch (const Cache::Error& error) {
        throw_if(stop);
        const bool is_late = boot_time() + clock_interval >= ends;
        if (is_late && place.was_refused && Cache::is_retryable(error)) break;
        if (is_late || error.code != "session_expired") throw;
      }
      if (boot_time() >= ends) break;
    }
    return nullptr;
  }

  // A renewal may be repeated, so each attempt is a call of its own, and counts from its own start.
  void renew(Lease& lease, Duration patience, const Stop& stop = {}) const {
    for (const Duration ends = boot_time() + patience;;) {
      try {
        renew_with(lease, std::nullopt, stop);
        break;
      } catch (const Cache::Error& error) {
        if (lease.has_ended()) throw lost(error.what());
        const bool may_retry = Cache::is_retryable(error) && boot_time() < ends;
        if (!may_retry || !Cache::sleep(Duration(50), stop)) throw;
      }
    }
    if (lease.has_ended()) throw lost();
  }

  // Throws LockLost only if it is certain that nothing was written.
  void renew_with(Lease& lease, const std::optional<Cache::Operation>& write,
                  const Stop& stop = {}) const {
    const Instant begun;
    if (lease.has_ended()) throw lost();
    Cache::Operation renewal{Cache::Operation::touch, key_};
    renewal.ttl = std::max(options_.ttl, lease.min_hold_left());
    renewal.cas = lease.number();
    const std::string body = Cache::json_of(renewal) + (write ? "," + Cache::json_of(*write) : "");
    const Call call = as_holder(lease, {Verb::post, "/v1/batch", "", "[" + body + "]"}, stop);
    Cache::Kind kind = Cache::kind_of(call);
    kind.is_keyed = write.has_value();
    try {
      const Response response = cache_.retry(call, kind, write ? patience() : Duration(0));
      const unsigned status = response.result_int();
      // After a 410 the batch is applied, but the lock's key has changed since.
      if (status == 410 || (status == 412 && !is_own_condition(response))) mark_gone(lease);
      if (status != 410) checked(response);
    } catch (const Cache::Error& error) {
      if (error.applied != Cache::Applied::no || !lease.has_ended()) throw;
      throw lost(lease.is_gone ? "its key has expired, or another client has changed it"
                               : error.what());
    }
    lease.confirm(begun);
  }

  bool is_lost(Lease& lease) const try {
    if (lease.has_ended()) return true;
    const Response response = send(cache_, as_holder(lease, on_key(Verb::get, "")), patience());
    if (response.result_int() == 404 || Cache::index_of(response) != lease.number()) {
      mark_gone(lease);
    }
    return lease.has_ended();
  } catch (const Cache::Error&) {
    if (!lease.has_ended()) throw;
    return true;
  }

  // Returns false if the key was no longer the lease's.
  bool free(const Lease& lease, Duration limit) const {
    Call call = freeing(lease);
    call.stop = [ends = Clock::now() + limit] { return Clock::now() >= ends; };
    return send(cache_, call, limit).result_int() != 412;
  }

  // Like free(), but in an outage it soon returns true, and keeps trying on another thread.
  bool free_promptly(const Lease& lease) const try {
    return free(lease, std::min(cache_.options.timeout, options_.ttl));
  } catch (const Cache::Error& error) {
    if (!Cache::is_retryable(error)) return true;
    auto own = std::make_shared<Cache>(cache_.for_node({}));
    own->nodes = nodes();
    auto retries = std::make_unique<Background>(
        [own, call = freeing(lease), limit = options_.ttl](Background& self) mutable {
          call.stop = [&self] { return self.is_stopped(); };
          send(*own, call, limit);
        });
    const std::lock_guard lock(cache_.shared_.mutex);
    cache_.shared_.background.remove_if([](const auto& each) { return each->is_done(); });
    cache_.shared_.background.push_back(std::move(retries));
    return true;
  }

 private:
  using Call = Cache::Call;
  using Response = Cache::Response;
  using Verb = Cache::Verb;

  static constexpr Duration poll_max{2000};
  static constexpr Duration failover{4000};  // Even a short wait must get past a node that hangs.

  // What a waiter knows of its place in the node's queue.
  struct Place {
    std::string ticket;  // Stays empty with a server before 0.15.0.
    std::string index;   // Where the next long poll begins. Empty if a plain read comes first.
    bool was_refused = false;
  };

  // Follows "Waiting in turn for a lock" in the manual. Returns false if the time is up first.
  bool await_turn(Place& place, Duration ends, const Stop& stop) const {
    for (;;) {
      throw_if(stop);
      const bool is_poll = !place.index.empty();
      try {
        if (ask_for_turn(place, std::max(ends - boot_time(), Duration(0)), stop)) return true;
      } catch (const Cache::Error&) {
        throw_if(stop);
        if (!is_poll) return true;  // The write waits through an outage, and reports other errors.
        place.index.clear();
      }
      // The plain read is stale, so only a poll or a write can show that the lock is taken.
      if ((is_poll || place.index.empty()) && boot_time() >= ends) return !place.was_refused;
      if (place.index.empty()) Cache::sleep(clock_interval, stop);
    }
  }

  bool ask_for_turn(Place& place, Duration left, const Stop& stop) const {
    const bool is_poll = !place.index.empty();
    const Duration wait = std::min(left, poll_max);
    Call call = on_key(Verb::get, is_poll ? "index=" + place.index + "&wait=" + Cache::text_of(wait)
                                          : "consistency=stale");
    call.headers = {{"Prefer", "turn" + (place.ticket.empty() ? "" : "=" + place.ticket) +
                                   (is_poll && left <= poll_max ? "; last" : "")}};
    call.stop = stop;
    // A long poll adds its wait to the patience, so it makes one attempt.
    const Response response = send(cache_, call, is_poll ? -wait : std::min(patience(), poll_max));
    if (response.result_int() != 404) Cache::succeeded(response, Verb::get);
    if (place.ticket.empty()) place.ticket = std::string(response["X-KV-Turn"]);
    place.index = std::string(response["X-KV-Applied-Index"]);
    const bool is_turn = response.result_int() == 404 && response.count("X-KV-Ahead") == 0;
    place.was_refused = place.was_refused || (is_poll && !is_turn);
    return is_turn;
  }

  Response put(Duration patience, const Stop& stop) const {
    const Duration ttl = std::max(options_.ttl, options_.min_hold);
    Call call = on_key(Verb::put, "cas=0&pin=true&ttl=" + Cache::text_of(ttl));
    call.body = options_.value;
    // An abandoned write could take the lock for nobody, so it gets a second to finish.
    call.stop = [&stop, from = Clock::now() + Duration(1000)] {
      return Clock::now() >= from && stop();
    };
    return send(cache_, call, patience);
  }

  // After a late response, only a renewal shows that the lock has not expired meanwhile.
  std::shared_ptr<Lease> confirmed(Cache::Index number, Instant begun, Duration ends,
                                   const Stop& stop) const {
    auto lease = std::make_shared<Lease>(options_, number, begun);
    if (!lease->is_renewal_due()) return lease;
    lease = std::make_shared<Lease>(options_, number, Instant());
    try {
      renew(*lease, forever, stop);
      return lease;
    } catch (const LockLost& loss) {
      if (lease->is_gone || boot_time() < ends) return nullptr;
      throw Cache::local_error(loss.what());
    }
  }

  Call freeing(const Lease& lease) const {
    const std::string condition = "cas=" + std::to_string(lease.number());
    const Duration left = lease.min_hold_left();
    if (left <= Duration(0)) return on_key(Verb::delete_, condition);
    return on_key(Verb::post, condition + "&op=touch&ttl=" + Cache::text_of(left));
  }

  // The call ends with the lease. A node that hangs leaves it time for the others.
  Call as_holder(Lease& lease, Call call, const Stop& stop = {}) const {
    call.timeout = std::min(cache_.options.timeout, lease.time_left() / 3 + Duration(1));
    call.stop = [&lease, stop] { return lease.has_ended() || (stop && stop()); };
    return call;
  }

  static void mark_gone(Lease& lease) {
    lease.is_gone = true;
    lease.end();
  }

  // Whether the 412 of a batch is about the write that follows the renewal.
  static bool is_own_condition(const Response& response) {
    return Cache::number_in(Cache::document_in(response.body()), "operation") != 0;
  }

  Call on_key(Verb method, const std::string& query) const {
    return Cache::on_key(method, key_, query);
  }

  static const Response& checked(const Response& response) {
    return Cache::succeeded(response, Verb::put);
  }

  static Response send(Cache& cache, const Call& call, Duration patience) {
    cache.prepare();
    return cache.retry(call, Cache::kind_of(call), patience);
  }

  std::vector<Cache::Node> nodes() const {
    cache_.prepare();
    const std::lock_guard lock(cache_.shared_.mutex);
    return cache_.nodes;
  }

  std::vector<std::string> urls() const {
    std::vector<std::string> all;
    for (const Cache::Node& node : nodes()) all.push_back(cache_.route_to(node).url);
    return all;
  }

  Cache& cache_;
  const LockOptions options_;
  const std::string key_;
};

}  // namespace cache_detail

// Threads may share a Lock, and take turns. Inside a block, each call acts on that block's lease.
// Elsewhere it acts on the latest one. Calls that send a request may throw Cache::Error.
class Lock {
 public:
  using Duration = Cache::Duration;
  using Options = cache_detail::LockOptions;

  // The cache must outlive the lock, and must not be moved meanwhile.
  Lock(Cache& cache, const std::string& name, const Options& options = {})
      : client_(cache, name, options) {
    const Duration zero(0), most = cache_detail::forever;
    require(options.ttl > zero && options.ttl < most, "ttl must be finite and above zero");
    require(options.max_hold.value_or(most) > zero, "max_hold must be above zero");
    require(options.min_hold >= zero && options.min_hold < most,
            "min_hold must be finite and not negative");
  }

  // Waits for the lock, also through an outage, and renews it while `block` runs. Throws LockLost
  // afterwards if the lock was lost, and std::logic_error at once inside a block of the same lock.
  void hold(const std::function<void()>& block) { run(take(std::nullopt), block); }

  // Like hold(), but returns false if the lock is still taken after `timeout`. 0 tries once.
  bool try_hold(Duration timeout, const std::function<void()>& block) {
    const LeasePtr lease = take(timeout);
    if (lease) run(lease, block);
    return lease != nullptr;
  }

  // Takes the lock without a block. The caller must then renew and release it.
  bool acquire(std::optional<Duration> timeout = std::nullopt) {
    const LeasePtr lease = take(timeout);
    // A block that has released its lock may take it again.
    if (Block* const block = own_block(); block && lease) block->lease = lease;
    return lease != nullptr;
  }

  // Lets the lock last for another ttl, or throws LockLost.
  void renew() { client_.renew(*known_lease(), client_.patience()); }

  // Returns whether the caller held the lock until now.
  bool release() {
    const LeasePtr lease = own_lease();
    if (!lease) return false;
    const Duration left = lease->time_left();
    if (!give_up(*lease)) return false;
    if (left > Duration(0)) {
      return client_.free(*lease, std::min(left, std::max(client_.patience(), Duration(2000))));
    }
    client_.free_promptly(*lease);
    return false;
  }

  // Renews the lock and writes the key, in one transaction. After LockLost, nothing was written.
  void set(const std::string& key, const std::string& value,
           std::optional<Duration> ttl = std::nullopt) {
    Cache::Operation put{Cache::Operation::put, key, value};
    put.ttl = ttl;
    write(put);
  }
  // Does the same for any write, such as one with `keeps_ttl` or `cas`.
  void write(const Cache::Operation& operation) { client_.renew_with(*known_lease(), operation); }

  // Turns false before another client can get the lock. It reads only the clocks, except that it
  // tries a renewal after a step of the date if no block does.
  bool is_held() {
    const LeasePtr lease = own_lease();
    if (!lease || lease->has_ended()) return false;
    if (lease->is_suspended() && !lease->is_in_block) {
      const auto ends = cache_detail::Clock::now() + Duration(1000);
      try_to_renew(*lease, [ends] { return cache_detail::Clock::now() >= ends; });
    }
    return !lease->is_suspended() && !lease->has_ended();
  }

  // How long the lock lasts without a renewal. It is 0 for good once the lock is lost or released.
  Duration time_left() const {
    const LeasePtr lease = own_lease();
    return lease ? lease->time_left() : Duration(0);
  }

  // Asks the cluster, and so notices at once if another client has deleted the lock's key.
  bool is_lost() {
    const LeasePtr lease = own_lease();
    return !lease || client_.is_lost(*lease);
  }

  // The fencing token, which rises with each new holder.
  Cache::Index number() const { return known_lease()->number(); }
  const std::string& key() const { return client_.key(); }

 private:
  using Lease = cache_detail::Lease;
  using LeasePtr = std::shared_ptr<Lease>;
  using Stop = cache_detail::Stop;

  struct Block {
    const Lock* lock;
    LeasePtr lease;
  };

  // The calling thread's open blocks, from the outermost to the innermost.
  static std::vector<Block>& blocks() {
    thread_local std::vector<Block> open;
    return open;
  }

  static void require(bool condition, const std::string& rule) {
    if (!condition) throw std::invalid_argument("a lock's " + rule);
  }

  LeasePtr take(std::optional<Duration> timeout) {
    const Duration wait = std::min(timeout.value_or(Duration::max()), cache_detail::forever);
    require(wait >= Duration(0), "timeout must not be negative");
    if (wait == cache_detail::forever) refuse_nesting();
    const Duration ends = cache_detail::boot_time() + wait;
    const Stop stop = client_.interruption();
    const LocalTurn turn(*this);
    while (
        !turn.has_come(std::min(ends - cache_detail::boot_time(), cache_detail::clock_interval))) {
      client_.throw_if(stop);
      if (cache_detail::boot_time() >= ends) return nullptr;
    }
    LeasePtr lease = client_.take(ends, wait != Duration(0), stop);
    const std::lock_guard guard(mutex_);
    if (lease) latest_ = lease;
    return lease;
  }

  // A thread's place among those that wait through this object. Only the first sends requests.
  class LocalTurn {
   public:
    explicit LocalTurn(Lock& lock) : lock_(lock) {
      const std::lock_guard guard(lock_.mutex_);
      lock_.waiting_.remove_if([](pid_t each) { return each != ::getpid(); });
      place_ = lock_.waiting_.insert(lock_.waiting_.end(), ::getpid());
    }
    LocalTurn(const LocalTurn&) = delete;
    LocalTurn& operator=(const LocalTurn&) = delete;
    ~LocalTurn() {
      const std::lock_guard guard(lock_.mutex_);
      lock_.waiting_.erase(place_);
      lock_.changed_.notify_all();
    }

    bool has_come(Duration wait) const {
      std::unique_lock guard(lock_.mutex_);
      return lock_.changed_.wait_for(guard, wait, [this] {
        return place_ == lock_.waiting_.begin() && (!lock_.latest_ || lock_.latest_->has_ended());
      });
    }

   private:
    Lock& lock_;
    std::list<pid_t>::iterator place_;
  };

  void refuse_nesting() const {
    for (const Block& block : blocks()) {
      const bool is_given_up = block.lease->is_released || block.lease->is_inherited();
      if (is_given_up || !client_.is_same_lock(block.lock->client_)) continue;
      throw std::logic_error("the lock " + key() + " is nested in a block that holds it");
    }
  }

  void run(const LeasePtr& lease, const std::function<void()>& block) {
    std::string failure;  // Of the last renewal.
    blocks().push_back({this, lease});
    try {
      lease->is_in_block = true;
      const cache_detail::Background renewals([&](cache_detail::Background& self) {
        while (self.sleep(std::min(cache_detail::clock_interval, client_.options().ttl / 10)) &&
               !lease->has_ended()) {
          if (!lease->is_renewal_due()) continue;
          failure = try_to_renew(*lease, [&self] { return self.is_stopped(); });
        }
      });
      block();
    } catch (...) {
      end_block(*lease);
      throw;
    }
    if (!end_block(*lease)) throw failure.empty() ? client_.lost() : LockLost(failure);
  }

  // Returns false if the lock was lost during the block.
  bool end_block(Lease& lease) {
    blocks().pop_back();
    if (lease.is_inherited() || lease.is_released) return true;
    const bool was_held = !lease.has_ended();
    return give_up(lease) && client_.free_promptly(lease) && was_held;
  }

  // Ends the lease before a successor can begin. Returns whether its key may need to be freed.
  bool give_up(Lease& lease) {
    if (lease.is_inherited()) return false;
    const std::lock_guard guard(mutex_);
    lease.end();
    changed_.notify_all();
    return !lease.is_released.exchange(true) && !lease.is_gone;
  }

  // Returns the message of a LockLost if the renewal fails.
  std::string try_to_renew(Lease& lease, const Stop& stop) const try {
    client_.renew(lease, cache_detail::forever, stop);
    return "";
  } catch (const LockLost& loss) {
    return loss.what();
  } catch (const std::exception& error) {
    return client_.lost(error.what()).what();
  }

  Block* own_block() const {
    const auto is_own = [this](const Block& block) { return block.lock == this; };
    const auto found = std::find_if(blocks().rbegin(), blocks().rend(), is_own);
    return found == blocks().rend() ? nullptr : &*found;
  }

  LeasePtr own_lease() const {
    if (const Block* const block = own_block()) return block->lease;
    const std::lock_guard guard(mutex_);
    return latest_;
  }

  LeasePtr known_lease() const {
    if (LeasePtr lease = own_lease()) return lease;
    throw LockLost("the lock " + key() + " was never taken");
  }

  const cache_detail::LockClient client_;
  mutable std::mutex mutex_;  // Guards the fields below.
  std::condition_variable changed_;
  std::list<pid_t> waiting_;  // The process of each waiter, since a fork copies no other thread.
  LeasePtr latest_;
};
