// The hash of comparisons is part of the protocol, so its results never change.
#include "node/quick_hash.hpp"

#include <catch2/catch.hpp>

namespace raft::node::quick_hash_cases {

TEST_CASE("the quick hash is GMAC with a key of zeros, in whatever pieces", "[digest]") {
  CHECK(quick_hash()->finish().value() == 0x58e2fccefa7e3061);  // Test case 1 of GCM's authors.
  Bytes bytes(1000, '\0');
  for (std::size_t at = 0; at < bytes.size(); ++at) bytes[at] = static_cast<char>(at % 251);
  const auto piece = GENERATE(std::size_t{1}, std::size_t{7}, std::size_t{16}, std::size_t{1000});
  const auto hash = quick_hash();
  for (std::size_t at = 0; at < bytes.size(); at += piece)
    hash->add(BytesView(bytes).substr(at, piece));
  CHECK(hash->finish().value() == 0xac7fab33e9b14651);
}

}  // namespace raft::node::quick_hash_cases
