// Snapshots under a quota that the free bytes of the disk do not show.
#include "log_samples.hpp"
#include "sim/disk/disk.hpp"
#include "snapshot_samples.hpp"
#include "storage/disk_space.hpp"

namespace raft::snapshot_quota_cases {
namespace {

/// Files on a disk that shows plenty of space, while its quota has `left` bytes.
class HiddenQuota final : public storage::FileSystem {
 public:
  explicit HiddenQuota(std::uint64_t left) : left_(left) {}

  bool exceeds_quota(std::uint64_t bytes) const override { return bytes > left_; }
  std::uint64_t free_bytes() const override { return storage::plenty_bytes; }

  Result<std::unique_ptr<Writer>> create(const std::string& name) override {
    return files_.create(name);
  }
  Result<std::unique_ptr<Writer>> reopen(const std::string& name) override {
    return files_.reopen(name);
  }
  Result<Bytes> read(const std::string& name, std::uint64_t offset,
                     std::size_t max) const override {
    return files_.read(name, offset, max);
  }
  Result<void> rename(const std::string& from, const std::string& to) override {
    return files_.rename(from, to);
  }
  Result<void> remove(const std::string& name) override { return files_.remove(name); }
  Result<void> sync_folder() override { return files_.sync_folder(); }
  Result<std::vector<std::string>> list() const override { return files_.list(); }
  Result<std::uint64_t> size(const std::string& name) const override { return files_.size(name); }
  std::string path_of(const std::string& name) const override { return files_.path_of(name); }

 private:
  const std::uint64_t left_;
  sim::Disk disk_;
  storage::FileSystem& files_ = disk_.files();
};

}  // namespace

// Catches a snapshot that takes the space of the log's reserve, so that the log never writes again.
TEST_CASE("a snapshot that leaves the log too little of a quota is discarded", "[storage][space]") {
  const bool leaves_room = GENERATE(false, true);
  HiddenQuota files(leaves_room ? 20'000 : 5'000);
  storage::SnapshotFiles snapshots(files, GroupId{1});
  const auto writer =
      value_of(snapshots.begin({{{5}, {6}}, time_at(6), {{1}, membership_of({1})}}, {}));
  check_done(writer->append(Bytes(10'000, 'x')));
  const Result<SnapshotInfo> finished = writer->finish();
  REQUIRE(finished.has_value() == leaves_room);
  CHECK(value_of(files.list()).size() == (leaves_room ? 1U : 0U));
  if (!finished) CHECK(finished.code() == Errc::storage_full);
}

}  // namespace raft::snapshot_quota_cases
