// The storage thread on a disk that is full, or nearly so.
#include <atomic>
#include <cstdlib>
#include <filesystem>

#include "storage_thread_world.hpp"
#include "tests/support/wait_until.hpp"

namespace raft {

using storage::KvBatch;
using storage::StorageThreadOptions;

// Would catch: a full disk that fails the node, drops the batch, or lets a later one pass (DU-14).
TEST_CASE("a write that finds no space is tried again until there is some",
          "[storage][thread][space][DU-14]") {
  StorageWorld world;
  for (int times = 0; times < 3; ++times) world.engine.answer(Errc::storage_full);
  world.engine.answer_resume(Errc::storage_full);
  world.engine.hold();
  world.submit("a");
  world.engine.wait_for_writes(1);
  world.submit("b");
  world.engine.release();
  world.wait_for_completions(2);
  CHECK(world.completions() == Strings{"a:1", "b:1"});
  CHECK(world.written_keys() == Strings{"a", "a", "a", "a", "b"});
  CHECK_FALSE(world.thread().shortage());
}

// Would catch: proposals that are taken while nothing can be written.
TEST_CASE("while writes wait for space it shows", "[storage][thread][space][DU-14]") {
  StorageWorld world;
  CHECK_FALSE(world.thread().shortage());
  std::atomic<bool> full_at_second_try{false};
  world.engine.answer(Errc::storage_full);
  world.engine.on_resume([&] { full_at_second_try = world.thread().shortage().has_value(); });
  world.submit("a");
  world.wait_for_completions(1);
  CHECK(full_at_second_try);
  CHECK_FALSE(world.thread().shortage());
}

TEST_CASE("an engine that fails while it resumes is final", "[storage][thread][space][DU-14]") {
  StorageWorld world;
  world.engine.answer(Errc::storage_full);
  world.engine.answer_resume(Errc::storage_failed);
  world.submit("a");
  world.wait_for_completions(1);
  world.submit("b");
  world.wait_for_completions(2);
  CHECK(world.completions() == Strings{"a:storage_failed", "b:storage_failed"});
  CHECK(world.written_keys() == Strings{"a"});
  CHECK_FALSE(world.thread().shortage());
}

// Would catch: a destructor that waits for space for ever, and a batch written behind one that was
// given up: a hole in the log.
TEST_CASE("the end does not wait for space", "[storage][thread][space][shutdown]") {
  StorageThreadOptions options = test_options();
  options.retry_after = std::chrono::hours(1);
  StorageWorld world(options);
  world.engine.answer(Errc::storage_full);
  world.engine.hold();
  world.submit("a");
  world.engine.wait_for_writes(1);
  world.submit("b");
  world.engine.release();
  world.stop();
  CHECK(world.completions() == Strings{"a:storage_full", "b:storage_full"});
  CHECK(world.written_keys() == Strings{"a"});
}

// Would catch: a disk that stays full although the means to free it is at hand.
TEST_CASE("the reserve is given up before anyone waits", "[storage][thread][space][reserve]") {
  StorageThreadOptions options = test_options();
  options.reserve_bytes = std::uint64_t{1} << 20;
  options.retry_after = std::chrono::hours(1);
  StorageWorld world(options);
  const std::string reserve = world.folder / "reserve";
  REQUIRE(std::filesystem::file_size(reserve) == options.reserve_bytes);

  world.engine.answer(Errc::storage_full);
  std::atomic<bool> given_up{false};
  world.engine.on_resume([&] { given_up = !std::filesystem::exists(reserve); });
  world.submit("a");
  world.wait_for_completions(1);
  CHECK(given_up);
  CHECK(world.completions() == Strings{"a:1"});
  CHECK(world.written_keys() == Strings{"a", "a"});
  // In truth there is plenty of space, so that the reserve is made again.
  CHECK(std::filesystem::file_size(reserve) == options.reserve_bytes);
}

TEST_CASE("little free space shows before a write fails", "[storage][thread][space]") {
  StorageThreadOptions options = test_options();
  options.low_bytes = ~std::uint64_t{0};
  StorageWorld world(options);
  CHECK(world.thread().shortage());
  world.submit("a");
  world.wait_for_completions(1);
  CHECK(world.completions() == Strings{"a:1"});
}

// Would catch: a store that has met a quota and stays blocked, while the log keeps its reserve.
TEST_CASE("a full store has the reserve given up", "[storage][thread][space][reserve]") {
  StorageThreadOptions options = test_options();
  options.reserve_bytes = std::uint64_t{1} << 20;
  StorageWorld world(options);
  // The disk has space, so a new file takes the place of the linked one.
  const std::string link = world.folder / "link";
  std::filesystem::create_hard_link(world.folder / "reserve", link);
  world.thread().store_is_full();
  REQUIRE(test_support::holds_within(patience,
                                     [&] { return std::filesystem::hard_link_count(link) <= 1; }));
}

TEST_CASE("a store has its own reserve only on another disk", "[storage][thread][space][reserve]") {
  const TemporaryFolder beside;
  std::string apart = "/dev/shm/libraft-XXXXXX";
  const bool has_other_disk =
      ::mkdtemp(apart.data()) != nullptr && storage::are_on_different_disks(apart, beside.path());
  StorageThreadOptions options = test_options();
  options.reserve_bytes = std::uint64_t{1} << 20;
  options.store_folders = {beside.path(), beside / "absent", apart};
  StorageWorld world(options);
  CHECK_FALSE(world.thread().shortage());
  CHECK_FALSE(std::filesystem::exists(beside / "reserve"));
  CHECK(std::filesystem::exists(apart + "/reserve") == has_other_disk);

  // With less free space than a reserve has, the store may need that reserve to open.
  options.reserve_bytes = std::uint64_t{1} << 42;
  if (has_other_disk) std::filesystem::resize_file(apart + "/reserve", options.reserve_bytes);
  const StorageWorld on_a_full_disk(options);
  CHECK_FALSE(std::filesystem::exists(apart + "/reserve"));
  std::filesystem::remove_all(apart);
}

}  // namespace raft
