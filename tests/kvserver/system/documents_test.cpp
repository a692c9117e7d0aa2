// The commands of the documents, each section on machines and in a folder of its own. Catches a
// command that does not work, or not any more.
#include <catch2/catch.hpp>
#include <fstream>
#include <regex>
#include <set>
#include <sstream>

#include "tests/kvserver/system/binaries.hpp"
#include "tests/kvserver/system/cluster.hpp"
#include "tests/kvserver/system/document.hpp"
#include "tests/kvserver/system/ports.hpp"
#include "tests/support/skip.hpp"

namespace system_test::documents_cases {

namespace {

namespace fs = std::filesystem;

// What the reader of a section that starts no server has running.
constexpr const char* demo = R"(
kvserver --http=127.0.0.1:6000 --raft=127.0.0.1:7000 --node=1 --bootstrap
kvserver --http=127.0.0.1:6001 --raft=127.0.0.1:7001 --node=2 --join=127.0.0.1:6000
kvserver --http=127.0.0.1:6002 --raft=127.0.0.1:7002 --node=3 --join=127.0.0.1:6000
)";

// The README and every page of the manual but clients.md, which clients_test.cpp runs. Only blocks
// marked `sh` run here. Those marked `bash` need separate hosts, and run in chores.sh.
std::set<fs::path> pages() {
  std::set<fs::path> found{"README.md"};
  for (const auto& entry : fs::recursive_directory_iterator(fs::path(repository()) / "docs")) {
    const fs::path page = entry.path().lexically_relative(repository());
    if (page.filename() == "clients.md") continue;
    if (page.extension() == ".md") found.insert(page);
  }
  return found;
}

// A page that installs machines is one section: each of its tasks needs the ones before.
std::vector<std::string> sections_of(const fs::path& document) {
  std::vector<std::string> sections;
  std::string text = read_all(repository() / document);
  if (text.find("systemctl enable") != std::string::npos) return {text};
  for (auto end = text.find("\n## "); end != std::string::npos; end = text.find("\n## ")) {
    sections.push_back(text.substr(0, end + 1));
    text.erase(0, end + 1);
  }
  sections.push_back(text);
  return sections;
}

// "COMMAND  # prints TEXT" becomes "prints 'TEXT' COMMAND", a function of documents.sh.
std::string with_checks(const std::string& commands) {
  const std::string mark = "# prints ";
  std::istringstream lines(commands);
  std::string checked;
  for (std::string line; std::getline(lines, line);) {
    const auto at = line.find(mark);
    if (at != std::string::npos) {
      line = "prints '" + line.substr(at + mark.size()) + "' " + line.substr(0, at);
    }
    checked += line + "\n";
  }
  return checked;
}

// The nodes of machines.sh would end with a subshell, so a block in one becomes a group. The
// script has `set -e` anyway, and tests/kvserver/operator/failed_steps.py runs the subshells.
std::string without_subshells(std::string block) {
  replace_all(block, "(set -e\n", "{\n");
  replace_all(block, "\n)\n", "\n}\n");
  return block;
}

// The commands that install the machines, from which other pages continue.
std::string deployment() {
  const std::string text = read_all(fs::path(repository()) / "docs/server/deploy.md");
  const auto end = text.find("\n## Use it from programs");
  REQUIRE(end != std::string::npos);
  std::string commands;
  for (const std::string& block : code_in(text.substr(0, end), "sh"))
    commands += without_subshells(block);
  return commands;
}

// Commands that use kvctl without naming its nodes are for those machines too.
bool needs_machines(const std::string& commands) {
  const auto has = [&](const char* word) { return commands.find(word) != std::string::npos; };
  return has("systemctl") || (has("kvctl") && !has("KV_URLS="));
}

// The machines 10.0.0.1 to 10.0.0.3 and their files are addresses and a folder here, and ports that
// are free take the places of the document's.
std::string on_this_machine(std::string commands, const fs::path& folder) {
  static const std::regex path("(^|[^a-z.])(/(etc|usr/local|var)/)");
  const std::string http = free_decade();
  const std::string raft = free_decade();
  replace_all(commands, "10.0.0.", "127.0.0.");
  replace_all(commands, ":600", http.substr(http.find(':')));
  replace_all(commands, ":700", raft.substr(raft.find(':')));
  return std::regex_replace(commands, path, "$1" + folder.native() + "$2");
}

std::string script(const std::string& name) {
  return read_all(fs::path(repository()) / "tests/kvserver/system" / name);
}

void run(const fs::path& folder, const std::string& commands) {
  Command command;
  command.words = {"bash", folder / "commands.sh"};
  command.environment = {std::string("SERVER=") + kvserver_program(),
                         std::string("REPOSITORY=") + repository()};
  command.folder = folder;
  command.log = folder / "output";
  write_all(command.words.back(), script("documents.sh") + commands);
  Process process(command);
  // The longest section packs a release, which takes minutes on a busy machine.
  const auto ended = process.wait(90 * patience());
  INFO(commands << "\n--- servers\n" << read_all(folder / "servers.log"));
  INFO("--- printed\n" << read_all(command.log) << (ended ? "" : "--- the commands did not end"));
  CHECK(ended == Ended{0, 0});
  std::ifstream printed(command.log);
  for (std::string line; std::getline(printed, line);) {
    if (line.starts_with("skipped: ")) test_support::report_skip(line.substr(line.find(' ') + 1));
  }
}

}  // namespace

TEST_CASE("the commands of the documents work", "[system][documents]") {
  const fs::path document = GENERATE(from_range(pages()));
  bool has_commands = false;
  for (const std::string& section : sections_of(document)) {
    std::string commands;
    for (const std::string& block : code_in(section, "sh"))
      commands += with_checks(without_subshells(block));
    if (commands.empty()) continue;
    has_commands = true;
    INFO(document << ": " << section.substr(0, section.find('\n')));
    if (needs_machines(commands)) {
      if (commands.find("systemctl enable") == std::string::npos)
        commands = deployment() + commands;
      commands = script("machines.sh") + commands;
      if (commands.find("pip install") != std::string::npos)
        commands = script("packages.sh") + commands;
    } else if (commands.find("kvserver --") == std::string::npos) {
      commands = demo + commands;
    }
    const TemporaryFolder folder;
    run(folder.path(), on_this_machine(commands, folder.path()));
  }
  INFO(document);
  CHECK(has_commands == (read_all(repository() / document).find("```sh") != std::string::npos));
}

TEST_CASE("the files for operators name what exists", "[system][documents]") {
  const TemporaryFolder folder;
  std::string commands = script("ops.sh");
  replace_all(commands, "127.0.0.1:6000", free_address());
  run(folder.path(), commands);
}

TEST_CASE("nodes with the arguments of the Kubernetes manifest form a cluster",
          "[system][documents]") {
  const TemporaryFolder folder;
  run(folder.path(), on_this_machine(script("kubernetes.sh"), folder.path()));
}

}  // namespace system_test::documents_cases
