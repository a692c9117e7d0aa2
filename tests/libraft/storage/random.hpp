// Random numbers and bytes, the same in each run.
#pragma once

#include <cstdint>
#include <random>

#include <libraft/types.hpp>

namespace raft {

class Random {
 public:
  explicit Random(std::uint64_t seed) : engine_(seed) {}

  std::uint64_t below(std::uint64_t bound) { return engine_() % bound; }
  bool one_in(std::uint64_t n) { return below(n) == 0; }
  Bytes bytes(std::size_t size) {
    Bytes out(size, '\0');
    for (char& byte : out) byte = static_cast<char>(below(256));
    return out;
  }

 private:
  std::mt19937_64 engine_;
};

}  // namespace raft
