// What needs a database for itself gets it, although the reads of other threads always overlap.
#include <array>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <thread>

#include "log_samples.hpp"
#include "map/rocks/map_database.hpp"
#include "storage/rocks/rocks_engine.hpp"
#include "temporary_folder.hpp"

namespace raft::busy_readers_cases {
namespace {

/// Calls the visitor while it holds the lock under test.
using Read = std::function<void(const OrderedMap::Visitor&)>;

/// Two threads read in turns, and each stays in its visitor until the other has entered its own. If
/// the other is held back, the first reads once more from inside its visitor, and leaves.
class OverlappingReads {
 public:
  explicit OverlappingReads(Read read) : read_(std::move(read)) {
    for (std::jthread& reader : readers_) {
      reader = std::jthread([this](const std::stop_token& stop) {
        while (!stop.stop_requested()) read_([&](BytesView, BytesView) { return visit(stop); });
      });
    }
    std::unique_lock lock(mutex_);
    entered_.wait(lock, [this] { return visits_ >= 2; });
  }

 private:
  bool visit(const std::stop_token& stop) {
    std::unique_lock lock(mutex_);
    const std::uint64_t own = ++visits_;
    entered_.notify_all();
    const bool is_relieved = entered_.wait_for(lock, stop, std::chrono::milliseconds(100),
                                               [&] { return visits_ > own; });
    lock.unlock();
    if (!is_relieved) read_([](BytesView, BytesView) { return false; });
    return false;
  }

  const Read read_;
  std::mutex mutex_;
  std::condition_variable_any entered_;
  std::uint64_t visits_ = 0;
  std::array<std::jthread, 2> readers_;  ///< Last: they use all of the above.
};

}  // namespace

// These would catch a lock that prefers readers, and one that a visitor cannot take again.
TEST_CASE("readers do not starve a restore of a map", "[storage][rocks][readers]") {
  const TemporaryFolder folder;
  const auto map = value_of(open_disk_map(folder / "map"));
  const Bytes key = "key";
  map->put(key, "old").value();
  check_done(map->commit({1}, {}));
  const OverlappingReads reads([&](const OrderedMap::Visitor& visit) {
    static_cast<void>(map->get({&key, 1}, visit));
  });
  const auto replacement = map->replace();
  check_done(replacement->add(key, "new"));
  check_done(replacement->finish({2}, {}));
}

TEST_CASE("readers do not starve the quarantine of a map", "[storage][rocks][readers]") {
  const TemporaryFolder folder;
  const auto database = value_of(storage::MapDatabase::open(folder / "map", {}));
  const OverlappingReads reads([&](const OrderedMap::Visitor& visit) {
    const auto hold = database->hold();
    visit({}, {});
  });
  check_done(database->start_anew());
}

TEST_CASE("readers do not starve a log that resumes", "[storage][rocks][readers]") {
  const TemporaryFolder folder;
  storage::RocksOptions options;
  options.folder = folder / "log";
  const auto engine = value_of(storage::RocksEngine::open(options));
  storage::KvBatch batch;
  batch.put("key", "value");
  check_done(engine->write(batch, true));
  const OverlappingReads reads([&](const OrderedMap::Visitor& visit) {
    static_cast<void>(engine->scan({"a", "z"}, visit));
  });
  check_done(engine->resume());
}

}  // namespace raft::busy_readers_cases
