// The blob files in which the log's database keeps entries that have left its memtables.
#include <algorithm>
#include <string>
#include <vector>

#include "rocks_workload.hpp"
#include "temporary_folder.hpp"

namespace raft::rocks_blobs_cases {
namespace {

constexpr std::size_t record_bytes = 20'000;
constexpr std::size_t records = 500;

Bytes key_of(const Bytes& group, std::size_t number) {
  return group + std::to_string(100'000 + number);
}
Bytes record_of(std::size_t number, std::size_t bytes = record_bytes) {
  return Bytes(bytes, static_cast<char>(number));
}
bool is_blob(const std::string& name) { return name.ends_with(".blob"); }

std::size_t blob_bytes(const DiskImage& image) {
  std::size_t sum = 0;
  for (const auto& [name, bytes] : image) sum += is_blob(name) ? bytes.size() : 0;
  return sum;
}

struct BusyLog {
  BusyLog() { check_done(database.open()); }

  /// Erases all but `kept` records now and then. With the hard state in each, all tables overlap.
  void append(std::size_t number, std::size_t kept, storage::KvBatch batch = {}) {
    batch.put("busy", "hard state");
    batch.put(key_of("busy", number), record_of(number));
    if (number % 20 == 0 && number > kept) {
      batch.erase_range(key_of("busy", 0), key_of("busy", number - kept));
    }
    check_done(database.engine().write(batch, true));
    database.env().wait_until_idle();
  }

  DiskImage close() {
    database.close();
    return read_image(folder / "log");
  }

  /// All that was written beside the write-ahead log.
  std::size_t flushed_bytes() {
    std::size_t sum = 0;
    std::vector<std::string> names;
    for (const DiskChange& change : database.files().journal()) {
      if (change.kind == DiskChange::Kind::create) names.push_back(change.name);
      if (change.kind == DiskChange::Kind::append && !names.at(change.file).ends_with(".log")) {
        sum += change.bytes.size();
      }
    }
    return sum;
  }

  const TemporaryFolder folder;
  RocksOnFaults database{folder / "log"};
};

}  // namespace

// Would catch entries that are written again with each merge, and files that are never deleted.
TEST_CASE_METHOD(BusyLog, "entries are flushed once, and their files go when they are erased",
                 "[storage][rocks]") {
  const std::size_t kept = GENERATE(20u, 300u);
  for (std::size_t number = 0; number < records; ++number) append(number, kept);
  CHECK(blob_bytes(close()) < (kept + 80) * record_bytes);
  CHECK(flushed_bytes() < records * record_bytes * 11 / 10);
  check_done(database.open());
  for (std::size_t number = records - kept; number < records; ++number) {
    CHECK(value_of(database.engine().get(key_of("busy", number))) == record_of(number));
  }
}

// Would catch a quiet group that fills the disk with the erased entries of a busy one, or that
// loses its own with them.
TEST_CASE_METHOD(BusyLog, "a few entries in each blob file do not keep them all",
                 "[storage][rocks]") {
  for (std::size_t number = 0; number < records; ++number) {
    storage::KvBatch quiet;
    quiet.put(key_of("quiet", number), record_of(number, 600));
    append(number, 20, quiet);
  }
  CHECK(blob_bytes(close()) < records * record_bytes / 2);
  check_done(database.open());
  for (std::size_t number = 0; number < records; ++number) {
    CHECK(value_of(database.engine().get(key_of("quiet", number))) == record_of(number, 600));
  }
}

// A short disk refuses the writes that would start the usual collection.
TEST_CASE_METHOD(BusyLog, "on a short disk a few entries keep no blob file, without further writes",
                 "[storage][rocks][space]") {
  constexpr std::size_t written = 100;
  for (std::size_t number = 0; number < written; ++number) {
    storage::KvBatch quiet;
    quiet.put(key_of("quiet", number), record_of(number, 600));
    append(number, written, quiet);
  }
  storage::KvBatch erasure;
  erasure.erase_range(key_of("busy", 0), key_of("busy", written));
  check_done(database.engine().write(erasure, true));
  const bool copy_fits = GENERATE(true, false);
  for (int look = 0; look < 3; ++look) {
    database.engine().set_space({copy_fits ? storage::low_space_bytes / 2 : 1000});
    database.env().wait_until_idle();
  }
  CHECK((blob_bytes(close()) < written * 1000) == copy_fits);
  check_done(database.open());
  for (std::size_t number = 0; number < written; ++number) {
    CHECK(value_of(database.engine().get(key_of("quiet", number))) == record_of(number, 600));
  }
}

// Would catch a scan that ends early and so makes the log look shorter than was promised.
TEST_CASE_METHOD(BusyLog, "a blob file that is damaged or lost is reported",
                 "[storage][rocks][rot]") {
  for (std::size_t number = 0; number < 20; ++number) append(number, 20);
  DiskImage image = close();
  const auto blob = std::ranges::find_if(image, is_blob, &DiskImage::value_type::first);
  REQUIRE(blob != image.end());
  Errc expected = Errc::corrupt;
  SECTION("a flipped bit") { blob->second[record_bytes * 3 / 2] ^= 1; }
  SECTION("cut short") { blob->second.resize(record_bytes); }
  SECTION("empty") { blob->second.clear(); }
  SECTION("lost") {
    image.erase(blob);
    expected = Errc::data_missing;
  }
  RocksOnFaults again(folder / "damaged", image);
  Result<void> read = again.open();
  if (read) read = again.engine().scan({"a", "z"}, [](BytesView, BytesView) { return true; });
  REQUIRE_FALSE(read);
  CHECK(read.code() == expected);
  CHECK_THAT(read.error().detail, Catch::Contains(folder / "damaged"));
}

}  // namespace raft::rocks_blobs_cases
