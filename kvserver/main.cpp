// The program kvserver: reads its configuration and runs.
#include <cstdio>
#include <string>
#include <variant>
#include <vector>

#include "kvserver/app.hpp"
#include "kvserver/process/commands.hpp"
#include "kvserver/process/options.hpp"

int main(int count, char** words) {
  std::vector<std::string> arguments(words + (count > 0 ? 1 : 0), words + count);
  if (!arguments.empty() && arguments.front() == "bench") {
    return kv::run_bench({arguments.begin() + 1, arguments.end()});
  }
  if (const auto code = kv::run_offline(arguments)) return *code;
  kv::Launch launch;
  launch.replaces = !arguments.empty() && arguments.front() == "replace";
  if (launch.replaces) {
    arguments.erase(arguments.begin());
    launch.exits_once_joined = std::erase(arguments, "--then-exit") != 0;
  }
  launch.words = arguments;
  launch.words.emplace(launch.words.begin(), count > 0 ? words[0] : "kvserver");
  const auto parsed = kv::parse_options(arguments);
  if (const auto* early = std::get_if<kv::EarlyExit>(&parsed)) {
    std::fputs(early->text.c_str(), early->code == 0 ? stdout : stderr);
    return early->code;
  }
  return kv::run(std::get<kv::Configuration>(parsed), launch);
}
