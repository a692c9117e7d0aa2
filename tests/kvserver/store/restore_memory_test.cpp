// The heap that the memory store needs while it loads a snapshot.
#include "support.hpp"
#include "tests/libraft/storage/counted_heap.hpp"

namespace kv::restore_memory_cases {
namespace {

// Would catch a store that keeps its old keys while it loads the new ones.
TEST_CASE("a memory store installs a snapshot in the memory of one copy", "[kv][snapshot]") {
  test::Driver driver(Store::in_memory(0));
  const std::ptrdiff_t empty = raft::heap_bytes();
  for (std::uint64_t index = 1; index <= 4000; ++index) {
    driver.apply(test::put_command(std::to_string(index), Bytes(4000, 'v')), {index});
  }
  const std::ptrdiff_t copy_bytes = raft::heap_bytes() - empty;
  test::BytesReader snapshot(test::read_all(*driver.store().machine().capture()));
  const std::ptrdiff_t rise = raft::peak_heap_bytes_of([&] { driver.restore(snapshot).value(); });
  CHECK(rise < copy_bytes / 10);
  CHECK(test::contents_of(driver.store()).size() == 4000);
}

}  // namespace
}  // namespace kv::restore_memory_cases
