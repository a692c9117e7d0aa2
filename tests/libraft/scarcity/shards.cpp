// FOLDER GROUPS: one node whose groups each have a map on disk. It answers each line of commands
// with a line of results. The commands of a line run concurrently, each in the group of its key.
//
//   KEY,STAMP,SIZE   Stores STAMP, padded to SIZE bytes. The result is "ok", or "failed".
//   KEY              The result is STAMP,SIZE, or "absent".
//   KEY!             Flushes the map. The result is "ok", or "failed".
#include <cstdint>
#include <future>
#include <iostream>
#include <memory>
#include <span>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

#include <libraft/ordered_map.hpp>
#include <libraft/raft.hpp>

namespace {

using raft::Index;
using raft::Result;
using Meta = std::span<const raft::MetaRecord>;

void print(raft::LogLevel, std::string_view, std::string_view line) {
  std::cerr << std::string(line) + "\n";
}

class Shard final : public raft::DurableStateMachine {
 public:
  explicit Shard(const std::string& folder)
      : map_(raft::open_disk_map(folder, {.log = print}).value()) {}

  raft::Bytes apply(const raft::AppliedEntry& entry) override {
    std::istringstream command{std::string(entry.command)};
    std::string key;
    std::string value;
    std::getline(command, key, ',');
    if (std::size_t size = 0; std::getline(command, value, ',') >> size) {
      value.resize(size, '.');
      map_->put(key, value).value();
      return "ok";
    }
    const auto found = map_->find(key);
    if (!found) return "absent";
    return std::string(found->substr(0, found->find('.'))) + "," + std::to_string(found->size());
  }

  std::unique_ptr<raft::SnapshotReader> capture() override { return map_->capture(); }
  Result<void> commit(Index applied, Meta meta) override { return map_->commit(applied, meta); }
  Result<std::vector<raft::MetaRecord>> load_meta() override { return map_->load_meta(); }
  bool has_prior_state() const override { return false; }
  Index durable_index() const override { return map_->durable_index(); }
  void request_durable(Index upto) override { map_->request_durable(upto); }
  Result<void> restore(raft::SnapshotReader& from, Index applied, Meta meta) override {
    return map_->restore(from, applied, meta);
  }

 private:
  std::unique_ptr<raft::DurableMap> map_;
};

std::future<std::string> propose(raft::Group& group, const std::string& command) {
  const auto result = std::make_shared<std::promise<std::string>>();
  std::future<std::string> future = result->get_future();
  group.async_propose(command, raft::ProposeOptions(std::chrono::minutes(1)),
                      [result](boost::system::error_code error, const raft::Applied& applied) {
                        if (error) print({}, {}, error.message());
                        result->set_value(error ? "failed" : applied.reply);
                      });
  return future;
}

std::future<std::string> flush(raft::Group& group) {
  const auto result = std::make_shared<std::promise<std::string>>();
  std::future<std::string> future = result->get_future();
  group.async_take_snapshot([result](boost::system::error_code error, auto&&...) {
    result->set_value(error ? "failed" : "ok");
  });
  return future;
}

}  // namespace

int main(int count, char** arguments) try {
  if (count != 3) return 2;
  const std::string folder = arguments[1];
  raft::ServerOptions options{.id = 1, .data_dir = folder + "/raft"};
  options.node.listen = "127.0.0.1:0";
  options.group.founding = raft::bootstrap_alone();
  Shard first(folder + "/map-0");
  raft::Server server(options, first);
  std::vector<raft::Group*> groups{&server.group()};
  propose(server.group(), "0").wait();  // The first group creates the cluster.
  for (std::uint64_t id = 1; id < std::stoul(arguments[2]); ++id) {
    options.group.group = {id};
    auto shard = std::make_unique<Shard>(folder + "/map-" + std::to_string(id));
    groups.push_back(server.node().start_group(options.group, std::move(shard)).value());
  }
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream commands(line);
    std::vector<std::future<std::string>> results;
    for (std::string command; commands >> command;) {
      raft::Group& group = *groups[std::stoul(command) % groups.size()];
      results.push_back(command.ends_with('!') ? flush(group) : propose(group, command));
    }
    for (auto& result : results) std::cout << result.get() << ' ';
    std::cout << std::endl;
  }
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
