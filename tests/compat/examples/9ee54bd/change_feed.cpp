// Tails the log as a change feed: prints each command once, in the order in which all nodes apply
// them. Run it again, and it finds the earlier ones too, for as long as the log keeps them.
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <iostream>
#include <libraft/raft.hpp>

namespace asio = boost::asio;

struct Events final : raft::MemoryMachine {  // The log has the events, so the state needs none.
  std::string apply(const raft::AppliedEntry&) override { return {}; }
  std::string save() const override { return {}; }
  void load(const std::string&) override {}
};

asio::awaitable<void> tail(raft::Group& group, raft::Index from, raft::Index upto) {
  while (from <= upto) {  // Without this bound it would wait for more.
    boost::system::error_code error;
    const raft::LogPage page = co_await group.async_read_log(
        from, std::size_t{1} << 20, asio::redirect_error(asio::use_awaitable, error));
    if (error == raft::Errc::compacted) {
      std::cout << "missed all before " << page.next.value << '\n';
    } else if (error) {
      throw boost::system::system_error(error);
    }
    for (const raft::LoggedCommand& event : page.commands) std::cout << event.command << '\n';
    from = page.next;
  }
}

asio::awaitable<void> publish_and_tail(raft::Node& node, raft::Group& group, std::string event) {
  const raft::Applied applied = co_await group.async_propose(event, asio::use_awaitable);
  co_await tail(group, raft::Index{1}, applied.id.index);
  co_await node.async_stop(std::chrono::seconds(5), asio::use_awaitable);
}

int main(int argc, char** argv) try {
  asio::io_context context(1);
  Events events;
  const auto node = raft::Node::open(context, {.id = {1},
                                               .data_dir = argc > 2 ? argv[2] : "feed-data",
                                               .listen = "127.0.0.1:0"})
                        .value();
  raft::Group* group = node->start_group({.founding = {.bootstrap = true}}, events).value();
  asio::co_spawn(context, publish_and_tail(*node, *group, argc > 1 ? argv[1] : "hello"),
                 [](const std::exception_ptr& error) {
                   if (error) std::rethrow_exception(error);
                 });
  context.run();
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
