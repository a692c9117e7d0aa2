// The names that release 42ea69a added to the interface, and that its examples do not use.
#include <catch2/catch.hpp>
#include <libraft/ordered_map.hpp>
#include <libraft/version.hpp>
#include <tuple>
#include <type_traits>

#if LIBRAFT_VERSION < 900
#error "a program that asks for release 0.9.0 refuses this later one"
#endif

namespace release_42ea69a {

static_assert(
    std::is_same_v<decltype(&raft::DurableMap::is_compacting), bool (raft::DurableMap::*)() const>);

struct OwnMap : raft::DurableMap {
  bool is_compacting() const override { return raft::DurableMap::is_compacting(); }
};

TEST_CASE("a program of 42ea69a finds that the release is no older than its own", "[compat]") {
  const std::tuple release{LIBRAFT_VERSION_MAJOR, LIBRAFT_VERSION_MINOR, LIBRAFT_VERSION_PATCH};
  CHECK(release >= std::tuple{0, 9, 0});
}

}  // namespace release_42ea69a
