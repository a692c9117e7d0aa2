#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <iostream>
#include <sstream>
#include <string>
#include <vector>

#include <libraft/sim.hpp>
#include "sim/explain/explanation.hpp"
#include "sim/run/last_lines.hpp"
#include "sim/run/reported_run.hpp"
#include "sim/run/settings.hpp"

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
  words.imbue(std::locale::classic());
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
  run_unexplained(seed, options, subject);
  std::cout << "the last events of seed " << seed << ":\n" << lines.text();
}

/// False: the file cannot be written.
bool draw_timeline(const std::string& path, std::uint64_t seed, Options options,
                   const Subject& subject) {
  std::ofstream file(path);
  options.trace = nullptr;
  options.timeline = &file;
  if (file) run_unexplained(seed, options, subject);
  file.close();
  if (!file) std::cerr << "cannot write " << path << '\n';
  return static_cast<bool>(file);
}

struct Arguments {
  Seeds seeds;
  std::string timeline;
  bool shows_packets = false;
  bool shows_counters = false;
};

std::optional<Arguments> arguments_from(std::vector<std::string> words) {
  Arguments arguments;
  if (const auto flag = std::ranges::find(words, "--timeline"); words.end() - flag >= 2) {
    arguments.timeline = flag[1];
    words.erase(flag, flag + 2);
  }
  arguments.shows_packets = std::erase(words, "--packets") > 0;
  arguments.shows_counters = std::erase(words, "--counters") > 0;
  const auto seeds = words.empty() ? Seeds{} : seeds_from(words.front());
  if (!seeds || words.size() > 1) return std::nullopt;
  arguments.seeds = *seeds;
  return arguments;
}

/// Names each seed before its run, since the user's code may end the process or never return.
/// A terminal shows only the present seed.
class Progress {
 public:
  explicit Progress(const char* program) : program_(program) {}

  void begin(std::uint64_t seed) const {
    erase();
    const std::string number = std::to_string(seed);
    std::cerr << "running seed " + number + " (replay: " + program_ + " " + number + ")" +
                     (is_terminal_ ? "" : "\n")
              << std::flush;
  }
  void erase() const {
    if (is_terminal_) std::cerr << "\r\033[K" << std::flush;
  }
  /// Leaves the line on the screen.
  void keep() const {
    if (is_terminal_) std::cerr << std::endl;
  }

 private:
  const std::string program_;
  const bool is_terminal_ = ::isatty(STDERR_FILENO) != 0;
};

void print_success(const Summary& all) {
  const auto crashes = all.hits.find(Fault::crash);
  std::cout << all.seeds << (all.seeds == 1 ? " seed" : " seeds") << " passed, with "
            << all.operations_done << " commands, "
            << (crashes == all.hits.end() ? 0 : crashes->second) << " crashes and "
            << all.snapshots_installed << " snapshot transfers\n";
}

}  // namespace

int simulate(const Subject& subject, int argc, char** argv, Options options) {
  const auto arguments = arguments_from({argv + 1, argv + argc});
  if (!arguments) {
    std::cerr << "usage: " << argv[0]
              << " [SEED | FIRST..LAST] [--packets] [--counters] [--timeline FILE]\n";
    return exit_usage;
  }
  const auto& [seeds, timeline, shows_packets, shows_counters] = *arguments;
  const bool is_replay = seeds.first == seeds.last && timeline.empty();
  if (is_replay || options.trace == nullptr) options.shows_packets = shows_packets;
  if (is_replay) options.trace = &std::cout;
  options.shows_commands = true;
  for (const std::string& note : unused_settings(subject, options)) {
    std::cerr << "note: " << note << '\n';
  }

  const Progress progress(argv[0]);
  // The search for an example runs the user's code too, so the violation is printed before it.
  const OnViolation announce = [&](const Summary::Violation& violation) {
    progress.erase();
    if (arguments->shows_packets && !is_replay) show_last_events(violation.seed, options, subject);
    std::cout << (is_replay ? "\n" : "") << headline_of(violation) << std::flush;
  };
  Summary all;
  for (std::uint64_t seed = seeds.first; all.violations.empty(); ++seed) {
    progress.begin(seed);
    if (options.trace != nullptr) progress.keep();
    all.add(run(seed, options, subject, announce));
    if (seed == seeds.last) break;
  }
  progress.erase();

  for (const Summary::Violation& violation : all.violations) {
    const std::string details = details_of(violation, options, subject);
    std::cout << (is_replay ? details : shortened(details)) << '\n';
  }
  if (shows_counters) std::cout << all;
  const std::uint64_t last = seeds.first + all.seeds - 1;
  if (all.violations.empty()) {
    print_success(all);
  } else {
    std::cout << "To replay the run with all its commands and faults:\n"
              << argv[0] << ' ' << std::to_string(last) << '\n';
  }
  std::cout.flush();
  if (!timeline.empty() && !draw_timeline(timeline, last, options, subject)) return exit_usage;
  return all.violations.empty() ? 0 : exit_violation;
}

}  // namespace raft::sim
