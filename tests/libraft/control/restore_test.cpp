// When a node takes the file `restore` in its data directory, and when it leaves that file alone.
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <unistd.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/use_future.hpp>
#include <filesystem>
#include <fstream>

#include "tests/libraft/control/single_node.hpp"

namespace control_tests::restores {

namespace fs = std::filesystem;

/// An empty data directory, and beside it the backup of a counter that stands at 2.
struct Setting {
  Setting() {
    Counter counter;
    Server server(alone_in(scratch / "old"), counter);
    server.execute("count");
    server.execute("count");
    server.backup(backup);
    fs::create_directory(options.data_dir);
  }

  Bytes count_once() const {
    Counter counter;
    return Server(options, counter).execute("count");
  }

  const test::Scratch scratch;
  const std::string backup = scratch / "backup";
  const std::string restore = scratch / "node/restore";
  const std::string in_parent = scratch / "restore";
  ServerOptions options = alone_in(scratch / "node");
};

TEST_CASE_METHOD(Setting, "a bootstrap takes the file, and then removes it", "[control][restore]") {
  fs::copy_file(backup, restore);
  Counter counter;
  Server server(options, counter);
  CHECK(server.execute("count") == "3");
  wait_until([&] { return !fs::exists(restore); });
}

TEST_CASE_METHOD(Setting, "a file beside a member undoes no command", "[control][restore]") {
  CHECK(count_once() == "1");
  fs::copy_file(backup, restore);
  fs::copy_file(backup, restore + ".part");
  fs::copy_file(backup, in_parent);
  options.group.founding.backup = GENERATE(false, true) ? backup : "";
  CHECK(count_once() == "2");
  CHECK(fs::exists(restore));
}

TEST_CASE_METHOD(Setting, "a second first state stops the bootstrap", "[control][restore]") {
  fs::copy_file(backup, restore);
  SECTION("the store") { options.group.founding.from_store = true; }
  SECTION("another backup") { options.group.founding.backup = backup; }
  CHECK_THROWS_WITH(count_once(), Catch::Contains("start the program without Founding::") &&
                                      Catch::Contains("move " + restore + " away"));
  options.group.founding = bootstrap_alone();
  CHECK(count_once() == "3");
}

TEST_CASE_METHOD(Setting, "an unfinished copy stops the bootstrap", "[control][restore]") {
  const std::string part = restore + ".part";
  fs::copy_file(backup, part);
  fs::resize_file(part, fs::file_size(part) * GENERATE(0U, 1U, 2U) / 2);
  CHECK_THROWS_WITH(count_once(), Catch::Contains("has not finished") && Catch::Contains(part));
  std::ofstream(part) << "the program's notes";
  CHECK(count_once() == "1");
}

// Catches a cluster that starts empty, because the operator has given raftctl the wrong directory.
TEST_CASE_METHOD(Setting, "a backup in the parent stops the bootstrap", "[control][restore]") {
  fs::copy_file(backup, in_parent);
  SECTION("of a plain directory") {}
  SECTION("of a path that ends with a slash") { options.data_dir += "/"; }
  SECTION("beside the program's own file") { std::ofstream(restore) << "the program's notes"; }
  SECTION("with another backup") { options.group.founding.backup = backup; }
  SECTION("of a link") {
    fs::remove(options.data_dir);
    fs::create_directories(scratch / "disk/node");
    fs::create_directory_symlink("disk/node", options.data_dir);
  }
  SECTION("of a link's target") {
    fs::create_directory(scratch / "links");
    options.data_dir = scratch / "links/node";
    fs::create_directory_symlink("../node", options.data_dir);
  }
  CHECK_THROWS_WITH(count_once(), Catch::Contains(in_parent + " is a backup outside") &&
                                      Catch::Contains("move it to " + options.data_dir));
  fs::rename(in_parent, restore);
  options.group.founding = bootstrap_alone();
  CHECK(count_once() == "3");
}

TEST_CASE_METHOD(Setting, "an unfinished copy in the parent stops it too", "[control][restore]") {
  fs::copy_file(backup, in_parent + ".part");
  CHECK_THROWS_WITH(count_once(), Catch::Contains(in_parent + ".part is a backup outside"));
}

TEST_CASE_METHOD(Setting, "nothing else in the parent stops a node", "[control][restore]") {
  std::string expected = "1";
  SECTION("another file") { std::ofstream(in_parent) << "the program's notes"; }
  SECTION("an empty file") { std::ofstream(in_parent + ".part").flush(); }
  SECTION("a folder") { fs::create_directory(in_parent); }
  SECTION("a pipe") { REQUIRE(::mkfifo(in_parent.c_str(), 0600) == 0); }
  SECTION("a backup") {
    fs::copy_file(backup, in_parent);
    SECTION("beside another group") { options.group.group = {7}; }
    SECTION("that the program names") { options.group.founding.backup = in_parent, expected = "3"; }
    SECTION("after a second, right restore") { fs::copy_file(backup, restore), expected = "3"; }
  }
  CHECK(count_once() == expected);
}

TEST_CASE_METHOD(Setting, "an unreadable parent stops no node", "[control][restore]") {
  fs::copy_file(backup, in_parent);
  boost::asio::io_context context;
  const auto node =
      Node::open(context, {.id = {1}, .data_dir = options.data_dir, .listen = "127.0.0.1:0"})
          .value();
  fs::permissions(options.data_dir, fs::perms::all);
  for (const auto& entry : fs::recursive_directory_iterator(options.data_dir)) {
    fs::permissions(entry, fs::perms::all);
  }
  fs::permissions(scratch / ".", fs::perms::all);
  // It may only be searched, as the home directory of another user.
  const auto search = fs::perms::owner_exec | fs::perms::group_exec | fs::perms::others_exec;
  fs::permissions(GENERATE(false, true) ? scratch / "." : in_parent, search);
  ::setfsuid(65534);  // Root would read it all the same.
  const Result<Group*> started = node->start_group(options.group, std::make_unique<Counter>());
  ::setfsuid(::geteuid());
  fs::permissions(scratch / ".", fs::perms::owner_all);
  CHECK((started ? "" : started.error().detail) == "");
}

TEST_CASE_METHOD(Setting, "a group that was erased does not take the file", "[control][restore]") {
  Counter counter;
  Server server(options, counter);
  server.execute("count");
  server.node().async_stop_group({}, 1s, boost::asio::use_future).get();
  server.node().erase_group({}).value();
  fs::copy_file(backup, restore);
  const GroupOptions again{.founding = bootstrap_with({{1, server.address()}, {2, "127.0.0.1:2"}})};
  const Result<Group*> started = server.node().start_group(again, std::make_unique<Counter>());
  REQUIRE_FALSE(started);
  CHECK_THAT(started.error().detail, Catch::Contains("was erased"));
  CHECK(fs::exists(restore));
}

TEST_CASE_METHOD(Setting, "a program's own choice goes before the file", "[control][restore]") {
  std::string expected = "1";
  SECTION("another group") {
    fs::copy_file(backup, restore);
    options.group.group = {7};
  }
  SECTION("a backup that the program names") {
    fs::copy_file(backup, restore);
    options.group.founding.backup = restore;
    expected = "3";
  }
  SECTION("a file of its own") { std::ofstream(restore) << "the program's notes"; }
  SECTION("an empty file") { std::ofstream(restore).flush(); }
  SECTION("a folder") { fs::create_directory(restore); }
  SECTION("a link") { fs::create_symlink(backup, restore); }
  SECTION("a pipe") { REQUIRE(::mkfifo(restore.c_str(), 0600) == 0); }
  CHECK(count_once() == expected);
  CHECK(fs::exists(restore));
}

TEST_CASE_METHOD(Setting, "a node that joins leaves the file alone", "[control][restore]") {
  Counter first_counter;
  Server first(alone_in(scratch / "first"), first_counter);
  first.execute("count");
  const std::string file = GENERATE(false, true) ? restore : in_parent;
  fs::copy_file(backup, file);
  Warnings warnings;
  options.id = 2;
  options.node.log = warnings.sink();
  options.group.founding = join_through({first.address()});
  CHECK(count_once() == "2");
  // A node that had taken the file would say so at once, and might stop before it removes it.
  CHECK_THAT(warnings.text(), !Catch::Contains("is not restored"));
  CHECK(fs::exists(file));
}

TEST_CASE_METHOD(Setting, "a damaged backup never gives an empty cluster", "[control][restore]") {
  fs::copy_file(backup, restore);
  fs::resize_file(restore, fs::file_size(restore) - 1);
  CHECK_THROWS_WITH(count_once(), Catch::Contains("damaged or cut short"));
  CHECK(fs::exists(restore));
}

// Root may have run raftctl for a program that another user runs.
TEST_CASE_METHOD(Setting, "an unreadable backup never gives an empty cluster",
                 "[control][restore]") {
  fs::copy_file(backup, restore);
  boost::asio::io_context context;
  const auto node =
      Node::open(context, {.id = {1}, .data_dir = options.data_dir, .listen = "127.0.0.1:0"})
          .value();
  fs::permissions(restore, fs::perms::none);
  for (const std::string& folder : {scratch / ".", options.data_dir}) {
    fs::permissions(folder, fs::perms::group_exec | fs::perms::others_exec, fs::perm_options::add);
  }
  ::setfsuid(65534);  // Root would read the file all the same.
  const Result<Group*> started = node->start_group(options.group, std::make_unique<Counter>());
  ::setfsuid(::geteuid());
  REQUIRE_FALSE(started);
  CHECK_THAT(started.error().detail, Catch::Contains(restore + ": Permission denied"));
}

}  // namespace control_tests::restores
