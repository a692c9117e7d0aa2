// A to-do list on raft::Server, with three processes whose leader is killed in the middle of the
// work. Catches a job that is lost, done twice or in another order on some node.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <catch2/catch.hpp>
#include <fstream>
#include <map>
#include <set>
#include <utility>

#include "tests/kvserver/system/binaries.hpp"
#include "tests/kvserver/system/cluster.hpp"
#include "tests/kvserver/system/ports.hpp"

namespace system_test::three_nodes_cases {

namespace {

namespace fs = std::filesystem;

/// One of the three processes, with its terminal.
class Typist {
 public:
  Typist(const fs::path& folder, int id, const std::vector<std::string>& addresses)
      : folder_(folder),
        id_(id),
        addresses_(addresses),
        input_(folder / ("input-" + std::to_string(id))) {
    REQUIRE(::mkfifo(input_.c_str(), 0600) == 0);
  }

  void start() {
    Command command;
    command.words = {three_nodes_program(), std::to_string(id_)};
    command.words.insert(command.words.end(), addresses_.begin(), addresses_.end());
    command.folder = folder_;
    command.input = input_;
    command.log = folder_ / ("output-" + std::to_string(id_) + "-" + std::to_string(++lives_));
    output_ = command.log;
    process_ = std::make_unique<Process>(command);
    // For reading too, or it would wait for a process that could not start. The other nodes must
    // not inherit it: it would never come to its end.
    terminal_ = ::open(input_.c_str(), O_RDWR | O_CLOEXEC);
    REQUIRE(terminal_ >= 0);
    typed_ = 0;
  }
  void kill() {
    process_.reset();
    ::close(terminal_);
  }
  Ended finish() {
    ::close(terminal_);
    const auto ended = process_->wait(2 * patience());
    return ended.value_or(Ended{});
  }

  void type(const std::string& line) {
    const std::string typed = line + '\n';
    REQUIRE(::write(terminal_, typed.data(), typed.size()) == static_cast<ssize_t>(typed.size()));
    ++typed_;
  }
  /// What it printed, but for what the library has to say.
  std::vector<std::string> lines() const {
    std::vector<std::string> lines;
    std::ifstream output(output_);
    for (std::string line; std::getline(output, line);) {
      if (!line.starts_with("libraft: ")) lines.push_back(line);
    }
    return lines;
  }
  bool has_answered() const { return lines().size() >= typed_; }

 private:
  const fs::path folder_;
  const int id_;
  const std::vector<std::string> addresses_;
  const fs::path input_;
  fs::path output_;
  int lives_ = 0;
  std::size_t typed_ = 0;
  int terminal_ = -1;
  std::unique_ptr<Process> process_;
};

}  // namespace

TEST_CASE("three nodes do each job once while one after the other is killed", "[three-nodes]") {
  constexpr int jobs_per_node_and_round = 25;
  TemporaryFolder folder;
  std::map<int, std::unique_ptr<Typist>> typists;
  const std::vector<std::string> addresses = {free_address(), free_address(), free_address()};
  for (const int id : {1, 2, 3}) {
    typists[id] = std::make_unique<Typist>(folder.path(), id, addresses);
  }
  for (auto& [id, typist] : typists) typist->start();

  std::set<std::string> answered;
  std::set<std::string> unanswered;
  // Each node is killed once, and so is each leader.
  for (const int victim : {1, 2, 3}) {
    std::map<int, int> typed;
    std::map<int, std::string> under_way;
    bool is_killed = false;
    wait_for(
        "all jobs of a round are done",
        [&] {
          for (auto& [id, typist] : typists) {
            if ((id == victim && is_killed) || !typist->has_answered()) continue;
            if (!under_way[id].empty()) answered.insert(std::exchange(under_way[id], {}));
            if (typed[id] == jobs_per_node_and_round) continue;
            under_way[id] = "job-" + std::to_string(victim) + "-" + std::to_string(id) + "-" +
                            std::to_string(++typed[id]);
            typist->type(under_way[id]);
          }
          if (!is_killed && typed[victim] > jobs_per_node_and_round / 2) {
            is_killed = true;
            typists[victim]->kill();
            if (!under_way[victim].empty()) unanswered.insert(under_way[victim]);
            under_way[victim].clear();
          }
          return is_killed && std::all_of(typed.begin(), typed.end(), [&](const auto& item) {
                   return item.first == victim ||
                          (item.second == jobs_per_node_and_round && under_way[item.first].empty());
                 });
        },
        4 * patience());
    typists[victim]->start();
  }

  std::set<std::vector<std::string>> lists;
  for (auto& item : typists) {
    const auto& typist = item.second;
    const std::size_t before = typist->lines().size();
    typist->type("list");
    wait_for(
        "it has listed all jobs",
        [&] { return typist->lines().size() >= before + answered.size(); }, 2 * patience());
    const auto lines = typist->lines();
    lists.emplace(lines.begin() + static_cast<std::ptrdiff_t>(before), lines.end());
  }
  for (auto& [id, typist] : typists) CHECK(typist->finish() == Ended{0, 0});
  REQUIRE(lists.size() == 1);
  const std::vector<std::string>& jobs = *lists.begin();
  for (const std::string& job : answered) CHECK(std::count(jobs.begin(), jobs.end(), job) == 1);
  for (const std::string& job : unanswered) CHECK(std::count(jobs.begin(), jobs.end(), job) <= 1);
  CHECK(jobs.size() <= answered.size() + unanswered.size());
}

}  // namespace system_test::three_nodes_cases
