#include "reach.hpp"

#include <iomanip>
#include <ostream>

namespace raft_sim {
namespace {

constexpr std::uint64_t usual_operations = 500;
constexpr std::uint64_t runs_that_reach_all = 500;

/// Situations that begin alike: each of `ends` follows `beginning`.
struct Family {
  std::string beginning;
  std::vector<std::string> ends;
};

/// Each of these is reached in at least one run of fifty, so 500 runs miss none by chance.
std::vector<Family> listed() {
  return {
//LIST
  };
}

}  // namespace

void print_reached(std::ostream& out, const raft::sim::Summary& summary) {
  out << "  runs that reached\n";
  bool is_left = true;
  for (const auto& [situation, runs] : summary.reached) {
    out << "    " << std::left << std::setw(44) << situation << std::right << std::setw(6) << runs;
    is_left = !is_left;
    if (is_left) out << '\n';
  }
  if (!is_left) out << '\n';
}

std::vector<std::string> never_reached(const raft::sim::Options& options,
                                       const raft::sim::Summary& summary) {
  if (!options.draws_nodes || options.faults != raft::sim::Options::every_fault() ||
      options.operations < usual_operations || summary.seeds < runs_that_reach_all) {
    return {};
  }
  std::vector<std::string> missed;
  for (const Family& family : listed()) {
    for (const std::string& end : family.ends) {
      if (!summary.reached.contains(family.beginning + end)) missed.push_back(family.beginning + end);
    }
  }
  return missed;
}

}  // namespace raft_sim
