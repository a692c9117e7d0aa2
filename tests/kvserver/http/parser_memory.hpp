// The bounds on the memory of the HTTP port's parsers, for the property test and the fuzz target.
// The program must link tests/libraft/storage/counted_heap.cpp.
#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <string_view>

#include "kvserver/api/json_text.hpp"
#include "kvserver/api/target.hpp"
#include "kvserver/http/request_reader.hpp"
#include "tests/libraft/storage/counted_heap.hpp"

namespace http_test {

/// By how many bytes the peak of `parse` exceeds five times its input plus `constant`. A parser may
/// keep the input and a decoded copy, which takes three times its size at the moment when it grows.
inline std::ptrdiff_t excess_of(std::string_view input, std::size_t constant,
                                const std::function<void()>& parse) {
  return raft::peak_heap_bytes_of(parse) - static_cast<std::ptrdiff_t>(5 * input.size() + constant);
}

/// Reads pipelined requests that arrive `portion` bytes at a time, and keeps all in `run`. Each is
/// allowed a constant, since a connection limits the length of a run.
inline std::ptrdiff_t excess_of_requests(std::string_view input, std::size_t portion,
                                         std::list<kv::RequestReader>& run) {
  const std::ptrdiff_t excess = excess_of(input, 0, [&] {
    run.emplace_back(kv::ReadLimits{});
    for (std::size_t taken = 0, arrived = portion; !run.back().problem();) {
      const std::size_t used = run.back().read(input.substr(taken, arrived - taken));
      taken += used;
      if (run.back().is_complete() && !run.back().problem()) {
        run.emplace_back(kv::ReadLimits{});
      } else if (used == 0) {
        if (arrived >= input.size()) return;
        arrived += portion;
      }
    }
  });
  return excess - static_cast<std::ptrdiff_t>(run.size() * 2048);
}

/// The constant is for the 128 parameters that a query may have.
inline std::ptrdiff_t excess_of_query(std::string_view input) {
  return excess_of(input, 24 << 10, [&] { static_cast<void>(kv::Query::parse(input)); });
}

/// The constant is for the 1,025 nested values that a body may have.
inline std::ptrdiff_t excess_of_json(std::string_view input) {
  return excess_of(input, 256 << 10, [&] {
    try {
      kv::parse_body(input);
    } catch (const kv::Problem&) {  // A malformed body has the same bound.
    }
  });
}

}  // namespace http_test
