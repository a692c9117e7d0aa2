// A counter on an io_context of one's own. It outlives its process: run it again, and it goes on
// from where it was.
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <iostream>
#include <libraft/raft.hpp>

namespace asio = boost::asio;

struct Counter final : raft::MemoryMachine {
  std::string apply(const raft::AppliedEntry&) override { return std::to_string(++count); }
  std::string save() const override { return std::to_string(count); }
  void load(const std::string& saved) override { count = std::stol(saved); }
  long count = 0;
};

asio::awaitable<void> count_once(raft::Node& node, raft::Group& group) {
  const raft::Applied applied = co_await group.async_propose("count", asio::use_awaitable);
  std::cout << applied.reply << '\n';
  co_await node.async_stop(std::chrono::seconds(5), asio::use_awaitable);
}

int main(int argc, char** argv) try {
  asio::io_context context(1);
  Counter counter;  // Outlives the node, as the context does.
  const auto node = raft::Node::open(context, {.id = {1},
                                               .data_dir = argc > 1 ? argv[1] : "counter-data",
                                               .listen = "127.0.0.1:0"})
                        .value();
  // How to begin is ignored once the directory holds a member.
  raft::Group* group = node->start_group({.founding = {.bootstrap = true}}, counter).value();
  asio::co_spawn(context, count_once(*node, *group), [](const std::exception_ptr& error) {
    if (error) std::rethrow_exception(error);
  });
  context.run();
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
