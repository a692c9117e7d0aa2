#include "tests/style/tidy/source_tree.hpp"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <iterator>
#include <sstream>
#include <stdexcept>

namespace tidy {

namespace {

std::vector<fs::path> project_files() {
  const Printed printed =
      run("python3 -B '" + root().native() + "/tests/style/tidy/project_files.py'");
  if (printed.status != 0) throw std::runtime_error(printed.text);
  std::vector<fs::path> files;
  std::istringstream lines(printed.text);
  for (std::string line; std::getline(lines, line);) files.emplace_back(line);
  return files;
}

}  // namespace

const fs::path& root() {
  static const char* const other = std::getenv("LIBRAFT_SOURCE_FOLDER");
  static const fs::path path = other != nullptr ? other : LIBRAFT_SOURCE_FOLDER;
  return path;
}

std::vector<fs::path> files_below(const fs::path& folder) {
  static const std::vector<fs::path> all = project_files();
  std::vector<fs::path> files = all;
  std::erase_if(files, [&](const fs::path& file) { return !is_below(file, folder); });
  return files;
}

std::vector<fs::path> with_extension(std::vector<fs::path> files,
                                     std::vector<std::string_view> extensions) {
  std::erase_if(files, [&](const fs::path& file) {
    return std::find(extensions.begin(), extensions.end(), file.extension().native()) ==
           extensions.end();
  });
  return files;
}

std::string text_of(const fs::path& file) {
  std::ifstream stream(root() / file, std::ios::binary);
  std::ostringstream text;
  text << stream.rdbuf();
  return text.str();
}

std::vector<Line> lines_of(const fs::path& file) {
  std::vector<Line> lines;
  std::istringstream stream(text_of(file));
  for (std::string text; std::getline(stream, text);) lines.push_back({lines.size() + 1, text});
  return lines;
}

bool is_below(const fs::path& path, const fs::path& folder) {
  const auto end = std::mismatch(folder.begin(), folder.end(), path.begin(), path.end());
  return end.first == folder.end();
}

Printed run(const std::string& command) {
  Printed printed;
  FILE* pipe = popen((command + " 2>&1").c_str(), "r");
  if (pipe == nullptr) return printed;
  char buffer[4096];
  while (const std::size_t size = fread(buffer, 1, sizeof buffer, pipe)) {
    printed.text.append(buffer, size);
  }
  printed.status = pclose(pipe);
  return printed;
}

}  // namespace tidy
