// Catches a release whose number was raised in CMakeLists.txt, but not in libraft/version.hpp.
#include <catch2/catch.hpp>

#include <libraft/abi.hpp>

TEST_CASE("libraft/version.hpp has the version of the project", "[tidy][version]") {
  CHECK(LIBRAFT_VERSION_MAJOR == PROJECT_MAJOR);
  CHECK(LIBRAFT_VERSION_MINOR == PROJECT_MINOR);
  CHECK(LIBRAFT_VERSION_PATCH == PROJECT_PATCH);
  CHECK(LIBRAFT_VERSION == (PROJECT_MAJOR * 100 + PROJECT_MINOR) * 100 + PROJECT_PATCH);
}
