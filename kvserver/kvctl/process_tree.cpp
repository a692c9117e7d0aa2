#include "kvserver/kvctl/process_tree.hpp"

#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>
#include <string>
#include <vector>

namespace kvctl {
namespace {

// Returns 0 if the process has ended. The file begins with "PID (NAME) STATE PARENT", and NAME may
// contain any character.
pid_t parent_of(const std::filesystem::path& process) {
  std::string text;
  std::getline(std::ifstream(process / "stat"), text, '\0');
  std::istringstream fields(text.substr(text.rfind(')') + 1));
  char state = 0;
  pid_t parent = 0;
  fields >> state >> parent;
  return parent;
}

std::multimap<pid_t, pid_t> children_by_parent() {
  std::multimap<pid_t, pid_t> children;
  std::error_code error;
  for (std::filesystem::directory_iterator entry("/proc", error), end; !error && entry != end;
       entry.increment(error)) {
    const auto id = static_cast<pid_t>(std::strtol(entry->path().filename().c_str(), nullptr, 10));
    if (id > 0) children.emplace(parent_of(entry->path()), id);
  }
  return children;
}

}  // namespace

bool can_see_processes() {
  std::error_code ignored;
  return std::filesystem::read_symlink("/proc/self", ignored) == std::to_string(::getpid());
}

void signal_descendants(pid_t ancestor, int signal) {
  std::multimap<pid_t, pid_t> children = children_by_parent();
  // Parents go first. Otherwise a script could see its command die, and start the next one.
  std::vector<pid_t> found{ancestor};
  for (std::size_t at = 0; at < found.size(); ++at) {
    while (const auto child = children.extract(found[at])) {
      ::kill(child.mapped(), signal);
      found.push_back(child.mapped());
    }
  }
}

}  // namespace kvctl
