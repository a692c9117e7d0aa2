// When a shortage of disk space makes the housekeeper rewrite the store's files.
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include <catch2/catch.hpp>

#include "kvserver/cache/dead_space.hpp"

namespace kv::rewrite_cases {
namespace {

struct Timeline {
  /// Returns how many rewrites are requested in these seconds. Each letter is one second: `s` if
  /// the node reports a shortage, and `f` if it has free space. A capital means that a rewrite
  /// runs.
  int rewrites_in(std::string_view seconds) {
    int rewrites = 0;
    for (const char second : seconds) {
      if (second == 'S' || second == 'F') space.note_rewrite();
      if (second == 'f' || second == 'F') space.note_space();
      rewrites += space.look(mebibytes << 20, second == 's' || second == 'S', sync_time) ? 1 : 0;
    }
    return rewrites;
  }

  DeadSpace space{0};
  std::uint64_t mebibytes = 1000;
  raft::Duration sync_time{0};
};

}  // namespace

// Would catch a store that rewrites itself for ever, because each step takes space for a while.
TEST_CASE("a shortage that ends with the rewrite causes no other", "[http][cache][rewrite]") {
  const std::string step(GENERATE(1U, 5U, 1000U), 'S');
  Timeline node;
  REQUIRE(node.rewrites_in("fs") == 1);
  node.mebibytes -= GENERATE(0U, 10U);
  CHECK(node.rewrites_in("F" + step + "F" + step + "sssffffffff") == 0);
}

TEST_CASE("a rewrite between two looks causes no other", "[http][cache][rewrite]") {
  CHECK(Timeline().rewrites_in("sfssffffff") == 1);
}

TEST_CASE("a slow log may report a rewrite's shortage for long", "[http][cache][rewrite]") {
  Timeline node;
  REQUIRE(node.rewrites_in("sFS") == 1);
  for (int second = 0; second < 100; ++second) {
    node.sync_time += std::chrono::seconds(1);
    REQUIRE(node.rewrites_in("s") == 0);
  }
  const bool outlasts_the_write = GENERATE(false, true);
  CHECK(node.rewrites_in(outlasts_the_write ? "ssssssss" : "ffffffff") ==
        (outlasts_the_write ? 1 : 0));
}

TEST_CASE("a lasting shortage causes one rewrite", "[http][cache][rewrite]") {
  CHECK(Timeline().rewrites_in("sSSS" + std::string(1000, 's')) == 1);
}

// Would catch a disk that stays full of overwritten values.
TEST_CASE("each new shortage causes a rewrite", "[http][cache][rewrite]") {
  CHECK(Timeline().rewrites_in("sSSffffs") == 2);
  CHECK(Timeline().rewrites_in("sSSfssss") == 2);
  CHECK(Timeline().rewrites_in("sSFSSssss") == 2);
}

TEST_CASE("a shortage may end and begin between two looks", "[http][cache][rewrite]") {
  Timeline node;
  REQUIRE(node.rewrites_in("sSs") == 1);
  node.space.note_space();
  CHECK(node.rewrites_in("ssssssss") == 1);
}

TEST_CASE("keys that are deleted during a rewrite are freed too", "[http][cache][rewrite]") {
  Timeline node;
  REQUIRE(node.rewrites_in("sS") == 1);
  node.mebibytes -= 10;
  CHECK(node.rewrites_in("SSSsssss") == 1);
}

}  // namespace kv::rewrite_cases
