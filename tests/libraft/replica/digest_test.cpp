// Which hash a digest uses, and how long it rests.
#include "replica/repair/digest.hpp"

#include <catch2/catch.hpp>
#include <memory>

#include "tests/libraft/replica/hand_ports.hpp"

namespace raft::replica::digest_cases {
namespace {

using namespace raft::test;
using namespace std::chrono_literals;

constexpr std::size_t mebibyte = std::size_t{1} << 20;

/// Counts the bytes, and lets time pass for them.
struct CountingHash final : Hash {
  CountingHash(Instant& clock, Duration each) : time(clock), per_mebibyte(each) {}
  void add(BytesView bytes) override {
    count += bytes.size();
    time += per_mebibyte * static_cast<std::int64_t>(bytes.size()) / std::int64_t{mebibyte};
  }
  Result<std::uint64_t> finish() override { return count; }

  Instant& time;
  const Duration per_mebibyte;
  std::uint64_t count = 0;
};

struct Hashed {
  std::uint64_t digest;
  Duration took;
};

Hashed hash(Bytes state, std::uint32_t version, Duration per_mebibyte = {}, std::size_t limit = 0) {
  HandWorker worker;
  HandDriver driver;
  driver.next_hash = std::make_unique<CountingHash>(driver.time, per_mebibyte);
  Membership members;
  members.version.library = version;
  Capture capture{{}, {}, snapshot_of(std::move(state))};
  capture.meta.membership.membership = std::make_shared<const Membership>(members);
  const Instant begun = driver.time;
  Digest digest(std::move(capture), limit, worker, driver);
  for (; !digest.result(); driver.time += 10ms) {
    digest.resume();
    worker.run_all();
  }
  return {digest.result().value_or(Errc::stopped).value(), driver.time - begun};
}

}  // namespace

TEST_CASE("a digest is FNV-1a while a member may run a release without the quick hash",
          "[digest]") {
  CHECK(hash("foobar", 4).digest == 0x85944171f73967e8);
  CHECK(hash("foobar", 5).digest == 6);
}

TEST_CASE("a digest works for a quarter of the time, within its limits", "[digest]") {
  const auto seconds = [](Duration per_mebibyte, std::size_t limit = 0) {
    const Hashed hashed = hash(Bytes(16 * mebibyte, 'x'), 5, per_mebibyte, limit);
    return Approx(std::chrono::duration<double>(hashed.took).count()).margin(0.05);
  };
  CHECK(seconds(2ms) == 16 * 0.008);
  CHECK(seconds(10ms) == 16 * 0.040);
  CHECK(seconds(40ms) == 1);  // 16 MiB a second.
  CHECK(seconds(2ms, 8 * mebibyte) == 2);
}

}  // namespace raft::replica::digest_cases
