// waiters-bench FOLDER WAITERS: the processor time of a process with one node, for each write
// beside threads that wait in read_when(), and for each thread that a write wakes.
#include <atomic>
#include <ctime>
#include <iostream>
#include <list>
#include <thread>

#include <libraft/typed/service.hpp>

namespace {

struct Raise {
  int key = 0;
};
BOOST_DESCRIBE_STRUCT(Raise, (), (key))

struct Counters {
  static constexpr std::uint32_t version = 1;
  using Commands = raft::List<Raise>;

  raft::Table<int, int> counts;

  int count(int key) const { return counts.find(key).value_or(0); }
  void apply(const Raise& raise) { counts.put(raise.key, count(raise.key) + 1); }
};
BOOST_DESCRIBE_STRUCT(Counters, (), (counts))

using Service = raft::Service<Counters>;

constexpr int common_key = -1;
constexpr int unwatched_key = -2;

/// Each thread waits for its own counter or the common one to rise, and then waits again.
class Waiters {
 public:
  Waiters(const Service& service, int count, bool has_notifier) : service_(service) {
    for (int key = 0; key < count; ++key) {
      threads_.emplace_back([this, key, has_notifier] { wait_until_stopped(key, has_notifier); });
    }
    await(count);
  }
  ~Waiters() { service_.stop(); }
  Waiters(const Waiters&) = delete;
  Waiters& operator=(const Waiters&) = delete;

  /// Returns once this many further waits have begun.
  void await(int count) {
    wanted_ += count;
    for (int seen = begun_; seen < wanted_; seen = begun_) begun_.wait(seen);
  }

 private:
  void wait_until_stopped(int key, bool has_notifier) try {
    for (std::optional<int> first;; first.reset()) {
      const auto has_risen = [&](const Counters& state) {
        const int sum = state.count(key) + state.count(common_key);
        if (!first && ++begun_ >= wanted_) begun_.notify_one();
        first = first.value_or(sum);
        return sum > *first;
      };
      if (has_notifier) service_.read_when(has_risen);
      if (!has_notifier) service_.server().read_when([&] { return has_risen(*state_); });
    }
  } catch (const raft::Failure&) {  // NOLINT(bugprone-empty-catch): the service has stopped.
  }

  const Service& service_;
  const Counters* const state_ = service_.read([](const Counters& state) { return &state; });
  std::atomic<int> begun_{0};
  std::atomic<int> wanted_{0};
  std::list<std::jthread> threads_;
};

void show(const char* name, int rounds, int units, const std::function<void(int)>& work) {
  const std::clock_t begun = std::clock();
  for (int round = 0; round < rounds; ++round) work(round);
  const double seconds = static_cast<double>(std::clock() - begun) / CLOCKS_PER_SEC;
  std::cout << "  " << name << ": " << 1e6 * seconds / rounds / units << " us\n";
}

void measure(const std::string& folder, int count, bool has_notifier) {
  raft::InMemory<Counters> machine;
  const Service service({.id = 1, .data_dir = folder, .members = {{1, "127.0.0.1:0"}}}, machine);
  const auto write = [&](int) { service.execute(Raise{unwatched_key}); };
  write(0);
  std::cout << count << " waiters " << (has_notifier ? "of a Service\n" : "without a notifier\n");
  show("a write before any waits", 500, 1, write);
  show("a plain read", 500, 1,
       [&](int) { service.read([](const Counters& state) { return state.count(0); }); });
  Waiters waiters(service, count, has_notifier);
  show("a write that wakes none", 500, 1, write);
  show("a write that wakes one", 500, 1, [&](int round) {
    service.execute(Raise{round % count});
    waiters.await(1);
  });
  show("a write that wakes all, for each", 1 + 500 / count, count, [&](int) {
    service.execute(Raise{common_key});
    waiters.await(count);
  });
}

}  // namespace

int main(int argc, char** argv) try {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() != 2) throw std::invalid_argument("usage: waiters-bench FOLDER WAITERS");
  measure(words[0] + "/notified", std::stoi(words[1]), true);
  measure(words[0] + "/plain", std::stoi(words[1]), false);
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
