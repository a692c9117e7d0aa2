// The way of calls to the node's strand, which the simulator does not run. Callers wander between
// all places from which a program can call. Catches a call that overtakes an earlier one of its
// thread, and a completion that is lost, repeated or given to another call.
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/strand.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <catch2/catch.hpp>
#include <condition_variable>
#include <deque>
#include <future>
#include <mutex>
#include <random>
#include <sstream>
#include <thread>

#include "tests/libraft/node/nodes.hpp"

namespace call_order_test {

namespace asio = boost::asio;
using boost::system::error_code;

constexpr int callers = 6;
constexpr int steps = 60;  // Of each caller.

/// Proposes "THREAD NUMBER", and keeps the answers. Any thread.
class Callers {
 public:
  Callers(raft::Node& node, raft::Group& group, asio::any_io_executor host, unsigned seed)
      : node_(node), group_(group), host_(std::move(host)), random_(seed) {}

  /// False: some call has no answer.
  bool run() {
    for (int caller = 0; caller < callers; ++caller) step(steps);
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, std::chrono::minutes(2),
                             [&] { return finished_ == callers && answers.size() >= made; });
  }

  std::size_t made = 0;
  std::multimap<std::string, std::string> answers;  ///< By command: its reply, or the error.

 private:
  unsigned draw(unsigned choices) {
    const std::scoped_lock lock(mutex_);
    return std::uniform_int_distribution<unsigned>(0, choices - 1)(random_);
  }

  std::string next_command() {
    const std::scoped_lock lock(mutex_);
    std::ostringstream command;
    command << std::this_thread::get_id() << ' ' << ++made;
    return command.str();
  }

  void note(const std::string& command, const std::string& answer) {
    const std::scoped_lock lock(mutex_);
    answers.emplace(command, answer);
    changed_.notify_all();
  }

  /// Only a call that can be cancelled takes the long way on the strand too.
  asio::cancellation_slot some_slot() {
    if (draw(3) != 0) return {};
    const std::scoped_lock lock(mutex_);
    return signals_.emplace_back().slot();
  }

  void propose(
      const asio::any_io_executor& completes_on, std::function<void()> then = [] {}) {
    const std::string command = next_command();
    auto done = [this, command, then = std::move(then)](error_code error,
                                                        const raft::Applied& applied) {
      note(command, error ? error.message() : applied.reply);
      then();
    };
    group_.async_propose(command, asio::bind_cancellation_slot(
                                      some_slot(), asio::bind_executor(completes_on, done)));
  }

  asio::awaitable<void> propose_and_wait(int left) {
    for (unsigned times = 1 + draw(2); times > 0; --times) {
      const std::string command = next_command();
      const raft::Applied applied = co_await group_.async_propose(command, asio::use_awaitable);
      note(command, applied.reply);
    }
    step(left);
  }

  /// Makes a few calls here, and goes on in another place.
  void step(int left) {
    if (left == 0) {
      const std::scoped_lock lock(mutex_);
      ++finished_;
      return changed_.notify_all();
    }
    for (unsigned times = draw(4); times > 0; --times) propose(node_.executor());
    const auto go_on = [this, left] { step(left - 1); };
    const asio::any_io_executor places[] = {node_.executor(), host_, others_.get_executor()};
    const asio::any_io_executor& place = places[draw(3)];
    switch (draw(4)) {
      case 0:
        return propose(place, go_on);
      case 1:
        return asio::post(place, go_on);
      case 2:
        return asio::co_spawn(place, propose_and_wait(left - 1), asio::detached);
      default:
        const auto timer =
            std::make_shared<asio::steady_timer>(place, std::chrono::microseconds(draw(1000)));
        timer->async_wait([timer, go_on](error_code) { go_on(); });
    }
  }

  raft::Node& node_;
  raft::Group& group_;
  const asio::any_io_executor host_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::mt19937 random_;
  int finished_ = 0;
  std::deque<asio::cancellation_signal> signals_;
  asio::thread_pool others_{2};
};

/// `join`: returns when the threads of `host` have ended.
void check_order(const asio::any_io_executor& host, unsigned seed,
                 const std::function<void()>& join) {
  INFO("seed " << seed);
  const test::TemporaryFolder folder;
  test::Words machine(seed % 2 == 0);
  raft::NodeOptions options;
  options.id = {1};
  options.data_dir = folder.path();
  options.listen = "127.0.0.1:0";
  options.log = [](raft::LogLevel, std::string_view, std::string_view) {};
  const auto node = raft::Node::open(host, options).value();
  raft::GroupOptions alone;
  alone.founding = test::bootstrap();
  Callers all(*node, *node->start_group(alone, machine).value(), host, seed);
  const bool is_answered = all.run();
  std::promise<void> stopped;
  node->async_stop(std::chrono::seconds(5), [&](error_code) { stopped.set_value(); });
  stopped.get_future().get();
  join();

  REQUIRE(is_answered);
  REQUIRE(all.answers.size() == all.made);
  REQUIRE(machine.words().size() == all.made);
  std::map<std::string, std::size_t> last_of_thread;
  std::size_t place = 0;
  for (const std::string& command : machine.words()) {
    std::string thread;
    std::size_t number = 0;
    std::istringstream(command) >> thread >> number;
    REQUIRE(std::exchange(last_of_thread[thread], number) < number);
    REQUIRE(all.answers.count(command) == 1);
    REQUIRE(all.answers.find(command)->second == std::to_string(++place));
  }
}

TEST_CASE("commands of one thread keep their order, wherever it proposes them", "[node][order]") {
  const unsigned seed = GENERATE(range(1U, 5U));
  const std::size_t threads = GENERATE(1U, 3U);
  INFO(threads << " threads");
  SECTION("on an io_context") {
    asio::io_context context;
    auto work = asio::make_work_guard(context);
    std::vector<std::jthread> runners;
    while (runners.size() < threads) runners.emplace_back([&] { context.run(); });
    check_order(context.get_executor(), seed, [&] {
      work.reset();
      runners.clear();
    });
  }
  SECTION("on a pool") {
    asio::thread_pool pool(threads);
    check_order(pool.get_executor(), seed, [&] { pool.join(); });
  }
  SECTION("on a strand") {
    asio::thread_pool pool(threads);
    check_order(asio::make_strand(pool), seed, [&] { pool.join(); });
  }
}

TEST_CASE("a stop neither overtakes an earlier call nor lets a later one in", "[node][order]") {
  test::Nodes nodes;
  const test::Member& one = nodes.start(1, test::bootstrap());
  REQUIRE_FALSE(nodes.propose(1, "first").first);
  std::map<std::string, error_code> told;
  const auto propose = [&](const std::string& word) {
    one.group->async_propose(
        word, [&, word](error_code error, const raft::Applied&) { told[word] = error; });
  };
  asio::post(one.node->executor(), [&] {
    propose("before");
    one.node->async_stop(std::chrono::seconds(20), [&](error_code error) { told["stop"] = error; });
    propose("after");
  });
  propose("in transit");
  nodes.run_until([&] { return told.size() == 4; });
  CHECK(one.words.words() == std::vector<std::string>{"first", "in transit", "before"});
  CHECK(told["after"] == raft::Errc::stopped);
}

}  // namespace call_order_test
