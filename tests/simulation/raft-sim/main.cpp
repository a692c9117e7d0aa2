// raft-sim: whole clusters under seeded faults, one seed or many.
#include <algorithm>
#include <boost/program_options.hpp>
#include <charconv>
#include <fstream>
#include <iostream>
#include <sstream>
#include <stdexcept>
#include <string>

#include "attempt.hpp"
#include "campaign.hpp"
#include "progress_line.hpp"
#include "report.hpp"

namespace {

namespace options = boost::program_options;
using raft::sim::Fault;

constexpr int exit_usage = 64;

options::options_description description() {
  options::options_description all("raft-sim: clusters of libraft under seeded faults");
  auto add = all.add_options();
  add("help", "prints this help");
  add("seed", options::value<std::string>(), "runs one seed");
  add("seeds", options::value<std::string>(), "runs the seeds A..B");
  add("jobs", options::value<std::string>()->default_value("1"), "seeds that run in parallel");
  add("nodes", options::value<std::string>(),
      "initial number of nodes; else each seed draws 1 to 7");
  add("steps", options::value<std::string>()->default_value("500"), "number of client operations");
  add("only", options::value<std::string>(), "only these faults: crash,drop,...; see --faults");
  add("faults", "lists the faults");
  add("degraded", "slowness and load in place of faults, with and without handovers");
  add("trace", "prints every event of one seed: time in us, node, role, term, commit/applied");
  add("timeline", options::value<std::string>(), "draws one seed, or script, into this SVG file");
  add("reaching", options::value<std::string>(),
      "names the seeds that reach a situation that begins so");
  add("hashes", "prints the hash of each seed's trace and nothing else");
  add("shrink", "reduces a failing seed, or script, to a small script");
  add("shrink-runs", options::value<std::string>()->default_value("1000"),
      "limit on runs of --shrink");
  add("replay", options::value<std::string>(), "runs a script");
  add("resume", options::value<std::string>(),
      "records progress in this file, and resumes from it");
  add("label", options::value<std::string>(),
      "names the campaign in reports and that file, such as a commit");
  return all;
}

std::set<Fault> faults_from(const std::string& list) {
  std::set<Fault> faults;
  std::istringstream names(list);
  for (std::string name; std::getline(names, name, ',');) {
    const auto fault = raft::sim::fault_from(name);
    if (!fault) throw std::runtime_error("no such fault: " + name);
    faults.insert(*fault);
  }
  return faults;
}

/// Boost and std::stoull would read -1 as the largest number.
std::uint64_t number_from(std::string_view text, const std::string& option) {
  std::uint64_t number = 0;
  const char* const end = text.data() + text.size();
  const auto read = std::from_chars(text.data() + (text.starts_with('+') ? 1 : 0), end, number);
  if (read.ec == std::errc() && read.ptr == end) return number;
  throw std::runtime_error("--" + option + ": expected a whole number from 0 on, not '" +
                           std::string(text) + "'");
}

std::uint64_t number_in(const options::variables_map& given, const std::string& option) {
  return number_from(given[option].as<std::string>(), option);
}

/// "3..70", or one seed.
void read_seeds(const std::string& range, raft_sim::Plan& plan) {
  const std::size_t dots = range.find("..");
  plan.first = plan.last = number_from(range.substr(0, dots), "seeds");
  if (dots != std::string::npos) plan.last = number_from(range.substr(dots + 2), "seeds");
  if (plan.first > plan.last) throw std::runtime_error("--seeds A..B with A at most B");
}

raft_sim::Plan plan_from(const options::variables_map& given) {
  raft_sim::Plan plan;
  plan.jobs = std::max<std::uint64_t>(number_in(given, "jobs"), 1);
  plan.options.draws_nodes = !given.contains("nodes");
  if (given.contains("nodes")) plan.options.nodes = number_in(given, "nodes");
  plan.options.operations = number_in(given, "steps");
  if (given.contains("only")) plan.options.faults = faults_from(given["only"].as<std::string>());
  if (given.contains("resume")) plan.resume_file = given["resume"].as<std::string>();
  if (given.contains("label")) plan.label = given["label"].as<std::string>();
  if (given.contains("seeds")) read_seeds(given["seeds"].as<std::string>(), plan);
  if (given.contains("seed")) plan.first = plan.last = number_in(given, "seed");
  if (given.contains("reaching")) plan.reaching = given["reaching"].as<std::string>();
  plan.is_degraded = given.contains("degraded");
  plan.prints_hashes = given.contains("hashes");
  return plan;
}

std::string script_in(const std::string& path) {
  constexpr std::size_t mebibytes_max = 16;
  std::string text((mebibytes_max << 20) + 1, '\0');
  std::ifstream file(path);
  file.read(text.data(), static_cast<std::streamsize>(text.size()));
  if (!file.is_open() || file.bad()) throw std::runtime_error("cannot read " + path);
  if (!file.eof()) {
    throw std::runtime_error(path + " is no script: it is larger than " +
                             std::to_string(mebibytes_max) + " MiB");
  }
  text.resize(static_cast<std::size_t>(file.gcount()));
  // A script without a statement would run the default seed, and pass.
  constexpr const char* blanks = " \t\r\n";
  std::size_t at = text.find_first_not_of(blanks);
  while (at != text.npos && text[at] == '#') {
    at = text.find_first_not_of(blanks, text.find_first_of("\r\n", at));
  }
  if (at != text.npos) return text;
  throw std::runtime_error(path + " is no script: it is empty, or has only comments");
}

/// One run: a script from a file, or a seed.
raft_sim::OneRun run_from(const options::variables_map& given, const raft_sim::Plan& plan) {
  raft_sim::OneRun run;
  if (given.contains("replay")) {
    run.name = given["replay"].as<std::string>();
    run.script = script_in(run.name);
    run.command = "raft-sim --replay " + run.name + " --trace";
  } else {
    run.name = "seed " + std::to_string(plan.first) + ", " + raft_sim::describe(plan);
    run.script = raft_sim::script_for(plan.first, plan);
    run.command = raft_sim::command_for(plan.first, plan);
  }
  return run;
}

int shrink(const raft_sim::OneRun& run, std::uint64_t runs_max) {
  raft_sim::ProgressLine progress;
  std::uint64_t runs = 0;
  std::size_t smallest = std::string::npos;
  const raft::sim::Trial trial = [&](const std::string& script) -> std::string {
    const raft::sim::Summary summary = raft_sim::attempt(script);
    const bool fails = !summary.violations.empty();
    const auto lines = std::count(script.begin(), script.end(), '\n');
    if (fails) smallest = std::min(smallest, static_cast<std::size_t>(lines));
    std::ostringstream text;
    text << "run " << ++runs << " of at most " << runs_max + 1;
    if (smallest != std::string::npos) text << ", " << smallest << " lines fail";
    progress.show(text.str());
    return fails ? summary.violations.front().invariant : std::string();
  };
  const auto script = raft::sim::shrink(run.script, trial, runs_max);
  progress.end();
  if (!script) throw std::runtime_error(script.error().detail);
  std::cout << (script->empty() ? run.name + " does not fail\n" : *script);
  return script->empty() ? 0 : raft_sim::exit_violation;
}

int run(int argc, char** argv) {
  options::variables_map given;
  options::store(options::parse_command_line(argc, argv, description()), given);
  if (given.contains("help") || argc == 1) {
    std::cout << description();
    return 0;
  }
  if (given.contains("faults")) {
    for (const Fault fault : raft::sim::Options::every_fault()) {
      std::cout << raft::sim::to_string(fault) << '\n';
    }
    return 0;
  }
  raft_sim::Plan plan = plan_from(given);
  const bool prints = given.contains("trace");
  if (prints && plan.first != plan.last) throw std::runtime_error("--trace is for one seed");
  const std::string timeline =
      given.contains("timeline") ? given["timeline"].as<std::string>() : "";
  if (!timeline.empty() && plan.first != plan.last)
    throw std::runtime_error("--timeline is for one seed");
  if (given.contains("shrink")) {
    return shrink(run_from(given, plan), number_in(given, "shrink-runs"));
  }
  if (prints || !timeline.empty() || given.contains("replay")) {
    raft_sim::OneRun one = run_from(given, plan);
    one.is_printed = prints;
    one.summary = raft_sim::attempt(one.script, prints, timeline);
    return raft_sim::report(plan, one);
  }
  const raft_sim::Outcome outcome = raft_sim::run(plan);
  if (plan.prints_hashes) return outcome.found.empty() ? 0 : raft_sim::exit_violation;
  return raft_sim::report(plan, outcome);
}

}  // namespace

int main(int argc, char** argv) {
  try {
    return run(argc, argv);
  } catch (const std::exception& error) {
    std::cerr << "raft-sim: " << error.what() << '\n';
    return exit_usage;
  }
}
