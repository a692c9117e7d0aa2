// The bytes by which stores are compared, and a store on disk that sets its files aside.
#include <atomic>
#include <fstream>
#include <thread>

#include "support.hpp"

namespace kv::integrity_cases {
namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;
using test::Driver;
using test::TemporaryFolder;

constexpr Index last{200};

void fill(Driver& driver) {
  driver.apply({{Kind::set_limit, {}, "150000"}}, {1});
  for (Index index{2}; index <= last; index = index.next()) {
    const Bytes key = std::to_string(index.value);
    driver.apply({{Kind::put, key, Bytes(1000, 'v'), Always{}, 1h}}, index, 1s);
  }
  driver.commit(last);
}

Result<Bytes> digest_of(Driver& driver) {
  return raft::read_all(*driver.store().machine().capture_for_digest());
}

fs::path table_in(const std::string& folder) {
  for (const auto& file : fs::directory_iterator(folder)) {
    if (file.path().extension() == ".sst") return file;
  }
  return {};
}

// Catches a sound node that is overwritten because it has the other store, or was restored.
TEST_CASE("equal states are compared as equal, and others as different", "[kv][integrity]") {
  const TemporaryFolder folder;
  Driver memory(Store::in_memory());
  Driver disk(test::open_store(folder / "kv"));
  fill(memory);
  fill(disk);
  disk.commit({last.value + 5});  // Entries of libraft's own.
  const Bytes digest = digest_of(memory).value();
  CHECK((digest_of(disk).value() == digest));
  Driver restored(Store::in_memory());
  REQUIRE(restored.restore(*disk.store().machine().capture()));
  CHECK((digest_of(restored).value() == digest));

  const Bytes other = Bytes(999, 'v') + 'w';
  const Bytes same(1000, 'v');
  memory.apply({{Kind::put, "200", same, Always{}, 1h}}, {300}, 1s);
  const auto [value, ttl] = GENERATE_COPY(table<Bytes, raft::Duration>({{other, 1h}, {same, 2h}}));
  disk.apply({{Kind::put, "200", value, Always{}, ttl}}, {300}, 1s);
  disk.commit({300});
  CHECK((digest_of(disk).value() != digest_of(memory).value()));
}

// Catches rot that stays unseen because the block is in a cache, or is no part of any scan.
TEST_CASE("a comparison reads the files, also where reads do not", "[kv][integrity]") {
  const TemporaryFolder folder;
  Driver disk(test::open_store(folder / "kv"));
  fill(disk);
  test::await_durable(disk.durable(), last);
  for (int key = 2; key <= 200; ++key) REQUIRE(disk.store().get(std::to_string(key)));
  REQUIRE(digest_of(disk));
  const fs::path table = table_in(folder / "kv");
  const auto size = static_cast<std::streamoff>(fs::file_size(table));
  const std::streamoff place =
      GENERATE_COPY(std::streamoff{20}, size / 2, size - 6, std::streamoff{-1});
  if (place < 0) {
    fs::remove(table);
  } else {
    std::fstream(table, std::ios::in | std::ios::out).seekp(place) << "damage";
  }
  CAPTURE(place, size);
  const Result<Bytes> digest = digest_of(disk);
  REQUIRE_FALSE(digest);
  CHECK(digest.code() == raft::Errc::corrupt);
  CHECK(disk.durable().damage());
}

TEST_CASE("a store sets its files aside, shows nothing meanwhile, and is restored",
          "[kv][integrity]") {
  const TemporaryFolder folder;
  Driver sound(Store::in_memory());
  fill(sound);
  std::optional<Driver> disk(test::open_store(folder / "kv"));
  const auto restore = [&] { return disk->restore(*sound.store().machine().capture(), last); };
  fill(*disk);
  if (GENERATE(false, true)) REQUIRE(restore());  // Either generation of keys.
  test::await_durable(disk->durable(), last);
  auto backup = disk->store().machine().capture();

  std::atomic<int> wrong_reads = 0;
  std::jthread reader([&](const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      const auto item = disk->store().get("200");
      bool has_keys = false;
      const auto scanned =
          disk->store().scan({}, [&](BytesView, const ItemView&) { return has_keys = true; });
      if (item ? !*item : item.code() != raft::Errc::healing) ++wrong_reads;
      if (scanned ? !has_keys : scanned.code() != raft::Errc::healing) ++wrong_reads;
    }
  });
  REQUIRE(disk->durable().quarantine_state());
  CHECK(disk->durable().durable_index() == Index{});
  CHECK(disk->store().get("200").code() == raft::Errc::healing);
  CHECK(raft::read_all(*backup).code() == raft::Errc::healing);
  backup.reset();
  reader = {};
  CHECK(wrong_reads == 0);

  if (GENERATE(false, true)) {
    // A restart in the middle of a restore.
    const Bytes snapshot = test::read_all(*sound.store().machine().capture());
    test::BytesReader cut(snapshot.substr(0, snapshot.size() - 1));
    REQUIRE_FALSE(disk->restore(cut, last));
    disk.reset();
    disk.emplace(test::open_store(folder / "kv"));
    CHECK_FALSE(disk->store().get("200").value());
    REQUIRE(disk->durable().quarantine_state());
  }
  REQUIRE(restore());
  CHECK_FALSE(disk->durable().damage());
  CHECK(disk->store().get("200").value());
  CHECK((digest_of(*disk).value() == digest_of(sound).value()));
  CHECK(Store::verify(folder / "kv.damaged").value() == last);
  disk.reset();
  CHECK(Store::verify(folder / "kv").value() == last);
}

}  // namespace
}  // namespace kv::integrity_cases
