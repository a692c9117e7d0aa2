// A node whose log is on a disk of its own. A link stands for a mount point.
#include <boost/asio/io_context.hpp>
#include <filesystem>

#include <libraft/node.hpp>
#include <libraft/offline.hpp>
#include "tests/libraft/durable/scratch.hpp"

namespace raft::own_disk_cases {

namespace fs = std::filesystem;

TEST_CASE("a node begins on an empty disk for its log, and misses what is taken from it",
          "[durable]") {
  const test::Scratch scratch;
  fs::create_directories(scratch / "disk/lost+found");
  fs::create_directory(scratch / "node");
  fs::create_directory_symlink(scratch / "disk", scratch / "node/log");
  boost::asio::io_context context;
  NodeOptions options;
  options.id = {1};
  options.data_dir = scratch / "node";
  options.listen = "127.0.0.1:0";
  options.log = [](LogLevel, std::string_view, std::string_view) {};
  REQUIRE(Node::open(context, options));
  CHECK(fs::exists(scratch / "disk/CURRENT"));
  CHECK(inspect(options.data_dir, MachineKind::is_durable)->findings.empty());

  std::string expected = "identity";
  SECTION("the identity") { fs::remove(scratch / "node/identity"); }
  SECTION("the last byte of the log") {
    expected = "the log has lost its end";
    for (const auto& file : fs::directory_iterator(scratch / "disk")) {
      if (file.path().extension() == ".log") fs::resize_file(file, file.file_size() - 1);
    }
  }
  CHECK(Node::open(context, options).code() == Errc::data_missing);
  CHECK_THAT(inspect(options.data_dir, MachineKind::is_durable)->findings.at(0),
             Catch::Contains(expected));
}

}  // namespace raft::own_disk_cases
