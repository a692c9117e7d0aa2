// The program kvserver: reads its configuration and runs.
#include <algorithm>
#include <cstdio>
#include <string>
#include <system_error>
#include <variant>
#include <vector>

#include "kvserver/commands/commands.hpp"
#include "kvserver/config/exit_code.hpp"
#include "kvserver/config/options.hpp"
#include "kvserver/config/usage.hpp"
#include "kvserver/daemon/app.hpp"

int main(int count, char** words) try {
  std::vector<std::string> arguments(words + (count > 0 ? 1 : 0), words + count);
  // `help COMMAND` is `COMMAND --help`, and `version` is `--version`.
  if (!arguments.empty() && (arguments.front() == "help" || arguments.front() == "version")) {
    const std::string flag = "--" + arguments.front();
    arguments.erase(arguments.begin());
    std::erase_if(arguments, [](const auto& word) {
      return word == "help" || word == "version" || word == "--help";
    });
    arguments.push_back(flag);
  }
  const bool has_command = !arguments.empty() && !arguments.front().starts_with('-');
  const std::string command = has_command ? arguments.front() : "";
  if (command == "bench") return kv::run_bench({arguments.begin() + 1, arguments.end()});
  if (command == "certificates") {
    return kv::run_certificates({arguments.begin() + 1, arguments.end()});
  }
  if (const auto code = kv::run_offline(arguments)) return *code;
  kv::Launch launch;
  launch.replaces = command == "replace";
  if (has_command && !launch.replaces) {
    std::fprintf(stderr,
                 "kvserver: there is no command '%s' (kvserver help lists them, and kvctl has "
                 "those for a running cluster)\n",
                 kv::shown_text(command).c_str());
    return kv::exit_code::usage;
  }
  if (launch.replaces) {
    if (std::ranges::count(arguments, "--help") + std::ranges::count(arguments, "-h") != 0) {
      std::fputs(kv::replace_usage().c_str(), stdout);
      return kv::exit_code::success;
    }
    arguments.erase(arguments.begin());
    launch.exits_once_joined = std::erase(arguments, "--then-exit") != 0;
  }
  launch.words = arguments;
  launch.words.emplace(launch.words.begin(), count > 0 ? words[0] : "kvserver");
  const auto parsed = kv::parse_options(arguments);
  if (const auto* early = std::get_if<kv::EarlyExit>(&parsed)) {
    if (early->code == 0) std::fputs(early->text.c_str(), stdout);
    if (early->code != 0) kv::print_text(stderr, early->text);
    return early->code;
  }
  return kv::run(std::get<kv::Configuration>(parsed), launch);
} catch (const raft::Failure& failure) {
  kv::print_text(stderr, "kvserver: " + std::string(failure.what()) + "\n");
  return kv::exit_code_of(failure.code());
} catch (const std::system_error& error) {
  const bool is_thread = error.code() == std::errc::resource_unavailable_try_again;
  const std::string why = is_thread ? "cannot start a thread: the limit of threads or of memory is "
                                      "too low (ulimit -u, TasksMax)"
                                    : error.what();
  kv::print_text(stderr, "kvserver: " + why + "\n");
  return kv::exit_code::failure;
}
