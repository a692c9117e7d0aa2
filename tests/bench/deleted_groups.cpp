// deleted-groups-bench FOLDER COUNT...: what deleted ids cost a node. For each count, one node
// creates that many groups with a command each and deletes them. It then lists its groups, and
// restarts.
#include <algorithm>
#include <boost/asio/use_future.hpp>
#include <chrono>
#include <filesystem>
#include <iostream>
#include <libraft/raft.hpp>
#include <optional>

namespace {

using boost::asio::use_future;
using namespace std::chrono_literals;

struct Nothing final : raft::MemoryMachine {
  raft::Bytes apply(const raft::AppliedEntry&) override { return {}; }
  raft::Bytes save() const override { return {}; }
  void load(const raft::Bytes&) override {}
};

template <class Work>
double milliseconds_of(Work work) {
  const auto begun = std::chrono::steady_clock::now();
  work();
  return std::chrono::duration<double, std::milli>(std::chrono::steady_clock::now() - begun)
      .count();
}

double listing_time(const raft::Node& node) {
  std::vector<double> times(5);
  for (double& time : times) time = milliseconds_of([&] { node.stored_groups().value(); });
  std::ranges::sort(times);
  return times[times.size() / 2];
}

void measure(const std::string& folder, std::uint64_t count) {
  raft::ServerOptions options{.id = 1, .data_dir = folder + "/" + std::to_string(count)};
  options.node.listen = "127.0.0.1:0";
  options.group.founding = raft::bootstrap_alone();
  Nothing machine;
  std::optional<raft::Server> server(std::in_place, options, machine);
  server->execute("first");
  double deleting = 0;
  for (raft::GroupId id{1}; id.value <= count; ++id.value) {
    raft::Node& node = server->node();
    const raft::GroupOptions group{.group = id, .founding = raft::bootstrap_alone()};
    raft::Group* const started = node.start_group(group, std::make_unique<Nothing>()).value();
    started->async_read_barrier(raft::ReadLevel::linearizable, 1min, use_future).get();
    started->async_propose("command", use_future).get();
    node.async_stop_group(id, 0s, use_future).get();
    deleting += milliseconds_of([&] { node.delete_group(id).value(); });
  }
  std::cout << count << " deleted ids, in ms: a deletion " << deleting / static_cast<double>(count)
            << ", stored_groups() " << listing_time(server->node());
  for (const char* const start : {"first", "second"}) {
    server.reset();
    machine = Nothing();
    std::cout << ", the " << start << " restart "
              << milliseconds_of([&] { server.emplace(options, machine); });
  }
  std::cout << ", stored_groups() then " << listing_time(server->node()) << '\n';
}

}  // namespace

int main(int argc, char** argv) try {
  if (argc < 3 || !std::filesystem::create_directory(argv[1])) {
    std::cerr << "usage: deleted-groups-bench NEW_FOLDER COUNT...\n";
    return 2;
  }
  for (int at = 2; at < argc; ++at) measure(argv[1], std::stoull(argv[at]));
  std::filesystem::remove_all(argv[1]);
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
