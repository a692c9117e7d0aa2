// kvserver's CRC32C gives the same results as that of RocksDB, which it replaces.
#include <dlfcn.h>

#include <catch2/catch.hpp>
#include <cstddef>
#include <cstdint>
#include <random>
#include <string>

namespace {

using Extend = std::uint32_t (*)(std::uint32_t, const char*, std::size_t);
constexpr const char* extend_symbol = "_ZN7rocksdb6crc32c6ExtendEjPKcm";

}  // namespace

TEST_CASE("RocksDB gets its own checksums from the replacement", "[crc]") {
  const auto theirs = reinterpret_cast<Extend>(::dlsym(RTLD_NEXT, extend_symbol));
  const auto ours = reinterpret_cast<Extend>(::dlsym(RTLD_DEFAULT, extend_symbol));
  REQUIRE(theirs != nullptr);
  REQUIRE(ours != theirs);

  std::mt19937 random(Catch::rngSeed());
  std::string bytes(70'000, '\0');
  for (char& byte : bytes) byte = static_cast<char>(random());
  for (std::size_t size = 0; size < 69'000; size += 1 + size / 50) {
    const char* const from = bytes.data() + random() % 64;
    const auto crc = size % 2 == 0 ? 0 : static_cast<std::uint32_t>(random());
    REQUIRE(ours(crc, from, size) == theirs(crc, from, size));
  }
}
