// How many of its tables a database keeps open.
#include <catch2/catch.hpp>
#include <memory>
#include <string>

#include <rocksdb/db.h>
#include <rocksdb/statistics.h>

#include "storage/rocks/rocks_common.hpp"
#include "temporary_folder.hpp"

namespace raft::open_tables_cases {
namespace {

// Catches a large store whose reads open tables again, although it is below its limit of files.
TEST_CASE("a database with 200 tables opens each once", "[storage][rocks]") {
  constexpr unsigned tables = 200;
  const TemporaryFolder folder;
  rocksdb::Options options =
      storage::common_options(std::make_shared<storage::RocksWarnings>(util::Log()));
  options.create_if_missing = true;
  options.disable_auto_compactions = true;
  options.statistics = rocksdb::CreateDBStatistics();
  std::unique_ptr<rocksdb::DB> db;
  REQUIRE(storage::open_database(options, folder.path(), false, db).ok());
  rocksdb::WriteOptions unlogged;
  unlogged.disableWAL = true;
  for (unsigned key = 0; key < tables; ++key) {
    REQUIRE(db->Put(unlogged, std::to_string(key), "value").ok());
    REQUIRE(db->Flush({}).ok());
  }
  for (unsigned key = 0; key < tables; ++key) {
    std::string value;
    REQUIRE(db->Get({}, std::to_string(key), &value).ok());
  }
  CHECK(options.statistics->getTickerCount(rocksdb::NO_FILE_OPENS) == tables);
}

}  // namespace
}  // namespace raft::open_tables_cases
