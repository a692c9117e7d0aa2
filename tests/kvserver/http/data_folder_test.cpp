// The data directory before anything is in it.
#include "kvserver/daemon/data_folder.hpp"

#include <sys/stat.h>

#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>

#include "kvserver/config/exit_code.hpp"

namespace kv::data_folder_cases {

namespace fs = std::filesystem;

TEST_CASE("a data directory that can be made is not made yet", "[http][data]") {
  const auto temporary = TemporaryFolder::make();
  REQUIRE(temporary);
  const std::string path = (*temporary)->path() + "/a/b/";
  CHECK_FALSE(prepare_data_folder(path));
  CHECK_FALSE(fs::exists((*temporary)->path() + "/a"));
}

TEST_CASE("a directory that was in use for something else gets a warning", "[http][data][S08]") {
  const auto temporary = TemporaryFolder::make();
  REQUIRE(temporary);
  const std::string path = (*temporary)->path();
  CHECK(node_files(path).used_names().empty());
  CHECK(node_files(path + "/absent/below").used_names().empty());
  // What a new volume has.
  fs::create_directory(path + "/lost+found");
  CHECK(node_files(path).used_names().empty());
  CHECK_FALSE(prepare_data_folder(path));
  std::ofstream(path + "/holiday.jpg") << "x";
  CHECK_FALSE(prepare_data_folder(path));
  CHECK_THAT(prepare_data_folder(path).text, Catch::Contains("files that are not a node's"));
  // Beside data it is none of our business.
  std::ofstream(path + "/identity") << "x";
  CHECK(node_files(path).has_data());
  CHECK_FALSE(prepare_data_folder(path));
  CHECK(prepare_data_folder(path).text.empty());
}

// Catches a start that takes a prepared volume for a node, or a node's last file for nothing.
TEST_CASE("a directory has data if a file of the node is in it", "[http][data]") {
  const auto temporary = TemporaryFolder::make();
  REQUIRE(temporary);
  const fs::path data = (*temporary)->path();
  for (const char* name : {"log/lost+found", "snapshots", "kv/.Trash-0", "replaced-1/log/x"}) {
    fs::create_directories(data / name);
  }
  for (const char* name : {"LOCK", "log/reserve", ".keep"}) std::ofstream(data / name) << "x";
  CHECK(node_files(data).used_names().empty());
  const char* const file =
      GENERATE("identity", "log/CURRENT", "snapshots/1.snap", "kv/CURRENT", "kv.required");
  std::ofstream(data / file) << "x";
  CHECK(node_files(data).has_data());
}

// A link stands for a mount point. Catches a new log that leaves its disk.
TEST_CASE("files on a disk of their own are moved aside on that disk", "[http][data]") {
  const auto temporary = TemporaryFolder::make();
  REQUIRE(temporary);
  const fs::path data = (*temporary)->path() + "/data";
  const fs::path disk = (*temporary)->path() + "/disk";
  const std::string linked = GENERATE("log", "snapshots", "kv");
  fs::create_directories(disk / "lost+found");
  std::ofstream(disk / "reserve") << "a copy would keep this room from the next node";
  fs::create_directory(data);
  fs::create_directory_symlink(disk, data / linked);
  for (const std::string label : {"1", "2"}) {
    const std::string kept = "replaced-" + label;
    CHECK(node_files(data).used_names().empty());
    std::ofstream(data / "identity") << kept;
    for (const char* name : {"log", "snapshots", "kv"}) {
      fs::create_directories(data / name / "damaged");
      std::ofstream(data / name / "CURRENT") << kept;
    }
    REQUIRE(node_files(data).check_set_aside());
    REQUIRE(node_files(data).set_aside(label).value() == data / kept);
    CHECK(fs::is_symlink(data / linked));
    CHECK(fs::equivalent(data / kept / linked, disk / kept));
    for (const char* name : {"identity", "log/CURRENT", "snapshots/CURRENT", "kv/damaged"}) {
      CHECK(fs::exists(data / kept / name));
      CHECK_FALSE(fs::exists(data / name));
    }
    CHECK(fs::exists(disk / "lost+found"));
    CHECK_FALSE(fs::exists(disk / kept / "reserve"));
    fs::remove(data / "LOCK");
    fs::remove_all(data / kept);
  }
  CHECK(fs::exists(disk / "replaced-1/CURRENT"));
}

// Catches a name that is free in the data directory, but taken on another disk.
TEST_CASE("a label can be used again while another disk keeps its files", "[http][data]") {
  const auto temporary = TemporaryFolder::make();
  REQUIRE(temporary);
  const fs::path data = (*temporary)->path() + "/data";
  const fs::path disk = (*temporary)->path() + "/disk";
  const std::string linked = GENERATE("log", "snapshots", "kv");
  fs::create_directory(disk);
  fs::create_directory(data);
  fs::create_directory_symlink(disk, data / linked);
  const std::vector<std::string> names{"replaced-1", "replaced-1+", "replaced-1++"};
  for (const std::string& name : names) {
    std::ofstream(disk / "CURRENT") << name;
    const auto kept = node_files(data).set_aside("1");
    REQUIRE(kept);
    CHECK(*kept == data / name);
    CHECK(fs::equivalent(data / name / linked, disk / name));
    fs::remove_all(*kept);
  }
  for (const std::string& name : names) {
    std::string content;
    std::ifstream(disk / name / "CURRENT") >> content;
    CHECK(content == name);
  }
}

TEST_CASE("a link to a disk that is not mounted is not moved aside", "[http][data]") {
  const auto temporary = TemporaryFolder::make();
  REQUIRE(temporary);
  const std::string data = (*temporary)->path();
  fs::create_directory_symlink(data + "/.unmounted/log", data + "/log");
  const auto movable = node_files(data).check_set_aside();
  REQUIRE(movable.code() == raft::Errc::storage_failed);
  CHECK_THAT(movable.error().detail, Catch::Contains(data + "/log leads nowhere"));
}

TEST_CASE("a file in the way is named", "[http][data]") {
  const auto temporary = TemporaryFolder::make();
  REQUIRE(temporary);
  const std::string file = (*temporary)->path() + "/file";
  std::ofstream(file) << "x";
  for (const std::string& path : {file, file + "/data"}) {
    const Failure failure = prepare_data_folder(path);
    CHECK(failure.exit_code == exit_code::cannot_create);
    CHECK(failure.text.find(file) != std::string::npos);
  }
}

TEST_CASE("a directory that everybody may write to is refused", "[http][data][S07]") {
  const auto temporary = TemporaryFolder::make();
  REQUIRE(temporary);
  REQUIRE(::chmod((*temporary)->path().c_str(), 0777) == 0);
  CHECK(prepare_data_folder((*temporary)->path()).exit_code == exit_code::permission);
}

TEST_CASE("a temporary directory leaves nothing behind", "[http][data]") {
  std::string path;
  {
    const auto temporary = TemporaryFolder::make();
    REQUIRE(temporary);
    path = (*temporary)->path();
    std::ofstream(path + "/file") << "x";
    REQUIRE(fs::exists(path));
  }
  CHECK_FALSE(fs::exists(path));
}

}  // namespace kv::data_folder_cases
