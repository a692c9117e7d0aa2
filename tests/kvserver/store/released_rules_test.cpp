// Replicas of different releases must evict, refuse and answer exactly alike. The simulator cannot
// notice a change of these rules, because all its nodes run the same code.
#include <catch2/catch.hpp>
#include <map>

#include "pinned_load.hpp"

namespace kv::released_rules_cases {

// If a hash differs, the change needs a new version. Never edit a row; a new version adds its own.
// The rows up to version 4 come from a build of release 0.12.0.
TEST_CASE("each version keeps the rules with which it was released", "[kv][version][golden]") {
  const std::map<std::uint32_t, std::uint64_t> released{
      {1, 16951899572247804251U}, {2, 9565288759796817528U}, {3, 14087883529174890961U},
      {4, 5074788280012454489U},  {5, 6610332495695211838U}, {6, 4449763675468634007U},
  };
  const std::uint32_t version = GENERATE(range(1U, machine_version + 1));
  const std::uint64_t hash = test::hash_of_pinned_loads(version);
  CAPTURE(version, hash);
  REQUIRE(released.contains(version));
  CHECK(hash == released.at(version));
}

}  // namespace kv::released_rules_cases
