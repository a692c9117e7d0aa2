// Catches a shortcut through the layers on the day it is made. The linker catches some of these
// too, but not a header that is only included.
#include <catch2/catch.hpp>

#include "tests/style/tidy/layer_rules.hpp"
#include "tests/style/tidy/source_tree.hpp"

namespace tidy {

TEST_CASE("no file includes what its layer must not know", "[tidy][layers]") {
  for (const fs::path& file : with_extension(files_below(""), {".cpp", ".hpp"})) {
    for (const Line& line : lines_of(file)) {
      const auto header = included(line.text);
      const auto reason = header ? why_not_include(file, *header) : why_not_line(file, line.text);
      if (reason) {
        FAIL_CHECK(file.native() << ":" << line.number << ": " << line.text << ": " << *reason);
      }
    }
  }
}

TEST_CASE("an include is told from other lines", "[tidy][layers]") {
  CHECK(included("#include <thread>") == "thread");
  CHECK(included("  #  include \"core/log.hpp\"  // why") == "core/log.hpp");
  CHECK_FALSE(included("// #include <thread>"));
  CHECK_FALSE(included("#pragma once"));
}

// A rule that lets everything pass would make the first test above worthless.
TEST_CASE("the rules of the layers refuse what they should", "[tidy][layers]") {
  struct Row {
    const char* file;
    const char* header;
    bool allowed;
  };
  const Row row = GENERATE(values<Row>({
      {"libraft/src/core/log.cpp", "vector", true},
      {"libraft/src/core/log.cpp", "protocol/entry.hpp", true},
      {"libraft/src/core/log.cpp", "thread", false},
      {"libraft/src/core/log.cpp", "unordered_map", false},
      {"libraft/src/core/log.cpp", "random", false},
      {"libraft/src/core/log.cpp", "boost/asio.hpp", false},
      {"libraft/src/core/log.cpp", "boost/json.hpp", false},
      {"libraft/src/core/log.cpp", "transport/frame.hpp", false},
      {"libraft/src/core/log.cpp", "util/log.hpp", false},
      {"libraft/src/transport/frame.cpp", "storage/keys.hpp", false},
      {"libraft/src/transport/frame.cpp", "boost/asio/buffer.hpp", false},
      {"libraft/src/storage/log_store.cpp", "rocksdb/db.h", false},
      {"libraft/src/storage/rocks/rocks_engine.cpp", "rocksdb/db.h", true},
      {"libraft/src/map/rocks/map_database.hpp", "rocksdb/db.h", true},
      {"libraft/src/map/rocks/disk_map.cpp", "map/rocks/map_database.hpp", true},
      {"libraft/src/map/memory_map.cpp", "map/rocks/map_database.hpp", false},
      {"libraft/src/storage/rocks/storage_thread.cpp", "mutex", true},
      {"libraft/src/replica/replica.cpp", "transport/frame.hpp", false},
      {"libraft/src/replica/replica.cpp", "mutex", false},
      {"libraft/src/replica/replica.cpp", "replica/members/upkeep.hpp", true},
      {"libraft/src/replica/replica.cpp", "replica/bootstrap/founding.hpp", false},
      {"libraft/src/replica/context.hpp", "replica/versions.hpp", true},
      {"libraft/src/replica/context.hpp", "replica/requests/callers.hpp", false},
      {"libraft/src/replica/lifecycle/first_state.cpp", "replica/context.hpp", false},
      {"libraft/src/replica/repair/repair.hpp", "replica/snapshots/snapshots.hpp", true},
      {"libraft/src/replica/snapshots/snapshots.hpp", "replica/repair/repair.hpp", false},
      {"libraft/src/replica/unknown/file.cpp", "replica/ports.hpp", false},
      {"libraft/src/replica/host/host.cpp", "storage/rocks/wal_tail.hpp", false},
      {"libraft/src/storage/log_store.cpp", "storage/rocks/posix_files.hpp", false},
      {"libraft/src/storage/rocks/rocks_engine.cpp", "map/rocks/map_folder.hpp", false},
      {"libraft/src/map/btree/tree.cpp", "rocksdb/db.h", false},
      {"libraft/src/node/node.cpp", "storage/rocks/rocks_engine.hpp", true},
      {"libraft/src/node/node.cpp", "storage/rocks/rocks_common.hpp", false},
      {"libraft/src/node/node.cpp", "sim/world/world.hpp", false},
      {"libraft/src/node/control/report.cpp", "node/node_impl.hpp", false},
      {"libraft/src/node/control/report.cpp", "boost/asio.hpp", false},
      {"libraft/src/transport/links/links.cpp", "transport/tcp/tls.hpp", false},
      {"libraft/sim/sandbox/folder.cpp", "sim/world/world.hpp", false},
      {"libraft/src/unknown/file.cpp", "vector", false},
      {"kvserver/unknown/file.cpp", "vector", false},
      {"kvserver/config/options.cpp", "kvserver/daemon/joining.hpp", false},
      {"kvserver/daemon/app.cpp", "kvserver/commands/commands.hpp", false},
      {"kvserver/daemon/app.cpp", "libraft/sim/world/world.hpp", false},
      {"libraft/src/replica/replica.cpp", "util/mutex.hpp", false},
      {"libraft/src/replica/replica.cpp", "storage/rocks/storage_thread.hpp", false},
      {"libraft/src/transport/tcp/connection.cpp", "boost/asio.hpp", true},
      {"libraft/src/transport/tcp/connection.cpp", "core/core.hpp", false},
      {"libraft/src/transport/tcp/connection.cpp", "openssl/ssl.h", false},
      {"libraft/src/transport/tcp/tls.cpp", "openssl/ssl.h", true},
      {"libraft/sim/world/world.cpp", "replica/replica.hpp", true},
      {"libraft/sim/world/world.cpp", "transport/tcp/connection.hpp", false},
      {"libraft/src/node/node.cpp", "replica/replica.hpp", true},
      {"libraft/src/node/node.cpp", "boost/beast/http.hpp", false},
      {"libraft/include/libraft/types.hpp", "boost/asio.hpp", false},
      {"libraft/include/libraft/node.hpp", "boost/asio/async_result.hpp", true},
      {"libraft/include/libraft/node.hpp", "boost/beast.hpp", false},
      {"libraft/include/libraft/node.hpp", "core/core.hpp", false},
      {"libraft/include/libraft/error_code.hpp", "boost/system/error_code.hpp", true},
      {"kvserver/api/routes.cpp", "libraft/node.hpp", true},
      {"kvserver/api/routes.cpp", "core/core.hpp", false},
      {"kvserver/api/routes.cpp", "libraft/detail/completion.hpp", false},
      {"kvserver/kvctl/keys.cpp", "libraft/detail/completion.hpp", false},
      {"kvserver/api/routes.cpp", "rocksdb/db.h", false},
      {"kvserver/store/store.cpp", "libraft/ordered_map.hpp", true},
      {"kvserver/api/routes.hpp", "boost/beast/http.hpp", false},
      {"kvserver/api/keys.cpp", "kvserver/cache/cache.hpp", true},
      {"kvserver/api/keys.cpp", "kvserver/config/options.hpp", false},
      {"kvserver/api/keys.cpp", "boost/asio/ip/tcp.hpp", false},
      {"kvserver/cache/reads.cpp", "kvserver/http/problem.hpp", false},
      {"kvserver/cache/reads.cpp", "boost/beast/core/string.hpp", false},
      {"kvserver/http/session.cpp", "kvserver/api/service.hpp", false},
      {"kvserver/store/store.cpp", "kvserver/cache/cache.hpp", false},
      {"kvserver/store/old_rules.cpp", "kvserver/store/features.hpp", true},
      {"kvserver/store/machine.hpp", "kvserver/store/features.hpp", false},
      {"kvserver/cache/writes.cpp", "kvserver/store/features.hpp", false},
      {"kvserver/daemon/app.cpp", "kvserver/store/features.hpp", false},
      {"kvserver/daemon/app.cpp", "kvserver/config/options.hpp", true},
      {"kvserver/kvctl/keys.cpp", "kvserver/clients/cache.hpp", true},
      {"kvserver/kvctl/keys.cpp", "kvserver/api/routes.hpp", false},
  }));
  CAPTURE(row.file, row.header);
  CHECK(why_not_include(row.file, row.header).has_value() != row.allowed);
}

TEST_CASE("deterministic layers use no clock, thread or chance", "[tidy][layers]") {
  CHECK(why_not_line("libraft/src/core/core.cpp", "auto t = std::chrono::steady_clock::now();"));
  CHECK(why_not_line("libraft/src/replica/reads.cpp", "std::mutex mutex_;"));
  CHECK(why_not_line("libraft/src/replica/status.cpp", "return context_.ports.driver.now();"));
  CHECK(why_not_line("libraft/sim/world/world.cpp", "std::unordered_map<int, int> m;"));
  CHECK_FALSE(why_not_line("libraft/src/transport/tcp/connection.cpp", "std::random_device seed;"));
  CHECK_FALSE(why_not_line("libraft/src/core/core.cpp", "Duration since{0};"));
}

}  // namespace tidy
