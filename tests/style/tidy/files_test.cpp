// Catches what a reader stumbles over: a file that nobody builds, a folder without a word on what
// it is, a link to nowhere.
#include <algorithm>
#include <catch2/catch.hpp>
#include <cctype>
#include <regex>
#include <set>

#include "tests/style/tidy/source_tree.hpp"

namespace tidy {

namespace {

// Where a path in a CMakeLists.txt leads, from the root.
fs::path resolve(const fs::path& list, const std::string& path) {
  for (const std::string start :
       {"${PROJECT_SOURCE_DIR}/", "${libraft_SOURCE_DIR}/", "${SOURCE}/"}) {
    if (path.starts_with(start)) return path.substr(start.size());
  }
  return (list.parent_path() / path).lexically_normal();
}

// Every source file that one of CMake's names.
std::set<fs::path> listed_sources() {
  static const std::regex pattern(R"path([^\s()";]+\.cpp)path");
  std::set<fs::path> sources;
  for (const fs::path& file : files_below("")) {
    if (file.filename() != "CMakeLists.txt" && file.extension() != ".cmake") continue;
    const std::string text = text_of(file);
    for (std::sregex_iterator name(text.begin(), text.end(), pattern), end; name != end; ++name) {
      sources.insert(resolve(file, name->str()));
    }
  }
  return sources;
}

// The folders that a reader opens: each layer, each group of tests, and those above them.
std::set<fs::path> folders_to_explain() {
  std::set<fs::path> folders;
  for (const fs::path& file : files_below("")) {
    const auto depth = std::distance(file.begin(), file.end()) - 1;
    const bool is_layer = is_below(file, "libraft/src") && depth == 3;
    const bool is_part = is_below(file, "libraft") && depth == 2;
    const bool is_test = is_below(file, "tests") && depth <= 3;
    const bool is_other = depth == 1;
    if (is_layer || is_part || is_test || is_other) folders.insert(file.parent_path());
  }
  return folders;
}

// Whether a heading of the document has this anchor: its words in lower case, joined by hyphens.
bool has_anchor(const fs::path& document, const std::string& wanted) {
  return std::ranges::any_of(lines_of(document), [&](const Line& line) {
    if (!line.text.starts_with('#')) return false;
    std::string anchor;
    for (const char c : line.text.substr(line.text.find(' ') + 1)) {
      const auto byte = static_cast<unsigned char>(c);
      if (c == ' ' || c == '-') anchor += '-';
      if (c == '_' || std::isalnum(byte) != 0) anchor += static_cast<char>(std::tolower(byte));
    }
    return anchor == wanted;
  });
}

}  // namespace

// Were the walk to find nothing, every other test here would pass.
TEST_CASE("the walk finds the sources and leaves out what is built", "[tidy][files]") {
  const auto files = files_below("");
  CHECK(std::count(files.begin(), files.end(), "tests/style/tidy/source_tree.cpp") == 1);
  CHECK(std::count(files.begin(), files.end(), "libraft/include/libraft/raft.hpp") == 1);
  for (const fs::path& file : files) {
    CHECK_FALSE(is_below(file, "build"));
    CHECK_FALSE(is_below(file, ".git"));
  }
}

TEST_CASE("every source file is built", "[tidy][files]") {
  const std::set<fs::path> listed = listed_sources();
  for (const fs::path& file : with_extension(files_below(""), {".cpp"})) {
    if (!listed.contains(file)) FAIL_CHECK(file.native() << " is in no file of CMake's");
  }
}

TEST_CASE("every folder says in a README what lives there", "[tidy][files]") {
  for (const fs::path& folder : folders_to_explain()) {
    // A folder within a group of tests may have a section of the group's README instead.
    const bool is_in_group = folder.parent_path().parent_path() == "tests";
    if (is_in_group && has_anchor(folder.parent_path() / "README.md", folder.filename())) continue;
    if (!fs::exists(root() / folder / "README.md")) {
      FAIL_CHECK(folder.native() << " has no README.md");
    }
  }
}

TEST_CASE("relative links in documents lead somewhere", "[tidy][files]") {
  static const std::regex pattern(R"(\]\(([^)#\s]*)#?([^)]*)\))");
  for (const fs::path& file : with_extension(files_below(""), {".md"})) {
    bool is_code = false;  // A lambda looks like a link.
    for (const Line& line : lines_of(file)) {
      if (line.text.starts_with("```")) is_code = !is_code;
      if (is_code || line.text.find("](") == std::string::npos) continue;
      for (std::sregex_iterator link(line.text.begin(), line.text.end(), pattern), end; link != end;
           ++link) {
        const std::string target = (*link)[1].str();
        if (target.find(':') != std::string::npos) continue;  // http:, https:, mailto:
        const fs::path path = target.empty() ? file : file.parent_path() / target;
        const std::string anchor = (*link)[2].str();
        if (!fs::exists(root() / path) || (!anchor.empty() && !has_anchor(path, anchor))) {
          FAIL_CHECK(file.native() << ":" << line.number << ": nothing at " << link->str());
        }
      }
    }
  }
}

}  // namespace tidy
