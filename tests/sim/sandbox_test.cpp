// A power cut in a real folder takes what a real one may take, and nothing else.
#include <fcntl.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <set>
#include <thread>

#include "sandbox/date.hpp"
#include "sandbox/folder.hpp"

namespace raft::sandbox {
namespace {

namespace fs = std::filesystem;
using Outcomes = std::set<std::string>;

void append(const std::string& path, const std::string& text) {
  std::ofstream(path, std::ios::app) << text;
}

void sync_file(const std::string& path) {
  const int descriptor = ::open(path.c_str(), O_RDONLY);
  ::fdatasync(descriptor);
  ::close(descriptor);
}

std::string text_of(const Image& image) {
  std::string text;
  for (const auto& [name, item] : image.items) text.append(name + "=").append(item.content + ";");
  return text;
}

Outcomes outcomes_of(Folder& folder) {
  Outcomes outcomes;
  for (int cut = 0; cut < 200; ++cut) outcomes.insert(text_of(folder.after_power_cut()));
  return outcomes;
}

}  // namespace

TEST_CASE("an append is cut anywhere after its last sync, by whichever thread", "[sandbox]") {
  const bool loses = GENERATE(true, false);
  Folder folder({}, loses, 1);
  const std::string file = folder.path() + "/f";
  append(file, "ab");
  std::thread(sync_file, file).join();
  append(file, "cd");
  CHECK(outcomes_of(folder) ==
        (loses ? Outcomes{"f=ab;", "f=abc;", "f=abcd;"} : Outcomes{"f=abcd;"}));
}

TEST_CASE("each overwritten page survives or vanishes on its own", "[sandbox]") {
  Folder folder({{{"f", {Kind::file, Bytes(8192, 'a')}}}}, true, 1);
  std::ofstream(folder.path() + "/f", std::ios::in) << Bytes(8192, 'b');
  CHECK(outcomes_of(folder).size() == 4);
}

TEST_CASE("a file that is truncated and written anew may be left empty", "[sandbox]") {
  Folder folder({{{"f", {Kind::file, "old"}}}}, true, 1);
  std::ofstream(folder.path() + "/f") << "new";
  CHECK(outcomes_of(folder) == Outcomes{"f=old;", "f=;", "f=n;", "f=ne;", "f=new;"});
}

TEST_CASE("a rename is durable with the next sync, and its data only with its own", "[sandbox]") {
  Folder folder({{{"f", {Kind::file, "old"}}}}, true, 1);
  append(folder.path() + "/next", "n");
  fs::rename(folder.path() + "/next", folder.path() + "/f");
  CHECK(outcomes_of(folder) == Outcomes{"f=old;", "f=;", "f=n;"});
  sync_file(folder.path());
  CHECK(outcomes_of(folder) == Outcomes{"f=;", "f=n;"});
}

TEST_CASE("a power cut within a call falls before each of its steps", "[sandbox]") {
  const bool is_relative = GENERATE(false, true);
  Outcomes outcomes;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    Folder folder({{{"a", {Kind::file, ""}}}}, false, seed);
    const auto image = folder.after_power_cut_in([&] {
      if (is_relative) {
        const int base = ::open(folder.path().c_str(), O_RDONLY);
        ::renameat(base, "a", base, "b");
        ::close(base);
      } else {
        fs::rename(folder.path() + "/a", folder.path() + "/b");
      }
      sync_file(folder.path());
    });
    outcomes.insert(image ? text_of(*image) : "the end");
  }
  CHECK(outcomes == Outcomes{"a=;", "b=;", "the end"});
}

TEST_CASE("folders and links survive, and the folder is removed in the end", "[sandbox]") {
  const Image image{
      {{"d", {Kind::folder, ""}}, {"d/f", {Kind::file, "x"}}, {"l", {Kind::link, "d/f"}}}};
  std::string path;
  {
    Folder folder(image, true, 1);
    path = folder.path();
    CHECK(fs::file_size(path + "/l") == 1);
    CHECK(outcomes_of(folder) == Outcomes{text_of(image)});
  }
  CHECK_FALSE(fs::exists(path));
}

TEST_CASE("a date holds for its thread and its lifetime only", "[sandbox]") {
  const std::time_t real = std::time(nullptr);
  {
    const Date date(std::chrono::seconds(1000));
    std::time_t elsewhere = 0;
    std::thread([&] { elsewhere = std::time(nullptr); }).join();
    CHECK(std::time(nullptr) == 1000);
    CHECK(date.was_read());
    CHECK(elsewhere > real - 3600);
  }
  CHECK(std::time(nullptr) > real - 3600);
}

}  // namespace raft::sandbox
