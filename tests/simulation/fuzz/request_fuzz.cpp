// The bytes of an HTTP connection, after one byte that says how many arrive at a time. The parsers
// of requests, queries and JSON hold memory in proportion to their input.
#include <cstddef>
#include <cstdint>
#include <list>
#include <string_view>

#include "tests/kvserver/http/parser_memory.hpp"
#include "util/assert.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace http_test;
  if (size == 0) return 0;
  const std::string_view input(reinterpret_cast<const char*>(data + 1), size - 1);
  std::list<kv::RequestReader> run;
  RAFT_ASSERT(excess_of_requests(input, std::size_t{1} << (data[0] % 16), run) <= 0);
  run.pop_back();  // It is incomplete or malformed.
  for (kv::RequestReader& reader : run) {
    const auto target = kv::split_target(reader.request().target);
    RAFT_ASSERT(!target || excess_of_query(target->query) <= 0);
    RAFT_ASSERT(excess_of_json(reader.request().body) <= 0);
  }
  return 0;
}
