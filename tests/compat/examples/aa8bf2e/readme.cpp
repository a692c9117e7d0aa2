// The code of the release's README, with what it leaves out around it, and a free port for 7001.
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <iostream>
#include <libraft/raft.hpp>

namespace asio = boost::asio;

class Counter final : public raft::StateMachine {
 public:
  raft::Bytes apply(const raft::AppliedEntry&) override { return std::to_string(++count_); }
  std::unique_ptr<raft::SnapshotReader> capture() override;
  raft::Result<void> restore(raft::SnapshotReader& snapshot) override;
  long value() const { return count_; }

 private:
  long count_ = 0;
};

// The program ends before a snapshot is due.
std::unique_ptr<raft::SnapshotReader> Counter::capture() { return nullptr; }
raft::Result<void> Counter::restore(raft::SnapshotReader&) { return raft::Errc::corrupt; }

int main() {
  asio::io_context context(1);
  Counter counter;
  raft::NodeOptions options;
  options.id = {1};
  options.data_dir = "data";
  options.listen = "127.0.0.1:0";
  const auto node = raft::Node::open(context.get_executor(), options);
  raft::GroupOptions group_options;
  group_options.founding.bootstrap = true;
  const auto group = (*node)->start_group(group_options, counter);

  const auto count = [&]() -> asio::awaitable<void> {
    // In a coroutine; callbacks and futures work as well.
    const raft::Applied applied = co_await (*group)->async_propose("count", asio::use_awaitable);
    const long now = co_await (*group)->async_read(
        raft::ReadLevel::linearizable, [&] { return counter.value(); }, asio::use_awaitable);
    std::cout << applied.reply << ' ' << now << '\n';
  };
  asio::co_spawn(context, count, [&](const std::exception_ptr& error) {
    if (error) std::rethrow_exception(error);
    context.stop();
  });
  context.run();
}
