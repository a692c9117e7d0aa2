// raftctl operates any program on libraft through its data directory.
#include <sys/stat.h>

#include <algorithm>
#include <csignal>
#include <exception>

#include "commands.hpp"
#include "util/printable.hpp"

namespace raft::ctl {
namespace {

constexpr const char* help_head = R"(usage: raftctl COMMAND DIRECTORY ...

Operates a program that links libraft. DIRECTORY is the data directory of its node on this host.
Run raftctl as the program's user.

)";
constexpr const char* help_tail = R"(
A running node answers only if its program sets ServerOptions::control_socket. If the node has
several groups, name one with --group. Give --durable if the state machine keeps its own files.

Exit codes: 0 done; 1 refused, or this node is in trouble; 2 wrong usage; 3 the outcome is unknown;
4 no node answers.
)";

control::Outcome operate(const control::Request& request,
                         const std::vector<std::string>& words) try {
  return control::is_offline(request.verb) ? operate_stopped_node(request)
                                           : operate_running_node(request, words);
} catch (const std::exception& error) {
  return {control::Exit::refused, error.what()};
}

control::Outcome run(const std::vector<std::string>& words) {
  const auto has = [&](const char* word) { return std::ranges::count(words, word) != 0; };
  if (words.empty() || has("--help") || has("-h")) {
    print(help_head + control::describe_commands() + help_tail, words.empty() ? stderr : stdout);
    return {words.empty() ? control::Exit::usage : control::Exit::done};
  }
  if (has("--version")) {
    print("raftctl " RAFTCTL_VERSION "\n");
    return {};
  }
  const Result<control::Request> request = control::parse_request(words);
  if (!request) return {control::Exit::usage, request.error().detail};
  control::Outcome outcome = operate(*request, words);
  outcome.why = without_secret(outcome.why, request->directory, "DIRECTORY");
  outcome.why = without_secret(outcome.why, request->file, "FILE");
  return outcome;
}

}  // namespace

void print(std::string_view lines, std::FILE* stream) {
  while (!lines.empty()) {
    const std::string_view line = lines.substr(0, lines.find('\n'));
    std::fputs((util::printable(line, line.npos) + "\n").c_str(), stream);
    lines.remove_prefix(std::min(line.size() + 1, lines.size()));
  }
  std::fflush(stream);
}

}  // namespace raft::ctl

int main(int argc, char** argv) {
  ::umask(S_IRWXG | S_IRWXO);     // RocksDB leaves the modes of its files to the process.
  std::signal(SIGXFSZ, SIG_IGN);  // A file that is too large then gives an error.
  raft::control::Outcome outcome = raft::ctl::run({argv + 1, argv + argc});
  if (std::ferror(stdout) != 0 && outcome.code == raft::control::Exit::done) {
    outcome = {raft::control::Exit::refused, "the command is done, but its output was lost"};
  }
  if (!outcome.why.empty()) {
    raft::ctl::print("raftctl: " + raft::util::printable(outcome.why, outcome.why.npos), stderr);
  }
  return static_cast<int>(outcome.code);
}
