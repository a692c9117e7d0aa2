// A power cut in a real folder takes what a real one may take, and nothing else.
#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <set>
#include <stdexcept>
#include <thread>

#include "sim/sandbox/date.hpp"
#include "sim/sandbox/folder.hpp"
#include "sim/sandbox/probe.hpp"
#include "sim/sandbox/space.hpp"
#include "sim/sandbox/wait.hpp"
#include "tests/support/skip.hpp"

namespace raft::sandbox {
namespace {

namespace fs = std::filesystem;
using Outcomes = std::set<std::string>;

void append(const std::string& path, const std::string& text) {
  std::ofstream(path, std::ios::app) << text;
}

int opened(const std::string& path) {
  const int descriptor = ::open(path.c_str(), O_RDONLY);
  if (descriptor < 0) throw std::runtime_error("cannot open " + path);
  return descriptor;
}

void sync_file(const std::string& path) {
  const int descriptor = opened(path);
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

TEST_CASE("an append may have holes between its first and its last sector", "[sandbox]") {
  Folder folder({{{"f", {Kind::file, "s"}}}}, true, 1);
  append(folder.path() + "/f", Bytes(4 * 512 - 1, 'a'));
  Outcomes sectors;
  for (int cut = 0; cut < 1000; ++cut) {
    const Bytes left = folder.after_power_cut().items.at("f").content;
    REQUIRE(left.front() == 's');
    if (left.size() > 1536) sectors.insert({left[511], left[512], left[1535], left[1536]});
  }
  CHECK(sectors == Outcomes{"aaaa", {'a', 0, 'a', 'a'}, {'a', 'a', 0, 'a'}, {'a', 0, 0, 'a'}});
}

TEST_CASE("a torn append keeps its length, and has zeros from a sector on", "[sandbox]") {
  const bool tears = GENERATE(false, true);
  const Bytes synced(510, 's');
  Folder folder({{{"f", {Kind::file, synced}}}}, true, 1, tears);
  append(folder.path() + "/f", "abc");
  Outcomes ends;
  for (const std::string& outcome : outcomes_of(folder)) ends.insert(outcome.substr(512));
  Outcomes expected{";", "a;", "ab;", "abc;"};
  if (tears) expected.insert({Bytes("\0\0\0;", 4), Bytes("ab\0;", 4)});
  CHECK(ends == expected);
}

TEST_CASE("a file may be synced before it has a name, and with all others", "[sandbox]") {
  Folder folder({}, true, 1);
  const int file = ::open(folder.path().c_str(), O_TMPFILE | O_WRONLY, 0600);
  if (file < 0) return test_support::report_skip("temporary files cannot be without a name");
  REQUIRE(::write(file, "ab", 2) == 2);
  append(folder.path() + "/other", "x");
  Outcomes expected{"f=ab;other=x;"};
  SECTION("fsync") {
    REQUIRE(::fsync(file) == 0);
    expected.insert("f=ab;other=;");
  }
  SECTION("syncfs") { REQUIRE(::syncfs(file) == 0); }
  SECTION("sync") { ::sync(); }
  const std::string self = "/proc/self/fd/" + std::to_string(file);
  const std::string name = folder.path() + "/f";
  REQUIRE(::linkat(AT_FDCWD, self.c_str(), AT_FDCWD, name.c_str(), AT_SYMLINK_FOLLOW) == 0);
  ::close(file);
  sync_file(folder.path());
  CHECK(outcomes_of(folder) == expected);
}

TEST_CASE("what a kill leaves unsynced is lost by a later power cut", "[sandbox]") {
  Folder killed({{{"f", {Kind::file, "a"}}}}, true, 1);
  append(killed.path() + "/f", "b");
  fs::rename(killed.path() + "/f", killed.path() + "/g");
  Folder folder(killed.after_kill(), true, 1);
  CHECK(fs::file_size(folder.path() + "/g") == 2);
  CHECK(outcomes_of(folder).size() == 3);  // One of them has the old name.
  sync_file(folder.path());
  CHECK(outcomes_of(folder) == Outcomes{"g=a;", "g=ab;"});
  sync_file(folder.path() + "/g");
  CHECK(outcomes_of(folder) == Outcomes{"g=ab;"});
}

TEST_CASE("a power cut says what it has taken from which file", "[sandbox]") {
  const auto file = [](const char* content) { return Item{Kind::file, content}; };
  CHECK(losses_between({{"a", file("123")}, {"b", file("12")}, {"c", file("")}, {"e", file("1")}},
                       {{"a", file("1")}, {"b", file("13")}, {"d", file("")}, {"e", file("1")}}) ==
        std::vector<std::string>{
            "a has only 1 of its 3 bytes", "b has zeros or older bytes, first at offset 1",
            "c is gone: its folder was not synced", "d is back: its folder was not synced"});
}

TEST_CASE("files cannot grow on a full disk, but can be overwritten", "[sandbox]") {
  Folder folder({{{"f", {Kind::file, "old"}}}}, false, 1);
  Folder other({}, false, 1);
  const int file = ::open((folder.path() + "/f").c_str(), O_WRONLY);
  {
    const Shortage shortage(folder.path(), 2);
    CHECK(::write(file, "1234", 4) == 4);
    Bytes text = "567";
    const iovec piece{text.data(), text.size()};
    CHECK(::writev(file, &piece, 1) == 1);
    CHECK((::pwrite(file, "8", 1, 5) == -1 && errno == ENOSPC));
    CHECK(::pwrite(file, "0", 1, 0) == 1);
    CHECK_FALSE(std::ofstream(folder.path() + "/g") << "x" << std::flush);
    CHECK(std::ofstream(other.path() + "/g") << "x" << std::flush);
  }
  CHECK(::write(file, "6", 1) == 1);
  ::close(file);
  CHECK(outcomes_of(folder) == Outcomes{"f=023456;g=;"});
}

TEST_CASE("a question that needs the asker's mutex gets no answer", "[sandbox]") {
  std::mutex mutex;
  Probe probe([&] {
    const std::lock_guard lock(mutex);
    return std::uint64_t{7};
  });
  {
    const std::lock_guard lock(mutex);
    CHECK_FALSE(probe.ask());
  }
  CHECK(wait_until([&] { return probe.ask() == std::uint64_t{7}; }, std::chrono::seconds(60)));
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
        const int base = opened(folder.path());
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
