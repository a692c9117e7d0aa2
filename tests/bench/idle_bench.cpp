// Counts how often an idle node wakes, on an io_context and on a thread_pool of as many threads.
#include <sys/resource.h>
#include <unistd.h>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>
#include <chrono>
#include <filesystem>
#include <iostream>
#include <thread>
#include <vector>

#include <libraft/node.hpp>

namespace {

namespace asio = boost::asio;

struct Nothing final : raft::MemoryMachine {
  raft::Bytes apply(const raft::AppliedEntry&) override { return {}; }
  raft::Bytes save() const override { return {}; }
  void load(const raft::Bytes&) override {}
};

long wakeups() {
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  return usage.ru_nvcsw;
}

double wakeups_per_second(const raft::Node::Executor& executor) {
  constexpr std::chrono::seconds watched{3};
  const auto folder =
      std::filesystem::temp_directory_path() / ("idle-bench-" + std::to_string(::getpid()));
  Nothing machine;
  auto node =
      raft::Node::open(executor, {.id = {1}, .data_dir = folder, .listen = "127.0.0.1:0"}).value();
  raft::Group* group = node->start_group({.founding = {.bootstrap = true}}, machine).value();
  group->async_propose("", asio::use_future).get();
  const long before = wakeups();
  std::this_thread::sleep_for(watched);
  const long count = wakeups() - before;
  node->async_stop({}, asio::use_future).get();
  node.reset();
  std::filesystem::remove_all(folder);
  return static_cast<double>(count) / watched.count();
}

double on_context(std::size_t threads) {
  asio::io_context context;
  std::vector<std::jthread> runners;
  const auto work = asio::make_work_guard(context);
  while (runners.size() < threads) runners.emplace_back([&] { context.run(); });
  return wakeups_per_second(context.get_executor());
}

}  // namespace

int main() try {
  for (const std::size_t threads : {1U, 4U}) {
    const double context = on_context(threads);
    asio::thread_pool pool(threads);
    const double pooled = wakeups_per_second(pool.get_executor());
    std::cout << threads << " threads: " << context << " wakeups/s on an io_context, " << pooled
              << " on a thread_pool, ratio " << pooled / context << '\n';
  }
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
