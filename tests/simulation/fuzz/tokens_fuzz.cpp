// A token file, and after a zero byte an Authorization header. The token that a node takes from the
// file is one that the file admits, and a header without credentials gets only what the file grants
// to all.
#include <algorithm>
#include <cstdint>
#include <string>

#include "kvserver/api/tokens.hpp"
#include "kvserver/http/problem.hpp"
#include "kvserver/input/values.hpp"
#include "tests/simulation/fuzz/text_file.hpp"
#include "util/assert.hpp"

namespace kv::fuzz {
namespace {

bool admits(const Tokens& tokens, Right right, std::string_view authorization) {
  try {
    tokens.demand(right, authorization);
    return true;
  } catch (const Problem& problem) {
    RAFT_ASSERT(problem.code == ProblemCode::unauthorized ||
                problem.code == ProblemCode::forbidden);
    return false;
  }
}

}  // namespace
}  // namespace kv::fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace kv;
  using namespace kv::fuzz;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const std::string_view text = input.substr(0, input.find('\0'));
  const std::string_view header = input.substr(std::min(size, text.size() + 1));
  const TextFile file;
  const auto tokens = Tokens::read(file.with(text));
  const auto saved = Tokens::read(file.with(saved_on_windows(text)));
  if (!tokens) return 0;
  RAFT_ASSERT(saved.has_value());
  for (const Right right : {Right::read, Right::write, Right::admin}) {
    const auto token = read_token(file.with(text), right);
    RAFT_ASSERT(!token || admits(**tokens, right, "Bearer " + *token));
    RAFT_ASSERT(admits(**tokens, right, header) == admits(**saved, right, header));
    for (const char* empty : {"", "Bearer ", "Basic Og=="}) {
      const bool may_be_anonymous = right == Right::read && *empty == '\0' &&
                                    kv::input::word(text).find("anonymous") != std::string::npos;
      RAFT_ASSERT(may_be_anonymous || !admits(**tokens, right, empty));
    }
  }
  return 0;
}
