// The driver of the C++ Lock, for the cases that all locks share: see README.md.
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <condition_variable>
#include <cstdlib>
#include <deque>
#include <iostream>
#include <iterator>
#include <map>
#include <mutex>
#include <sstream>
#include <thread>

#include "lock.hpp"

namespace {

std::atomic<long> skipped_boot{0};
std::atomic<long> skipped_date{0};

using Words = std::vector<std::string>;

std::optional<Lock::Duration> seconds(const std::string& word) {
  if (word == "-") return std::nullopt;
  return std::chrono::seconds(std::stol(word));
}

// The clients and locks of all actors.
class Objects {
 public:
  void open(const Words& words) {
    const std::lock_guard guard(mutex_);
    caches_.emplace(words[1], Cache::open({.urls = words[2],
                                           .patience = std::chrono::seconds(240),
                                           .timeout = seconds(words[3]).value()}));
  }

  void make(const Words& words) {
    const Lock::Options options{
        .ttl = seconds(words[4]).value(), .max_hold = seconds(words[5]), .value = words[1]};
    Cache& client = cache(words[2]);
    const std::lock_guard guard(mutex_);
    locks_[words[1]] = std::make_unique<Lock>(client, words[3], options);
  }

  Cache& cache(const std::string& name) {
    const std::lock_guard guard(mutex_);
    return caches_.at(name);
  }

  Lock& lock(const std::string& name) {
    const std::lock_guard guard(mutex_);
    return *locks_.at(name);
  }

 private:
  std::mutex mutex_;
  std::map<std::string, Cache> caches_;
  std::map<std::string, std::unique_ptr<Lock>> locks_;
};

class Actor {
 public:
  Actor(std::string name, Objects& objects) : name_(std::move(name)), objects_(objects) {
    std::thread([this] { serve(); }).detach();
  }

  void post(Words words) {
    const std::lock_guard guard(mutex_);
    calls_.push_back(std::move(words));
    posted_.notify_one();
  }

 private:
  // Returns at the call `leave`.
  void serve() {
    for (Words words = next(); words[0] != "leave"; words = next()) {
      try {
        const auto number = call(words);
        say(number ? "ok " + std::to_string(*number) : "ok");
      } catch (const LockLost& error) {
        fail("lost", error);
      } catch (const Cache::Error& error) {
        fail(error.status == 412 ? "condition" : "failed", error);
      } catch (const std::invalid_argument& error) {
        fail("refused", error);
      } catch (const std::logic_error& error) {
        fail("nested", error);
      }
    }
  }

  std::optional<std::uint64_t> call(const Words& words) {
    const std::string& name = words[0];
    if (name == "open") {
      objects_.open(words);
    } else if (name == "new") {
      objects_.make(words);
    } else if (name == "close") {
      objects_.cache(words[1]).close();
    } else if (name == "skip") {
      skipped_boot += std::stol(words[1]);
      skipped_date += std::stol(words[2]);
    } else {
      return call(objects_.lock(words[1]), words);
    }
    return std::nullopt;
  }

  std::optional<std::uint64_t> call(Lock& lock, const Words& words) {
    const std::string& name = words[0];
    if (name == "acquire") return lock.acquire(seconds(words[2]));
    if (name == "release") return lock.release();
    if (name == "held") return lock.is_held();
    if (name == "ended") return lock.time_left().count() == 0;
    if (name == "ask") return lock.is_lost();
    if (name == "number") return lock.number();
    if (name == "enter") {
      lock.hold([this] {
        say("ok");
        serve();
      });
    } else if (name == "renew") {
      lock.renew();
    } else if (words.at(4) == "keep") {
      lock.write(
          {.kind = Cache::Operation::put, .key = words[2], .value = words[3], .keeps_ttl = true});
    } else {
      lock.set(words[2], words[3], seconds(words[4]));
    }
    return std::nullopt;
  }

  Words next() {
    std::unique_lock guard(mutex_);
    posted_.wait(guard, [this] { return !calls_.empty(); });
    Words words = std::move(calls_.front());
    calls_.pop_front();
    return words;
  }

  void fail(const std::string& kind, const std::exception& error) const {
    say("error " + kind + " " + error.what());
  }

  void say(const std::string& text) const {
    const std::string line = name_ + " " + text + "\n";
    if (::write(STDOUT_FILENO, line.data(), line.size()) < 0) std::_Exit(1);
  }

  const std::string name_;
  Objects& objects_;
  std::mutex mutex_;
  std::condition_variable posted_;
  std::deque<Words> calls_;
};

}  // namespace

// Replaces the C library's function, so that `skip` can move two of the clocks.
// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
  const auto result = static_cast<int>(::syscall(SYS_clock_gettime, clock, time));
  if (clock == CLOCK_BOOTTIME) time->tv_sec += skipped_boot;
  if (clock == CLOCK_REALTIME) time->tv_sec += skipped_date;
  return result;
}

int main() {
  Objects objects;
  std::map<std::string, Actor> actors;
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream words(line);
    std::string name;
    words >> name;
    actors.try_emplace(name, name, objects)
        .first->second.post({std::istream_iterator<std::string>(words), {}});
  }
  std::_Exit(0);  // The actors may still wait.
}
