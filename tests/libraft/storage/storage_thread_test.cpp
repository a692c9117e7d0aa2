#include "storage/rocks/storage_thread.hpp"

#include <algorithm>
#include <atomic>

#include "storage_thread_world.hpp"

namespace raft {

using storage::KvBatch;
using storage::StorageThread;
using storage::StorageThreadOptions;
using storage::Written;

// Would catch: a sync per group instead of one for all, and results out of order.
TEST_CASE("what is queued during a write goes out as one batch with one sync",
          "[storage][thread]") {
  StorageWorld world;
  world.engine.hold();
  world.submit("a");
  world.engine.wait_for_writes(1);
  world.submit("b", false);
  world.submit("c", true);
  world.submit("d", false);
  world.engine.release();
  world.wait_for_completions(4);
  CHECK(world.completions() == Strings{"a:1", "b:3", "c:3", "d:3"});
  CHECK(world.written_keys() == Strings{"a", "b c d"});
  CHECK(world.engine.writes()[1].sync);
  CHECK(world.completed_on() == world.engine.writes()[0].thread);
  CHECK(world.completed_on() != std::this_thread::get_id());
}

// Would catch: one write of all that a slow disk has let pile up, and a large batch that is stuck.
TEST_CASE("a long queue is written in parts, each with its sync", "[storage][thread]") {
  StorageThreadOptions options = test_options();
  options.write_bytes = batch_of("a").bytes();
  StorageWorld world(options);
  world.engine.hold();
  world.submit("a");
  world.engine.wait_for_writes(1);
  for (const char* key : {"b", "c", "large", "d"}) world.submit(key);
  world.engine.release();
  world.wait_for_completions(5);
  CHECK(world.completions() == Strings{"a:1", "b:2", "c:2", "large:1", "d:1"});
  CHECK(world.written_keys() == Strings{"a", "b c", "large", "d"});
  for (const auto& write : world.engine.writes()) CHECK(write.sync);
}

TEST_CASE("a sync is done only if some job asks for it", "[storage][thread]") {
  StorageWorld world;
  world.submit("a", false);
  world.wait_for_completions(1);
  CHECK_FALSE(world.engine.writes()[0].sync);
}

// Would catch: a compaction without anything to erase that costs a sync, or overtakes a batch.
TEST_CASE("an empty batch is only a place in the queue", "[storage][thread]") {
  StorageWorld world;
  const auto submit_empty = [&world](const std::string& name) {
    world.thread().submit(
        {}, false, [&world, name](const Written& written) { world.completed(name, written); });
  };
  submit_empty("alone");
  world.wait_for_completions(1);
  CHECK(world.engine.writes().empty());

  world.engine.hold();
  world.submit("a");
  world.engine.wait_for_writes(1);
  submit_empty("behind");
  world.engine.release();
  world.wait_for_completions(3);
  CHECK(world.completions() == Strings{"alone:1", "a:1", "behind:1"});
  CHECK(world.written_keys() == Strings{"a"});
}

// Would catch: a queue that is dropped at the end, so that a clean stop loses writes.
TEST_CASE("the destructor writes what is queued", "[storage][thread][shutdown]") {
  StorageWorld world;
  world.engine.hold();
  world.submit("a");
  world.engine.wait_for_writes(1);
  world.submit("b");
  world.submit("c");
  world.engine.release();
  world.stop();
  CHECK(world.completions() == Strings{"a:1", "b:2", "c:2"});
  CHECK(world.written_keys() == Strings{"a", "b c"});
}

// Would catch: a claim of durability after a failed sync, by any later batch (DU-04).
TEST_CASE("an error is final for this and all later batches", "[storage][thread][DU-04]") {
  StorageWorld world;
  world.engine.answer(Errc::storage_failed);
  world.submit("a");
  world.wait_for_completions(1);
  world.submit("b");
  world.wait_for_completions(2);
  CHECK(world.completions() == Strings{"a:storage_failed", "b:storage_failed"});
  CHECK(world.written_keys() == Strings{"a"});
}

// Would catch: a race between the queue and the end; a result lost or out of its submitter's order.
TEST_CASE("many threads may submit at once", "[storage][thread][race]") {
  constexpr int threads = 4;
  constexpr int batches = 300;
  StorageWorld world;
  std::vector<std::thread> submitters;
  std::vector<std::vector<int>> results(threads);
  std::atomic<int> done{0};
  for (int number = 0; number < threads; ++number) {
    submitters.emplace_back([&, number] {
      std::vector<int>& mine = results[static_cast<std::size_t>(number)];
      for (int i = 0; i < batches; ++i) {
        KvBatch batch = batch_of(std::to_string(number) + "-" + std::to_string(i));
        world.thread().submit(std::move(batch), i % 2 == 0, [&mine, &done, i](const Written&) {
          mine.push_back(i);
          ++done;
        });
      }
    });
  }
  for (std::thread& submitter : submitters) submitter.join();
  world.stop();
  CHECK(done == threads * batches);
  CHECK_FALSE(world.engine.two_at_once());
  for (const std::vector<int>& mine : results) CHECK(std::is_sorted(mine.begin(), mine.end()));
  for (const std::vector<int>& mine : results) CHECK(mine.size() == batches);
}

}  // namespace raft
