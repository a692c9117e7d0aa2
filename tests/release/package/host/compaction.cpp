// Occupies RocksDB's shared compaction thread, as a long compaction of the program's own database
// does. Meanwhile the log and a map must take writes and compact their files.
#include <rocksdb/env.h>
#include <sys/resource.h>

#include <atomic>
#include <filesystem>
#include <future>
#include <iostream>
#include <libraft/ordered_map.hpp>

#include "../../../support/wait_until.hpp"
#include "host.hpp"

namespace {

namespace fs = std::filesystem;

std::uintmax_t mebibytes_in(const fs::path& folder) {
  std::uintmax_t sum = 0;
  for (const auto& file : fs::directory_iterator(folder)) {
    std::error_code is_gone;
    const std::uintmax_t bytes = file.file_size(is_gone);
    if (!is_gone && file.path().extension() != ".trash") sum += bytes;
  }
  return sum >> 20;
}

void write_until_log_shrinks(raft::Server& server, const std::atomic<bool>& stalls) {
  for (std::uintmax_t written = 0; mebibytes_in("data/log") + 100 > written; ++written) {
    if (stalls) throw std::runtime_error("the log stalls");
    if (written == 1024) throw std::runtime_error("the log does not shrink");
    server.execute(std::string(std::size_t{1} << 20, 'x'));
  }
  std::cout << "the log shrinks\n";
}

// A map stops its writes when 60 files wait for a compaction.
void flush_map_often(raft::DurableMap& map) {
  for (raft::Index index{1}; index.value <= 70; index = index.next()) {
    map.put("key", "value").value();
    map.commit(index, {}).value();
    map.request_durable(index);
    test_support::wait_until([&] { return map.durable_index() == index; });
  }
  std::cout << "the map takes writes\n";
}

template <class Task>
void run_on_shared_thread(Task& task) {
  rocksdb::Env::Default()->Schedule([](void* given) { (*static_cast<Task*>(given))(); }, &task);
}

}  // namespace

int main() try {
  const auto counter = make_counter();
  raft::ServerOptions options = single_node("data");
  options.group.retention = {.snapshot_log_entries = 40, .trailing_entries = 40};
  std::atomic<bool> stalls = false;
  options.node.log = [&](raft::LogLevel, std::string_view, std::string_view line) {
    if (line.find("level-0 files") != std::string_view::npos) stalls = true;
  };
  raft::Server server(options, *counter);
  // After a failure this promise is destroyed first, so that a stalled server can stop.
  std::promise<void> release;
  // The tasks are static, because RocksDB's thread may use them until the process exits.
  static auto occupy = [released = release.get_future()] { released.wait(); };
  static std::packaged_task<int()> priority([] { return ::getpriority(PRIO_PROCESS, 0); });
  rocksdb::Env::Default()->SetBackgroundThreads(1);
  run_on_shared_thread(occupy);
  write_until_log_shrinks(server, stalls);
  flush_map_often(*raft::open_disk_map("map").value());
  release.set_value();

  std::future<int> of_shared_thread = priority.get_future();
  run_on_shared_thread(priority);
  if (of_shared_thread.get() == ::getpriority(PRIO_PROCESS, 0) &&
      rocksdb::Env::Default()->GetBackgroundThreads() == 1) {
    std::cout << "the shared pool is unchanged\n";
  }
} catch (const std::exception& error) {
  std::cout << error.what() << '\n';
  return 1;
}
