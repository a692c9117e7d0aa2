// The options by which a program gives a node its threads and shares RocksDB's memory with it.
#include <rocksdb/cache.h>
#include <rocksdb/write_buffer_manager.h>

#include <catch2/catch.hpp>
#include <set>
#include <string>
#include <thread>

#include <libraft/server.hpp>
#include "tests/libraft/node/nodes.hpp"

namespace raft::resources_cases {
namespace {

/// Notes the threads that apply its commands.
struct Applier final : MemoryMachine {
  Bytes apply(const AppliedEntry&) override {
    threads.insert(std::this_thread::get_id());
    return {};
  }
  bool may_block() const override { return true; }
  Bytes save() const override { return {}; }
  void load(const Bytes&) override {}

  std::set<std::thread::id> threads;
};

ServerOptions alone_in(const test::TemporaryFolder& folder) {
  ServerOptions options{.id = 1, .data_dir = folder.path() + "/1"};
  options.node.listen = "127.0.0.1:0";
  options.group.founding = bootstrap_alone();
  return options;
}

}  // namespace

TEST_CASE("worker_threads limits the threads that run a machine", "[node][resources]") {
  const test::TemporaryFolder folder;
  ServerOptions options = alone_in(folder);
  options.node.worker_threads = 1;
  Applier machine;
  Server server(options, machine);
  for (int count = 0; count < 100; ++count) server.execute("command");
  CHECK(server.read([&] { return machine.threads.size(); }) == 1);
}

TEST_CASE("the log uses the program's write buffers and block cache", "[node][resources]") {
  const test::TemporaryFolder folder;
  ServerOptions options = alone_in(folder);
  const Bytes command(1000, 'c');
  constexpr std::size_t commands = 100;
  const auto buffers = std::make_shared<rocksdb::WriteBufferManager>(std::size_t{64} << 20);
  options.node.write_buffer_manager = buffers;
  {
    Applier machine;
    Server server(options, machine);
    for (std::size_t count = 0; count < commands; ++count) server.execute(command);
    CHECK(buffers->memory_usage() >= commands * command.size());
  }
  CHECK(buffers->memory_usage() == 0);

  // A restart reads the log from its files.
  options.node.block_cache = rocksdb::NewLRUCache(std::size_t{8} << 20);
  Applier machine;
  Server server(options, machine);
  server.execute(command);
  CHECK(options.node.block_cache->GetUsage() > 0);
}

}  // namespace raft::resources_cases
