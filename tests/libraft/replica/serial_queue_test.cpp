// Jobs run elsewhere, one after the other.
#include "replica/serial_queue.hpp"

#include <catch2/catch.hpp>
#include <string>

#include "hand_ports.hpp"

namespace raft::replica::serial_queue_cases {

// Two jobs of one machine at the same time would be a data race in the user's code.
TEST_CASE("jobs that may block run one at a time and in order", "[bug-40][replica][serial-queue]") {
  test::HandWorker worker;
  SerialQueue queue(worker);
  std::string trace;
  for (const char name : {'a', 'b', 'c'}) {
    queue.run([&trace, name] { trace += name; }, [&trace, name] { trace += {name, '.'}; });
  }
  CHECK(trace.empty());
  CHECK_FALSE(queue.is_idle());
  CHECK(worker.waiting.size() == 1);
  worker.run_one();
  CHECK(trace == "aa.");
  CHECK(worker.waiting.size() == 1);
  worker.run_all();
  CHECK(trace == "aa.bb.cc.");
  CHECK(queue.is_idle());
}

// What a completion queues comes behind what waited before it.
TEST_CASE("a completion may queue the next job", "[replica][serial-queue]") {
  test::HandWorker worker;
  SerialQueue queue(worker);
  std::string trace;
  queue.run([&] { trace += 'a'; },
            [&] { queue.run([&] { trace += 'c'; }, [&] { trace += '.'; }); });
  queue.run([&] { trace += 'b'; }, [&] { trace += '.'; });
  worker.run_all();
  CHECK(trace == "ab.c.");
  CHECK(queue.is_idle());
}

}  // namespace raft::replica::serial_queue_cases
