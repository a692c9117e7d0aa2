// The conformance suite's driver for cache.hpp: see README.md. cpp_client adds four calls.
#include <sys/wait.h>

#include <atomic>
#include <future>
#include <iostream>
#include <latch>

#include "cache.hpp"

namespace {

using Words = std::vector<std::string>;

std::string decoded(const std::string& word) {
  std::string bytes;
  for (std::size_t at = 1; at < word.size(); ++at) {
    if (word[at] != '%') {
      bytes += word[at];
      continue;
    }
    bytes += static_cast<char>(std::stoi(word.substr(at + 1, 2), nullptr, 16));
    at += 2;
  }
  return bytes;
}

std::string bytes(const std::optional<std::string>& value) {
  return value ? " :" + Cache::percent_encode(*value) : " -";
}

template <class Number>
std::string number(Number value) {
  return " " + std::to_string(value);
}

std::string ttl(const std::string& word) { return word == "-" ? "" : "ttl=" + word; }

std::string batch(Cache& cache, const Words& words) {
  const Words names = {"get", "put", "delete", "incr", "touch"};
  std::vector<Cache::Operation> operations;
  for (std::size_t at = 1; at < words.size(); at += 4) {
    const auto kind = std::ranges::find(names, words[at]) - names.begin();
    Cache::Operation operation{static_cast<Cache::Operation::Kind>(kind), decoded(words[at + 1])};
    const std::string& argument = words[at + 2];
    if (words[at] == "put") operation.value = decoded(argument);
    if (words[at] == "incr") operation.by = std::stol(argument);
    if (words[at] == "touch") operation.ttl = std::chrono::seconds(std::stol(argument));
    if (words[at + 3] != "-") operation.cas = std::stoull(words[at + 3]);
    operations.push_back(operation);
  }
  std::string answer;
  for (const auto& result : cache.batch(operations)) {
    answer += " " + result.outcome + bytes(result.value);
  }
  return answer;
}

std::string watch(Cache& cache, const Words& words) {
  Cache::Watch what{.prefix = decoded(words[1])};
  if (words[2] != "-") what.from = std::stoull(words[2]);
  std::string answer;
  long left = std::stol(words[3]);
  cache.watch(what, [&](const Cache::Event& event) {
    answer += " " + event.type + number(event.index) +
              (event.type == "overflow" ? " -" : bytes(event.key)) + bytes(event.value);
    return --left > 0;
  });
  return answer;
}

// Increments a key `count` times on each of eight threads, and answers all sums.
std::string count_on_threads(Cache& cache, const std::string& key, int count) {
  std::vector<std::future<std::string>> threads(8);
  for (auto& thread : threads) {
    thread = std::async(std::launch::async, [&] {
      std::string sums;
      for (int done = 0; done < count; ++done) sums += number(cache.incr(key));
      return sums;
    });
  }
  std::string answer;
  for (auto& thread : threads) answer += thread.get();
  return answer;
}

// Twenty threads fill a key that each computation deletes. Answers the number of computations.
std::string fill_on_threads(Cache& cache, const std::string& key) {
  std::atomic<std::int64_t> computations{0};
  std::latch start(20);
  std::vector<std::future<std::string>> threads(20);
  for (auto& thread : threads) {
    thread = std::async(std::launch::async, [&] {
      start.arrive_and_wait();
      return cache.fill_once(key, [&] {
        cache.erase(key);
        return std::to_string(++computations);
      });
    });
  }
  for (auto& thread : threads) thread.get();
  return number(computations.load());
}

// Increments a key in a child and then here, and answers the child's status and the sum.
std::string count_after_fork(Cache& cache, const std::string& key) {
  const pid_t child = ::fork();
  if (child == 0) ::_exit(cache.incr(key) > 0 ? 0 : 1);
  int status = -1;
  ::waitpid(child, &status, 0);
  return number(status) + number(cache.incr(key));
}

// Stops a watch from this thread once it has delivered the event at `from` and waits for more.
std::string stop_watch(Cache& cache, const std::string& prefix, Cache::Index from) {
  std::atomic<bool> is_stopped = false;
  std::promise<std::string> first;
  auto watching = std::async(std::launch::async, [&] {
    const auto stop = [&] { return is_stopped.load(); };
    cache.watch({.prefix = prefix, .from = from, .stop = stop}, [&](const Cache::Event& event) {
      first.set_value(cache.get(event.key).value());
      return true;
    });
  });
  const std::string value = first.get_future().get();
  is_stopped = true;
  watching.get();
  return bytes(value);
}

// Pins a key in a batch, rewrites it with its deadline, and answers what each kind of read shows.
std::string pin_in_batch(Cache& cache, const std::string& key) {
  const auto put = Cache::Operation::put;
  cache.batch({{.kind = put, .key = key, .ttl = std::chrono::hours(1), .pin = true}});
  cache.batch({{.kind = put, .key = key, .value = "kept", .keeps_ttl = true}});
  const Cache::Entry entry = cache.entry(key).value();
  return bytes(entry.value) + number(entry.is_pinned) + number(cache.list(key).at(0).is_pinned) +
         number(cache.ttl(key).value() <= std::chrono::hours(1));
}

Cache open(const Words& words) {
  const auto text = [&](std::size_t at) { return decoded(words.at(at)); };
  Cache::Options options{text(2), text(3), text(4), text(5), text(6)};
  const auto set = [](Cache::Duration& duration, const std::string& seconds) {
    if (seconds != "-") duration = Cache::Duration(std::lround(std::stod(seconds) * 1000));
  };
  set(options.patience, words.at(1));
  set(options.timeout, words.at(7));
  return Cache::open(options);
}

std::string fill(Cache& cache, const Words& words) {
  return bytes(cache.fill_once(decoded(words.at(1)), [&] {
    if (words.at(2) == "-") throw std::invalid_argument("the computation fails");
    return decoded(words.at(2));
  }));
}

std::string get_many(Cache& cache, const Words& words) {
  Words keys;
  std::transform(words.begin() + 1, words.end(), std::back_inserter(keys), decoded);
  std::string answer;
  for (const auto& value : cache.get_many(keys)) answer += bytes(value);
  return answer;
}

std::string time_left(const std::optional<Cache::Duration>& left) {
  if (!left) return " -";
  return *left == Cache::Duration::max() ? " forever" : number(left->count());
}

std::string applied_of(const Cache::Error& error) {
  const char* const names[] = {" no", " unknown", " yes"};
  return names[static_cast<int>(error.applied)];
}

std::string burst(Cache& cache, const std::string& key, std::size_t count) {
  std::latch start(static_cast<std::ptrdiff_t>(count));
  std::vector<std::future<std::string>> threads(count);
  for (auto& thread : threads) {
    thread = std::async(std::launch::async, [&] {
      start.arrive_and_wait();
      try {
        return number(cache.incr(key));
      } catch (const Cache::Error& error) {
        return applied_of(error);
      }
    });
  }
  std::string answer;
  for (auto& thread : threads) answer += thread.get();
  return answer;
}

// The calls in the background end before their client does.
struct Driver {
  Cache cache;
  std::vector<std::future<void>> background;
};

void hold(Driver& driver, const std::string& key, Cache::Index index, int count) {
  Cache& cache = driver.cache;
  const auto poll = [&cache, key, index] {
    cache.send(Cache::Verb::get, key, "wait=60s&index=" + std::to_string(index));
  };
  const auto follow = [&cache, key, index] {
    cache.watch({.prefix = key, .from = index + 1}, [](const Cache::Event&) { return false; });
  };
  for (int started = 0; started < count; ++started) {
    driver.background.push_back(std::async(std::launch::async, poll));
    driver.background.push_back(std::async(std::launch::async, follow));
  }
}

std::string answer_to(Driver& driver, const Words& words) {
  Cache& cache = driver.cache;
  const std::string& call = words.at(0);
  const auto text = [&](std::size_t at) { return decoded(words.at(at)); };
  if (call == "open") {
    driver.background.clear();
    cache = open(words);
  } else if (call == "get") {
    return bytes(cache.get(text(1)));
  } else if (call == "set") {
    cache.set(text(1), text(2), ttl(words.at(3)));
  } else if (call == "pin") {
    const std::string pin = words.at(4) == "1" ? "pin=true&" : "pin=false&";
    cache.set(text(1), text(2), pin + ttl(words.at(3)));
  } else if (call == "delete") {
    cache.erase(text(1));
  } else if (call == "incr") {
    return number(cache.incr(text(1), "by=" + words.at(2) + "&" + ttl(words.at(3))));
  } else if (call == "fill") {
    return fill(cache, words);
  } else if (call == "herd") {
    return fill_on_threads(cache, text(1));
  } else if (call == "many") {
    return get_many(cache, words);
  } else if (call == "remove") {
    return cache.remove(text(1)) ? " 1" : " 0";
  } else if (call == "clear") {
    return number(cache.erase_prefix(text(1)));
  } else if (call == "ttl") {
    return time_left(cache.ttl(text(1)));
  } else if (call == "poll") {
    const auto entry = cache.entry(text(1), "index=" + words.at(2) + "&wait=" + words.at(3) + "s");
    return entry ? bytes(entry->value) : " -";
  } else if (call == "hold") {
    hold(driver, text(1), std::stoull(words.at(2)), std::stoi(words.at(3)));
  } else if (call == "burst") {
    return burst(cache, text(1), std::stoul(words.at(2)));
  } else if (call == "entry") {
    const auto entry = cache.entry(text(1));
    return entry ? bytes(entry->value) + number(entry->index) : " -";
  } else if (call == "cas") {
    const auto index = cache.cas(text(1), text(2), std::stoull(words.at(3)));
    return index ? number(*index) : " -";
  } else if (call == "touch") {
    return cache.touch(text(1), std::chrono::seconds(std::stol(words.at(2)))) ? " 1" : " 0";
  } else if (call == "list") {
    std::string answer;
    for (const auto& entry : cache.list(text(1))) {
      answer += bytes(entry.key) + bytes(entry.value) + number(entry.index);
    }
    return answer;
  } else if (call == "batch") {
    return batch(cache, words);
  } else if (call == "watch") {
    return watch(cache, words);
  } else if (call == "threads") {
    return count_on_threads(cache, text(1), std::stoi(words.at(2)));
  } else if (call == "fork") {
    return count_after_fork(cache, text(1));
  } else if (call == "pinned") {
    return pin_in_batch(cache, text(1));
  } else if (call == "stop") {
    return stop_watch(cache, text(1), std::stoull(words.at(2)));
  } else {
    throw std::logic_error("no such call: " + call);
  }
  return "";
}

}  // namespace

int main() try {
  Driver driver;
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream stream(line);
    const Words words(std::istream_iterator<std::string>(stream), {});
    std::string answer;
    try {
      answer = "ok" + answer_to(driver, words);
    } catch (const Cache::Error& error) {
      answer = "error" + number(error.status) + " " + (error.code.empty() ? "-" : error.code) +
               applied_of(error) + bytes(error.what());
    } catch (const std::invalid_argument& error) {
      answer = "error 0 - no" + bytes(error.what());
    }
    std::cout << answer << std::endl;
  }
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
