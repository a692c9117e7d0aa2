// Which store a data directory belongs to. Catches a start that looks at the right data with the
// wrong store, and finds nothing or starts a second copy.
#include "kvserver/store/store_choice.hpp"

#include <catch2/catch.hpp>
#include <filesystem>

#include "kvserver/daemon/data_folder.hpp"

namespace kv::store_choice_cases {

TEST_CASE("a directory keeps the store that it was begun with", "[http][data]") {
  const auto folder = TemporaryFolder::make();
  REQUIRE(folder);
  const std::string& path = (*folder)->path();
  const auto choose = [&](std::optional<StoreKind> asked, bool is_begun) {
    return choose_store(path, asked, is_begun);
  };
  CHECK(*choose({}, false) == StoreKind::memory);
  CHECK(*choose(StoreKind::rocksdb, false) == StoreKind::rocksdb);
  CHECK(*choose({}, true) == StoreKind::memory);
  const auto other = choose(StoreKind::rocksdb, true);
  CHECK(other.code() == raft::Errc::invalid_argument);
  CHECK(other.error().detail.find("--store=memory") != std::string::npos);
  CHECK_THAT(other.error().detail, Catch::Contains("has lost " + path + "/kv"));

  std::filesystem::create_directory(path + "/kv");
  for (const bool is_begun : {false, true}) {
    CHECK(*choose({}, is_begun) == StoreKind::rocksdb);
    CHECK(*choose(StoreKind::rocksdb, is_begun) == StoreKind::rocksdb);
    CHECK(choose(StoreKind::memory, is_begun).code() == raft::Errc::invalid_argument);
  }
}

TEST_CASE("a member keeps its store on disk when that folder is lost", "[http][data]") {
  const auto folder = TemporaryFolder::make();
  REQUIRE(folder);
  const std::string& path = (*folder)->path();
  mark_store(path, StoreKind::rocksdb);
  CHECK(*choose_store(path, {}, true) == StoreKind::rocksdb);
  CHECK(*choose_store(path, StoreKind::rocksdb, true) == StoreKind::rocksdb);
  CHECK(choose_store(path, StoreKind::memory, true).code() == raft::Errc::invalid_argument);

  // The mark is all that is left of a former member.
  CHECK(*choose_store(path, {}, false) == StoreKind::memory);
  mark_store(path, StoreKind::memory);
  CHECK(*choose_store(path, {}, true) == StoreKind::memory);
}

}  // namespace kv::store_choice_cases
