// A configuration file: it is taken, or refused as wrong usage with a reason, and a byte order mark
// or other line ends change neither.
#include <cstdint>
#include <string>
#include <variant>

#include "kvserver/config/exit_code.hpp"
#include "kvserver/config/options.hpp"
#include "tests/simulation/fuzz/text_file.hpp"
#include "util/assert.hpp"

namespace kv::fuzz {
namespace {

// The reason for a refusal, and all settings as they were read.
std::string outcome_of(const std::string& path) {
  const auto parsed = parse_options({"--config=" + path});
  const auto* const early = std::get_if<EarlyExit>(&parsed);
  if (early != nullptr) {
    RAFT_ASSERT(early->code == exit_code::success || early->code == exit_code::usage);
    RAFT_ASSERT(!early->text.empty());
  } else {
    const Options& options = std::get<Configuration>(parsed).options;
    RAFT_ASSERT(options.node.value != 0);
    RAFT_ASSERT(options.heartbeat * 3 <= options.election_timeout);
  }
  const auto printed = parse_options({"--config=" + path, "--print-config"});
  return (early != nullptr ? early->text : "") + std::get<EarlyExit>(printed).text;
}

}  // namespace
}  // namespace kv::fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace kv::fuzz;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const TextFile file;
  const std::string outcome = outcome_of(file.with(text));
  RAFT_ASSERT(outcome_of(file.with(saved_on_windows(text))) == outcome);
  return 0;
}
