// Samples of everything that is on disks, byte by byte. If one of these fails, directories written
// before can no longer be read: that needs a new format number, not a new sample (DU-18).
#include "log_samples.hpp"
#include "sim/disk/disk.hpp"
#include "snapshot_samples.hpp"
#include "storage/identity.hpp"
#include "storage/keys.hpp"
#include "storage/log_records.hpp"
#include "storage/log_store.hpp"
#include "storage/record.hpp"
#include "util/printable.hpp"

namespace raft::format_golden_cases {
namespace {

constexpr GroupId group{0x0102};

}  // namespace

TEST_CASE("keys are as documented", "[storage][format][DU-18]") {
  CHECK(util::hexadecimal(storage::hard_state_key(group)) ==
        "0000000000000102"
        "01"
        "0000000000000000");
  CHECK(util::hexadecimal(storage::base_key(group)) ==
        "0000000000000102"
        "02"
        "0000000000000000");
  CHECK(util::hexadecimal(storage::entry_key(group, {0xabcd})) ==
        "0000000000000102"
        "03"
        "000000000000abcd");
  CHECK(util::hexadecimal(storage::cluster_key()) ==
        "ffffffffffffffff"
        "fe"
        "0000000000000000");
  CHECK(util::hexadecimal(storage::boot_mark_key()) ==
        "ffffffffffffffff"
        "ff"
        "0000000000000000");
}

TEST_CASE("records are as documented", "[storage][format][DU-18]") {
  CHECK(util::hexadecimal(storage::encode_record(storage::hard_state_key(group),
                                                 HardState{{5}, {2}, {4}, Duration(500)})) ==
        "0e769de501050000000000000002000000000000000400000000000000f401000000000000");
  const auto entry = [](Index index, EntryBody body) {
    return std::make_shared<const Entry>(Entry{{5}, index, {Duration(9)}, std::move(body)});
  };
  const std::vector<EntryPtr> entries{entry({7}, Command{"me", 3, "set"}), entry({8}, Noop{})};
  CHECK(util::hexadecimal(storage::encode_record(storage::entry_key(group, {7}), entries)) ==
        "d90375b101020000000500000000000000070000000000000009000000000000000202000000"
        "6d65030000000000000003000000736574"
        "05000000000000000800000000000000090000000000000001");
  CHECK(util::hexadecimal(storage::encode_record(storage::base_key(group), base_at(6, 5))) ==
        "6774dcc80105000000000000000600000000000000808d5b00000000000100000000000000030000"
        "0001000000000000000100000000000000070000000000000006000000686f73743a3101000a0000"
        "00617474726962757465730200000000000000020000000000000007000000000000000600000068"
        "6f73743a3201000a0000006174747269627574657303000000000000000300000000000000070000"
        "000000000006000000686f73743a3301000a0000006174747269627574657300000000");
}

TEST_CASE("the tombstone of an erased group is as documented", "[storage][format]") {
  const HardState tombstone{{5}, {2}, {}, Duration(500), {{5}, {{4}, {7}}, {}}};
  CHECK(util::hexadecimal(storage::encode_record(storage::hard_state_key(group), tombstone)) ==
        "358965f002050000000000000002000000000000000000000000000000f401000000000000050000"
        "00000000000400000000000000070000000000000000000000000000000000000000000000");
}

TEST_CASE("the final tombstone of a deleted group is as documented", "[storage][format]") {
  sim::Disk disk;
  storage::KvBatch batch;
  check_done(storage::LogStore(disk.engine(), group).stage_deletion(batch));
  check_done(disk.engine().write(batch, true));
  CHECK(util::hexadecimal(value_of(disk.engine().get(storage::hard_state_key(group))).value()) ==
        "85329728020100000000000000000000000000000000000000000000000000000000000000010000"
        "0000000000ffffffffffffff3f010000000000000000000000000000000000000000000000");
  CHECK(storage::is_deleted(disk.engine(), group));
}

TEST_CASE("the monotonic clock of format 5 is as documented", "[storage][format]") {
  const DatedTime time{{5}, {Duration(9)}, Duration(1000), 7, Duration(2000)};
  const HardState state{{5}, {2}, {4}, Duration(500), {}, time};
  CHECK(util::hexadecimal(storage::encode_record(storage::hard_state_key(group), state)) ==
        "e26f174e05050000000000000002000000000000000400000000000000f401000000000000000000"
        "00000000000000000000000000000000000000000000000000000000000000000000000000050000"
        "00000000000900000000000000e8030000000000000700000000000000d007000000000000");
}

TEST_CASE("the dates of format 4 are as documented", "[storage][format]") {
  const HardState dated{{5}, {2}, {4}, Duration(500), {}, {{5}, {Duration(9)}, Duration(1000)}};
  CHECK(util::hexadecimal(storage::encode_record(storage::hard_state_key(group), dated)) ==
        "5831522a04050000000000000002000000000000000400000000000000f401000000000000000000"
        "00000000000000000000000000000000000000000000000000000000000000000000000000050000"
        "00000000000900000000000000e803000000000000");
  const auto members =
      std::make_shared<const Membership>(Membership{{{{1}, {0, 10}, "a"}}, {}, {4, 1}});
  const SnapshotMeta backup{{{5}, {6}}, {Duration(9)}, {{1}, members}, Duration(1000)};
  CHECK(util::hexadecimal(storage::encode_snapshot_head(backup, "")) ==
        "52414654534e4150045b000000"
        "05000000000000000600000000000000090000000000000001000000000000000100000001000000"
        "0000000000000000000000000a000000000000000100000061010000000000000000000400000001"
        "000000e80300000000000000000000");
}

TEST_CASE("the identity file is as documented", "[storage][format][DU-18]") {
  sim::Disk disk;
  check_done(storage::write_identity(
      disk.files(),
      {{3}, {0x11, 0x22}, {0x33, 0x44}, {9}, {{{7}, {"host:7000"}}, {{8}, {"a", "b"}}}}));
  CHECK(util::hexadecimal(value_of(disk.files().read("identity", 0, 1000))) ==
        "524146544e4f44450103000000000000001100000000000000220000000000000033000000000000"
        "00440000000000000009000000000000000200000007000000000000000100000009000000686f73"
        "743a3730303008000000000000000200000001000000610100000062c821973f");
}

TEST_CASE("a snapshot file is as documented", "[storage][format][DU-18]") {
  sim::Disk disk;
  storage::SnapshotFiles snapshots(disk.files(), group);
  auto writer =
      value_of(snapshots.begin({{{5}, {6}}, time_at(6), {{1}, membership_of({1})}}, "rec"));
  check_done(writer->append("machine"));
  const SnapshotInfo info = value_of(writer->finish());
  CHECK(value_of(disk.files().list()) ==
        std::vector<std::string>{"snapshot-00000000000000000258-00000000000000000006-"
                                 "00000000000000000005.snap"});
  CHECK(util::hexadecimal(value_of(snapshots.read_at(info, 0, 1000))) ==
        "52414654534e4150015a00000005000000000000000600000000000000808d5b0000000000010000"
        "00000000000100000001000000000000000100000000000000070000000000000006000000686f73"
        "743a3101000a0000006174747269627574657300000000030000007265636d616368696e657efcb8"
        "59");
}

TEST_CASE("records and snapshots of version 2 are as documented", "[storage][format]") {
  const auto raised =
      std::make_shared<const Membership>(Membership{{{{1}, {0, 10}, "a"}}, {}, {2, 3}});
  const std::vector entries{std::make_shared<const Entry>(Entry{{5}, {7}, {Duration(9)}, raised})};
  const SnapshotMeta meta{{{5}, {7}}, {Duration(9)}, {{7}, raised}};
  CHECK(util::hexadecimal(storage::encode_record(storage::entry_key(group, {7}), entries)) ==
        "a96c8790020100000005000000000000000700000000000000090000000000000003010000000100"
        "00000000000000000000000000000a00000000000000010000006101000000000000000000020000"
        "0003000000");
  CHECK(util::hexadecimal(storage::encode_record(storage::base_key(group), meta)) ==
        "32f59a15020500000000000000070000000000000009000000000000000700000000000000010000"
        "00010000000000000000000000000000000a00000000000000010000006101000000000000000000"
        "0200000003000000");
  CHECK(util::hexadecimal(storage::encode_snapshot_head(meta, "rec")) ==
        "52414654534e41500253000000050000000000000007000000000000000900000000000000070000"
        "000000000001000000010000000000000000000000000000000a0000000000000001000000610100"
        "0000000000000000020000000300000003000000726563");
}

TEST_CASE("records and snapshots of version 3 are as documented", "[storage][format]") {
  const auto raised =
      std::make_shared<const Membership>(Membership{{{{1}, {0, 10}, "a"}}, {}, {3, 4}});
  const std::vector entries{std::make_shared<const Entry>(Entry{{5}, {7}, {Duration(9)}, raised})};
  const SnapshotMeta meta{{{5}, {7}}, {Duration(9)}, {{7}, raised}};
  CHECK(util::hexadecimal(storage::encode_record(storage::entry_key(group, {7}), entries)) ==
        "e0f4c06e030100000005000000000000000700000000000000090000000000000003010000000100"
        "00000000000000000000000000000a00000000000000010000006101000000000000000000030000"
        "0004000000");
  CHECK(util::hexadecimal(storage::encode_record(storage::base_key(group), meta)) ==
        "9ceae459030500000000000000070000000000000009000000000000000700000000000000010000"
        "00010000000000000000000000000000000a00000000000000010000006101000000000000000000"
        "0300000004000000");
  CHECK(util::hexadecimal(storage::encode_snapshot_head(meta, "rec")) ==
        "52414654534e41500353000000050000000000000007000000000000000900000000000000070000"
        "000000000001000000010000000000000000000000000000000a0000000000000001000000610100"
        "0000000000000000030000000400000003000000726563");
}

// Catches a node that cannot go back to the earlier release although its cluster was never raised.
TEST_CASE("a raise that is replaced leaves no record of its format", "[storage][format]") {
  sim::Disk disk;
  storage::LogStore store(disk.engine(), group);
  REQUIRE(store.recover());
  const auto write = [&](Term term, std::uint64_t first, const std::vector<EntryBody>& bodies) {
    PersistWork work;
    work.hard_state = HardState{term, {}, {}, {}};
    for (const EntryBody& body : bodies) {
      work.entries.push_back(std::make_shared<const Entry>(Entry{term, {first++}, {}, body}));
    }
    storage::KvBatch batch;
    store.stage(work, batch);
    check_done(disk.engine().write(batch, true));
    std::uint32_t newest = 0;
    for (const auto& [key, value] : disk.engine().backup())
      newest = std::max(newest, storage::format_of(value));
    return newest;
  };
  const auto raised =
      std::make_shared<const Membership>(Membership{{{{1}, {0, 10}, "a"}}, {}, {2, 1}});
  CHECK(write({1}, 1, {Noop{}, raised, Noop{}}) == 2);
  CHECK(write({2}, 2, {Noop{}}) == 1);
}

}  // namespace raft::format_golden_cases
