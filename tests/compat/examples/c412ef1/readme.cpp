// The code of the release's README beside three_nodes.cpp, with a main() that calls it.
#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/use_future.hpp>
#include <iostream>
#include <libraft/raft.hpp>
#include <sstream>

namespace asio = boost::asio;

struct Jobs final : raft::MemoryMachine {
  std::string apply(const raft::AppliedEntry& entry) override {  // The same on every node.
    jobs.emplace_back(entry.command);
    return "job " + std::to_string(jobs.size());
  }
  std::string save() const override {
    std::string lines;
    for (const std::string& job : jobs) lines += job + '\n';
    return lines;
  }
  void load(const std::string& saved) override {
    std::istringstream lines(saved);
    jobs.clear();
    for (std::string job; std::getline(lines, job);) jobs.push_back(job);
  }
  std::vector<std::string> jobs;
};

asio::awaitable<std::size_t> add(raft::Group& group, const Jobs& jobs, raft::Session once,
                                 std::string job) {
  // Again with the same session, this adds nothing and answers the same.
  co_await group.async_propose(job, {once, std::chrono::seconds(5)}, asio::use_awaitable);
  co_return co_await group.async_read(
      raft::ReadLevel::linearizable, [&] { return jobs.jobs.size(); }, asio::use_awaitable);
}

asio::awaitable<bool> has(raft::Group& group, const Jobs& jobs, std::string job) {
  const auto find = [&jobs, job] {
    return std::count(jobs.jobs.begin(), jobs.jobs.end(), job) > 0;
  };
  co_return co_await group.async_read(raft::ReadLevel::linearizable, find, asio::use_awaitable);
}

int main() {
  raft::ServerOptions options{.id = 1};
  options.data_dir = "data";
  options.members[1] = "127.0.0.1:24676";
  Jobs jobs;
  raft::Server server(options, jobs);
  asio::io_context context;
  const auto use = [&]() -> asio::awaitable<void> {
    const raft::Session once("client-7", 1);
    const std::string job = "sweep";
    std::cout << co_await add(server.group(), jobs, once, job) << ' ';
    std::cout << co_await has(server.group(), jobs, job) << '\n';
  };
  auto used = asio::co_spawn(context, use, asio::use_future);
  context.run();
  used.get();

  raft::MembershipChange lost;  // <libraft/node.hpp>, <boost/asio/use_future.hpp>
  lost.remove.push_back({3});
  server.group().async_change_membership(lost, boost::asio::use_future).get();
}
