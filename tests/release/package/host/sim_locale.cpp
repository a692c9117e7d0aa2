// Compares all output of a simulated run under the classic locale and one that groups digits.
#include <iostream>
#include <libraft/sim.hpp>
#include <sstream>

#include "host.hpp"

namespace sim = raft::sim;

static std::string output_of_run() {
  std::ostringstream out;
  const sim::Options options{.nodes = 3, .operations = 20, .trace = &out, .timeline = &out};
  const std::string script = sim::script_of(12, options);
  out << script << sim::replay(script, options, sim::register_subject()).value();
  return out.str();
}

int main() try {
  const std::string classic = output_of_run();
  group_digits();
  std::cout << (output_of_run() == classic ? "equal\n" : "different\n");
} catch (const std::exception& error) {
  std::cout << error.what() << '\n';
  return 1;
}
