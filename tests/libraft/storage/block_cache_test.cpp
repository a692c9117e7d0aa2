// Which scans of a map on disk keep the blocks that they have read.
#include <rocksdb/perf_context.h>
#include <rocksdb/perf_level.h>

#include <libraft/ordered_map.hpp>
#include "log_samples.hpp"
#include "temporary_folder.hpp"
#include "tests/support/wait_until.hpp"

namespace raft::block_cache_cases {

// Catches a state machine that reads a neighbour's large value from the file for each command.
TEST_CASE("walks keep their blocks in the cache, and scans do not", "[storage][rocks]") {
  const TemporaryFolder folder;
  auto map = value_of(open_disk_map(folder / "map"));
  // A single flushed file, which no compaction replaces between two reads.
  map->put("neighbour", Bytes(GENERATE(200'000U, 1U << 20, 4U << 20), 'v')).value();
  check_done(map->commit({1}, {}));
  map->request_durable({1});
  test_support::wait_until([&] { return map->durable_index() >= Index{1}; });
  map.reset();
  map = value_of(open_disk_map(folder / "map"));
  const OrderedMap::Visitor visit = [](BytesView, BytesView) { return true; };
  rocksdb::SetPerfLevel(rocksdb::PerfLevel::kEnableCount);
  const auto blocks_read_again = [](const auto& read) {
    read();
    rocksdb::get_perf_context()->Reset();
    read();
    return rocksdb::get_perf_context()->block_read_count;
  };
  CHECK(blocks_read_again([&] { check_done(map->scan({"n/"}, visit)); }) > 0);
  CHECK(blocks_read_again([&] { map->walk({"n/"}, visit); }) == 0);
}

}  // namespace raft::block_cache_cases
