// kv-sim: runs kvserver's state machine in the simulator, for one seed or a range of them.
#include <iostream>
#include <string>
#include <string_view>
#include <vector>

#include "tests/simulation/sim/kv/subject.hpp"

namespace {

// False: it is no flag of this program, or has a wrong value.
bool take_flag(std::string_view flag, kv::simulated::Setup& setup) {
  const std::string_view value = flag.substr(flag.find('=') + 1);
  if (const auto store = kv::parse_store(value); store && flag.starts_with("--store=")) {
    setup.store = *store;
    return true;
  }
  const std::int64_t version = kv::parse_integer(value).value_or(0);
  setup.version = static_cast<std::uint32_t>(version);
  return flag.starts_with("--machine-version=") && version >= 1 && version <= kv::machine_version;
}

}  // namespace

int main(int argc, char** argv) try {
  kv::simulated::Setup setup;
  std::string program = argv[0];  // With the flags, for the command that repeats a failure.
  std::vector<char*> arguments{nullptr};
  for (int at = 1; at < argc; ++at) {
    const std::string_view word = argv[at];
    if (!word.starts_with('-') || word == "--packets" || word == "--counters") {
      arguments.push_back(argv[at]);
    } else if (take_flag(argv[at], setup)) {
      program.append(" ").append(argv[at]);
    } else {
      std::cerr
          << "usage: kv-sim [--store=memory|rocksdb] [--machine-version=N] [SEED | FIRST..LAST]\n"
          << "              [--packets] [--counters]\n"
          << "N is from 1 to " << kv::machine_version << ".\n";
      return 2;
    }
  }
  arguments.front() = program.data();
  return raft::sim::simulate(kv::simulated::subject(setup), static_cast<int>(arguments.size()),
                             arguments.data());
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
