// The scans of the example on RocksDB, which users copy.
#include <algorithm>
#include <fstream>
#include <vector>

#include <catch2/catch.hpp>

#include "examples/rocksdb_counters.hpp"
#include "temporary_folder.hpp"

namespace raft::example_scan_cases {

// Would catch a plain iterator: in RocksDB 7.8 it ends early, with a good status.
TEST_CASE("the example reports a table that it cannot read", "[storage][rocks][example]") {
  const TemporaryFolder folder;
  std::vector<rocksdb::LiveFileMetaData> tables;
  {
    const auto db = ::Counters::open(folder / "db");
    // Compressed, the keys fit into one table in some releases of RocksDB.
    REQUIRE(db->SetOptions({{"compression", "kNoCompression"}}).ok());
    REQUIRE(db->SetOptions({{"target_file_size_base", "4000"}}).ok());
    rocksdb::WriteBatch batch;
    for (int name = 10'000; name < 13'000; ++name) {
      batch.Put(std::to_string(name), "1").PermitUncheckedError();
    }
    REQUIRE(db->Write({}, &batch).ok());
    rocksdb::CompactRangeOptions all;
    all.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
    REQUIRE(db->CompactRange(all, nullptr, nullptr).ok());
    db->GetLiveFilesMetaData(&tables);
  }
  REQUIRE(tables.size() > 1);
  std::ranges::sort(tables, {}, &rocksdb::LiveFileMetaData::smallestkey);
  std::fstream(folder / "db" + tables[1].name) << "damage";
  CHECK_THROWS_WITH(::Counters(folder.path()).list(), Catch::Contains("Corruption"));
}

TEST_CASE("the example does not see keys that were erased as a range",
          "[storage][rocks][example]") {
  const TemporaryFolder folder;
  const bool keeps_one = GENERATE(true, false);
  {
    const auto db = ::Counters::open(folder / "db");
    for (const char* name : {"a", "b", "c"}) REQUIRE(db->Put({}, name, "1").ok());
    REQUIRE(db->Flush({}).ok());
    REQUIRE(db->DeleteRange({}, db->DefaultColumnFamily(), "a", keeps_one ? "c" : "d").ok());
  }
  const ::Counters counters(folder.path());
  CHECK(counters.list() == (keeps_one ? "c=1 " : ""));
  CHECK(counters.has_prior_state() == keeps_one);
}

}  // namespace raft::example_scan_cases
