#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <iostream>
#include <sstream>
#include <string>
#include <vector>

#include <libraft/sim.hpp>
#include "sim/run/last_lines.hpp"

namespace raft::sim {
namespace {

constexpr std::uint64_t usual_seeds = 200;
constexpr std::size_t last_events_max = 40;
constexpr int exit_violation = 1;
constexpr int exit_usage = 64;

struct Seeds {
  std::uint64_t first = 1;
  std::uint64_t last = usual_seeds;
};

/// "42" or "1..5000".
std::optional<Seeds> seeds_from(const std::string& text) {
  std::istringstream words(text);
  Seeds seeds;
  if (!(words >> seeds.first)) return std::nullopt;
  seeds.last = seeds.first;
  if (words.eof()) return seeds;
  char dots[2] = {};
  const bool is_range = words >> dots[0] >> dots[1] >> seeds.last && dots[0] == '.' &&
                        dots[1] == '.' && (words >> std::ws).eof();
  return is_range && seeds.first <= seeds.last ? std::optional(seeds) : std::nullopt;
}

/// Repeats the failing run to print its last events, which are not kept during the first one.
void show_last_events(std::uint64_t seed, Options options, const Subject& subject) {
  LastLines lines(last_events_max);
  std::ostream trace(&lines);
  options.trace = &trace;
  run(seed, options, subject);
  std::cout << "the last events of seed " << seed << ":\n" << lines.text();
}

/// False: the file cannot be written.
bool draw_timeline(const std::string& path, std::uint64_t seed, Options options,
                   const Subject& subject) {
  std::ofstream file(path);
  options.trace = nullptr;
  options.timeline = &file;
  if (file) run(seed, options, subject);
  file.close();
  if (!file) std::cerr << "cannot write " << path << '\n';
  return static_cast<bool>(file);
}

}  // namespace

int simulate(const Subject& subject, int argc, char** argv, Options options) {
  std::vector<std::string> words(argv + 1, argv + argc);
  std::string timeline;
  if (const auto flag = std::ranges::find(words, "--timeline"); words.end() - flag >= 2) {
    timeline = flag[1];
    words.erase(flag, flag + 2);
  }
  const auto seeds = words.empty() ? Seeds{} : seeds_from(words.front());
  if (!seeds || words.size() > 1) {
    std::cerr << "usage: " << argv[0] << " [SEED | FIRST..LAST] [--timeline FILE]\n";
    return exit_usage;
  }
  const bool is_one = seeds->first == seeds->last;
  if (is_one && timeline.empty()) options.trace = &std::cout;
  Summary all;
  const bool shows_progress = !is_one && ::isatty(STDERR_FILENO) != 0;
  for (std::uint64_t seed = seeds->first; seed <= seeds->last && all.violations.empty(); ++seed) {
    if (shows_progress) std::cerr << "\rseed " << seed << " of " << seeds->last;
    all.add(run(seed, options, subject));
  }
  if (shows_progress) std::cerr << "\r\033[K";  // Erases the line.
  std::cout << all;
  for (const Summary::Violation& violation : all.violations) {
    if (!is_one) show_last_events(violation.seed, options, subject);
    std::cout << "seed " << violation.seed << " violates " << violation.invariant << ": "
              << violation.what << '\n'
              << violation.explanation << argv[0] << ' ' << violation.seed << '\n';
  }
  const std::uint64_t last = seeds->first + all.seeds - 1;
  if (!timeline.empty() && !draw_timeline(timeline, last, options, subject)) return exit_usage;
  return all.violations.empty() ? 0 : exit_violation;
}

}  // namespace raft::sim
