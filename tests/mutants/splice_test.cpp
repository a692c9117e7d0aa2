// Catches mutants that are not where they were thought to be: a hunt for a bug that nobody seeded
// finds nothing, or something else.
#include "mutants/splice.hpp"

#include <unistd.h>

#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <stdexcept>

namespace mutants {
namespace {

Edit edit(std::uint32_t number, Kind kind, const std::string& original,
          const std::string& instead) {
  return {number, "mutant " + std::to_string(number), {"a.cpp", kind, original, instead}};
}

std::string spliced(const std::string& source, const std::vector<Edit>& edits) {
  const std::string text = splice(source, edits);
  return text.substr(text.find('\n') + 1);  // Behind the include.
}

/// A folder of mutants with the folder of scripts beside it.
struct Folders {
  Folders() {
    std::filesystem::create_directories(of_mutants);
    std::filesystem::create_directories(of_scripts);
  }
  Folders(const Folders&) = delete;
  Folders& operator=(const Folders&) = delete;
  ~Folders() { std::filesystem::remove_all(root); }

  Mutant mutant_with(const std::string& settings) const {
    std::ofstream(of_mutants / "01_a.mutant")
        << "name: a\nexpects: V1\n"
        << settings << "== a.cpp\n-- expression\na\n-- instead\nb\n";
    return read_mutant(of_mutants / "01_a.mutant");
  }

  const std::filesystem::path root =
      std::filesystem::temp_directory_path() / ("mutants-" + std::to_string(getpid()));
  const std::filesystem::path of_mutants = root / "mutants";
  const std::filesystem::path of_scripts = root / "sim/seeds";
};

}  // namespace

TEST_CASE("a mutant becomes a choice at run time", "[mutants]") {
  CHECK(spliced("x = a + b;", {edit(7, Kind::expression, "a + b", "a")}) ==
        "x = (::mutants::is_on(7) ? (a) : (a + b));");
  CHECK(spliced("go(); stop();", {edit(7, Kind::statement, "go();", "wait();")}) ==
        "if (::mutants::is_on(7)) { wait(); } else { go(); } stop();");
  CHECK(spliced("int a;", {edit(7, Kind::declaration, "int a;", "int b;")}) == "int b;\nint a;");
}

TEST_CASE("mutants of one fragment exclude each other", "[mutants]") {
  CHECK(spliced("x = a;",
                {edit(1, Kind::expression, "a", "b"), edit(2, Kind::expression, "a", "c")}) ==
        "x = (::mutants::is_on(1) ? (b) : ::mutants::is_on(2) ? (c) : (a));");
}

TEST_CASE("a fragment may lie within another", "[mutants]") {
  CHECK(spliced("f(a);",
                {edit(1, Kind::expression, "a", "b"), edit(2, Kind::statement, "f(a);", ";")}) ==
        "if (::mutants::is_on(2)) { ; } else { f((::mutants::is_on(1) ? (b) : (a))); }");
}

TEST_CASE("a line break somewhere else hides no fragment", "[mutants]") {
  CHECK(spliced("x = a +\n    b;", {edit(1, Kind::expression, "a + b", "0")}) ==
        "x = (::mutants::is_on(1) ? (0) : (a +\n    b));");
}

TEST_CASE("a fragment that is not there exactly once stops the build", "[mutants]") {
  using Catch::Contains;
  CHECK_THROWS_WITH(splice("x = a;", {edit(1, Kind::expression, "b", "c")}),
                    Contains("mutant 1") && Contains("not in a.cpp"));
  CHECK_THROWS_WITH(splice("x = a + a;", {edit(1, Kind::expression, "a", "c")}),
                    Contains("more than once in a.cpp"));
  CHECK_THROWS_WITH(splice("x = a + b + c;", {edit(1, Kind::expression, "a + b", "0"),
                                              edit(2, Kind::expression, "b + c", "0")}),
                    Contains("overlaps"));
}

TEST_CASE("a script that no mutant names is reported", "[mutants]") {
  const Folders folders;
  for (const char* name : {"a.txt", "b.txt", "README.md"}) {
    std::ofstream(folders.of_scripts / name) << "calm\n";
  }
  CHECK(scripts_without_mutant(folders.of_mutants, {folders.mutant_with("script: a.txt\n")}) ==
        std::set<std::string>{"b.txt"});
}

TEST_CASE("a new seed leaves the rest of a script as it is", "[mutants]") {
  const Folders folders;
  std::ofstream(folders.of_scripts / "a.txt") << "# The seed 7.\nseed 7\n0.1 crash 2 0 300\n";
  const Mutant mutant = folders.mutant_with("script: a.txt\n");
  save_seed(mutant, 1234);
  std::ostringstream text;
  text << std::ifstream(mutant.script).rdbuf();
  CHECK(text.str() == "# The seed 7.\nseed 1234\n0.1 crash 2 0 300\n");
}

TEST_CASE("a mutant's script must exist, and alone describes the run", "[mutants]") {
  using Catch::Contains;
  const Folders folders;
  CHECK_THROWS_WITH(script_for(folders.mutant_with("script: a.txt\n")), Contains("cannot read"));
  CHECK_THROWS_WITH(folders.mutant_with("script: a.txt\nnodes: 3\n"), Contains("its script sets"));
}

}  // namespace mutants
