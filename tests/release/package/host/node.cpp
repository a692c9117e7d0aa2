// Counts through a Node that is opened on a context, and then through one on its executor.
#include <boost/asio/io_context.hpp>
#include <iostream>
#include <libraft/node.hpp>

#include "host.hpp"

int main() try {
  for (const bool uses_executor : {false, true}) {
    boost::asio::io_context context;
    const auto counter = make_counter();
    const raft::NodeOptions options{.id = {1}, .data_dir = "data", .listen = "127.0.0.1:0"};
    const auto node = uses_executor ? raft::Node::open(context.get_executor(), options)
                                    : raft::Node::open(context, options);
    if (!node) {
      std::cout << node.error().detail << '\n';
      continue;
    }
    raft::Group* group = (*node)->start_group({.founding = {.bootstrap = true}}, *counter).value();
    group->async_propose("count", raft::ProposeOptions(std::chrono::minutes(1)),
                         [&](boost::system::error_code, const raft::Applied& applied) {
                           std::cout << applied.reply << '\n';
                           (*node)->async_stop({}, [](boost::system::error_code) {});
                         });
    context.run();
  }
} catch (const std::exception& error) {
  std::cout << error.what() << '\n';
  return 1;
}
