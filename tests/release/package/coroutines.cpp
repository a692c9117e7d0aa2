// The coroutines of docs/library/asio.md, which the build copies from there, and variations of
// them. Compiled with AddressSanitizer, for g++ 12 destroys twice what some natural forms create.
// What is missing here on purpose is what that page warns of.
#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/use_future.hpp>
#include <iostream>
#include <libraft/raft.hpp>
#include <vector>

namespace asio = boost::asio;

struct Jobs final : raft::MemoryMachine {
  std::string apply(const raft::AppliedEntry& entry) override {
    jobs.emplace_back(entry.command);
    return std::string(entry.command);
  }
  std::string save() const override { return {}; }
  void load(const std::string&) override {}
  std::vector<std::string> jobs;
};

namespace {
#include "readme_coroutines.inc"
}  // namespace

asio::awaitable<void> sweep_while_leading(raft::Group& group) {
  while (true) {
    raft::ProposeOptions bound;
    bound.term = co_await group.async_await_leadership(asio::use_awaitable);
    group.async_propose("sweep", bound, asio::detached);
    co_await group.async_await_leadership_end(bound.term, asio::use_awaitable);
  }
}

void expect(bool is_so, const char* what) {
  if (is_so) return;
  std::cerr << "not so: " << what << std::endl;
  std::exit(1);
}

// Longer than what a string keeps within itself: memory that is freed twice is noticed.
const std::string long_name(50, 'n');

asio::awaitable<void> vary(raft::Group& group, const Jobs& jobs) {
  using namespace std::chrono_literals;
  const std::string job = long_name + "-job";
  const raft::Session session(long_name, 1);

  const auto applied = co_await group.async_propose(job + "!", asio::use_awaitable);
  expect(applied.reply == job + "!", "a reply is the machine's");
  co_await group.async_propose(job, {5s}, asio::use_awaitable);
  co_await group.async_propose(job, session, asio::use_awaitable);
  co_await group.async_propose(job, {session, 5s}, asio::use_awaitable);
  co_await group.async_propose(job, {{long_name, 1}, 5s}, asio::use_awaitable);
  co_await group.async_propose(job, raft::ProposeOptions({long_name, 1}), asio::use_awaitable);
  co_await group.async_propose(job, {{long_name, 2}}, asio::use_awaitable);

  const raft::Session second(long_name, 2);
  const auto result =
      co_await group.async_propose(job, second, raft::as_result(asio::use_awaitable));
  expect(result && result->reply == job, "a result has the reply");

  const auto all = co_await group.async_read(
      raft::ReadLevel::linearizable, 5s, [&] { return jobs.jobs; }, asio::use_awaitable);
  expect(all.size() == 2 + 4, "the session's first request is executed once");
  co_await group.async_read_barrier(raft::ReadLevel::linearizable, 5s, asio::use_awaitable);

  // Nobody answers there: what matters is how the member comes to the call.
  try {
    co_await group.async_add_member({{4}, "127.0.0.1:1", long_name}, asio::use_awaitable);
    expect(false, "a member that does not exist is added");
  } catch (const std::exception&) {
  }
  raft::MembershipChange change;
  change.remove = {{4}, {5}};
  co_await group.async_change_membership(change, asio::use_awaitable);
  change.remove.clear();
  change.update.push_back({{1}, {}, long_name});
  co_await group.async_change_membership(std::move(change), asio::use_awaitable);
  co_await group.async_take_snapshot(asio::use_awaitable);
}

int main(int argc, char** argv) try {
  Jobs jobs;
  raft::Server server({.id = 1,
                       .data_dir = argc > 1 ? argv[1] : "data",
                       .node = {.listen = "127.0.0.1:0"},
                       .group = {.founding = {.bootstrap = true}}},
                      jobs);
  server.execute("first");
  asio::io_context context;
  const auto run = [&](auto coroutine) {
    auto result = asio::co_spawn(context, std::move(coroutine), asio::use_future);
    context.restart();
    context.run();
    return result.get();
  };
  const raft::Session once("a-client-with-a-long-name", 1);
  expect(run(add(server.group(), jobs, once, long_name)) == 2, "a job is added");
  expect(run(add(server.group(), jobs, once, "again")) == 2, "the same request adds nothing");
  expect(run(has(server.group(), jobs, long_name)), "it is there");
  expect(!run(has(server.group(), jobs, "another")), "another one is not");
  expect(run(resign(server.group(), {7})) == "node 7 is no member", "an error has its text");
  asio::ip::tcp::acceptor acceptor(context, {asio::ip::address_v4::loopback(), 0});
  asio::ip::tcp::socket peer(context);
  peer.connect(acceptor.local_endpoint());
  peer.send(asio::buffer("\xb5", 1));
  asio::ip::tcp::socket accepted = acceptor.accept();
  run(pass_on_if_raft(server.node(), accepted));
  expect(!accepted.is_open(), "the node has taken the connection");
  run(vary(server.group(), jobs));
  asio::co_spawn(context, sweep_while_leading(server.group()), asio::detached);
  context.restart();
  while (!server.read([&] { return jobs.jobs.back() == "sweep"; })) context.poll();
  server.node().async_stop({}, asio::use_future).get();
  context.run();
  std::cout << "ok" << std::endl;
} catch (const std::exception& error) {
  std::cerr << error.what() << std::endl;
  return 1;
}
