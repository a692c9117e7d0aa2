// Erasing a group whose log is damaged below its records, in RocksDB's files. Catches an erased
// group that cannot start again, and an erasure that loses data of other groups.
#include <filesystem>

#include "real_log.hpp"
#include "replica/host/erasure.hpp"
#include "storage/rocks/posix_files.hpp"
#include "temporary_folder.hpp"

namespace raft::damaged_erasure_cases {
namespace {

namespace fs = std::filesystem;
using namespace real_log;

constexpr GroupId damaged{7};
constexpr GroupId sound{8};

class Keeper final : public replica::IdentityKeeper {
 public:
  std::shared_ptr<const storage::Identity> identity() const override {
    return std::make_shared<const storage::Identity>();
  }
  Result<void> change_identity(const std::function<void(storage::Identity&)>&) override {
    return Errc::invalid_argument;
  }
  std::optional<Error> final_error() const override { return std::nullopt; }
};

/// Two groups, all in tables and blob files.
struct Logs {
  explicit Logs(std::size_t command_bytes) {
    reopen();
    fill(sound, 10, 1);
    fill(damaged, command_bytes, 100);
    reopen();
  }

  void reopen() {
    engine.reset();
    engine = value_of(open_log(path));
  }
  void fill(GroupId group, std::size_t command_bytes, std::uint64_t count) const {
    storage::LogStore log(*engine, group);
    const Index last = value_of(log.recover()).last;
    for (std::uint64_t index = last.value + 1; index <= last.value + count; ++index) {
      persist(*engine, log,
              work_of(hard_state_of(3, 2, 0), {command_at(index, 3, Bytes(command_bytes, 'x'))}));
    }
  }
  void flip_bit_in(const std::string& kind) {
    engine.reset();
    const fs::path file = newest(path, kind);
    flip_bit(file, fs::file_size(file) / 2);
    reopen();
  }
  Result<RecoveredLog> recover(GroupId group) const {
    return storage::LogStore(*engine, group).recover();
  }
  Result<void> erase(GroupId group, bool is_final = false) const {
    Keeper keeper;
    const auto snapshots = value_of(storage::PosixFiles::open(folder / "snapshots"));
    return (is_final ? replica::delete_group : replica::erase_group)(group, *engine, *snapshots,
                                                                     keeper);
  }

  TemporaryFolder folder;
  const std::string path = folder / "log";
  std::unique_ptr<storage::RocksEngine> engine;
};

}  // namespace

TEST_CASE("a group with a damaged blob file is erased and begins again", "[storage][rocks][rot]") {
  const bool is_final = GENERATE(false, true);
  Logs logs(2'000);
  SECTION("a flipped bit") {
    logs.flip_bit_in(".blob");
    CHECK(logs.recover(damaged).code() == Errc::corrupt);
  }
  SECTION("a missing file") {
    fs::remove(newest(logs.path, ".blob"));
    logs.reopen();
    CHECK(logs.recover(damaged).code() == Errc::data_missing);
  }
  SECTION("a flipped bit in entries that were compacted") {
    storage::LogStore log(*logs.engine, damaged);
    value_of(log.recover());
    compact(*logs.engine, log, base_at(90, 3));
    logs.flip_bit_in(".blob");
    CHECK(logs.recover(damaged));
  }
  check_done(logs.erase(damaged, is_final));
  for (int life = 0; life < 2; ++life) {
    CHECK(value_of(storage::find_groups(*logs.engine)) == std::vector{sound});
    const RecoveredLog erased = value_of(logs.recover(damaged));
    CHECK(erased.last == Index{});
    CHECK(erased.hard_state.vote == NodeId{2});
    CHECK(erased.hard_state.erased.is_final() == is_final);
    logs.reopen();
  }
  if (is_final) return;
  logs.fill(damaged, 2'000, 5);
  CHECK(value_of(logs.recover(damaged)).last == Index{5});
  CHECK(value_of(logs.recover(sound)).last == Index{1});
}

// RocksDB may compact the table at any moment, and then takes no further write of any group.
TEST_CASE("the erasure of a group with a damaged table says what is left, and loses nothing else",
          "[storage][rocks][rot]") {
  Logs logs(300);
  logs.flip_bit_in(".sst");
  REQUIRE(logs.recover(damaged).code() == Errc::corrupt);
  // Newer versions of RocksDB skip what is erased, and meet the block only in a compaction.
  if (const Result<void> erased = logs.erase(damaged); erased) {
    CHECK(logs.recover(damaged));
  } else {
    CHECK(erased.code() == Errc::corrupt);
    CHECK_THAT(erased.error().detail, Catch::Contains("the node must be replaced"));
  }
  logs.reopen();
  CHECK(value_of(logs.recover(sound)).last == Index{1});
}

}  // namespace raft::damaged_erasure_cases
