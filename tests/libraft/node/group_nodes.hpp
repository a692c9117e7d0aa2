// Real nodes that serve several groups each.
#pragma once

#include <atomic>
#include <boost/asio/io_context.hpp>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <libraft/node.hpp>
#include "tests/libraft/node/nodes.hpp"
#include "tests/libraft/node/words.hpp"

namespace test {

/// Holds up the threads that pass it, until it is opened or destroyed.
class Gate {
 public:
  ~Gate() { open(); }

  std::function<void()> pass() const {
    return [state = state_] {
      ++state->arrived;
      state->is_open.wait(false);
    };
  }
  int arrived() const { return state_->arrived; }
  void open() {
    state_->is_open = true;
    state_->is_open.notify_all();
  }

 private:
  struct State {
    std::atomic<int> arrived{0};
    std::atomic<bool> is_open{false};
  };
  std::shared_ptr<State> state_ = std::make_shared<State>();
};

/// Nodes and groups go by their numbers. Every group replicates a list of words.
class GroupNodes {
 public:
  /// A node without groups, on the folder that it had.
  raft::Node& open(std::uint64_t id, const std::string& advertise = {});
  void start(std::uint64_t id, std::uint64_t group, raft::Founding how = {}, bool blocks = false);
  void stop(std::uint64_t id);
  /// The node opens at another address next time.
  void move(std::uint64_t id) { listening_.erase(id); }
  void stop_group(std::uint64_t id, std::uint64_t group);
  /// Stops it first.
  void erase(std::uint64_t id, std::uint64_t group);

  raft::GroupOptions options;  ///< For the groups that start from now on.
  raft::LogSink log;           ///< For the nodes that open from now on.

  raft::Node& node(std::uint64_t id) { return *hosts_.at(id)->node; }
  Words& machine(std::uint64_t id, std::uint64_t group) { return part(id, group).words; }
  std::string directory(std::uint64_t id) const {
    return folder_.path() + "/" + std::to_string(id);
  }
  /// These nodes as initial members.
  raft::Founding list(const std::set<std::uint64_t>& ids) const;

  raft::Group& group(std::uint64_t id, std::uint64_t group) { return *part(id, group).group; }
  std::string address(std::uint64_t id) const { return hosts_.at(id)->node->address(); }
  const std::vector<std::string>& words(std::uint64_t id, std::uint64_t group) {
    return part(id, group).words.words();
  }
  /// Which groups failed on a node in its present life, and why.
  const std::map<std::uint64_t, raft::Errc>& failures(std::uint64_t id) const {
    return hosts_.at(id)->failures;
  }

  /// As on_leader_change told it last.
  raft::NodeId told_leader(std::uint64_t id, std::uint64_t group) const {
    return hosts_.at(id)->leaders.at(group);
  }

  void run_until(const std::function<bool()>& condition);
  /// Gives `start` a handler, and runs until that is called.
  template <class Start>
  boost::system::error_code outcome(Start start) {
    std::optional<boost::system::error_code> told;
    start([&](boost::system::error_code error) { told = error; });
    run_until([&] { return told.has_value(); });
    return *told;
  }
  /// Adds a learner that is promoted once it has caught up. Returns why not; empty: done.
  std::string add(std::uint64_t through, std::uint64_t group, std::uint64_t id);
  /// Asks until somebody leads; CHECKs that all else is no error.
  void propose(std::uint64_t id, std::uint64_t group, const std::string& word);
  /// How many words a linearizable read finds; CHECKs that it succeeds.
  std::size_t read(std::uint64_t id, std::uint64_t group);
  void remove(std::uint64_t through, std::uint64_t group, std::uint64_t id);
  /// Until exactly these vote, and nothing is under way, as a node of the group sees it.
  void run_until_voters(std::uint64_t seen_by, std::uint64_t group,
                        const std::set<std::uint64_t>& ids);

  boost::asio::io_context& context() { return context_; }

 private:
  struct Part {
    explicit Part(bool blocks) : words(blocks) {}

    Words words;
    raft::Group* group = nullptr;
  };
  struct Host {
    std::map<std::uint64_t, std::unique_ptr<Part>> parts;
    std::map<std::uint64_t, raft::Errc> failures;
    std::map<std::uint64_t, raft::NodeId> leaders;
    std::unique_ptr<raft::Node> node;  ///< Last: it uses the machines.
  };

  Part& part(std::uint64_t id, std::uint64_t group) { return *hosts_.at(id)->parts.at(group); }

  TemporaryFolder folder_;
  boost::asio::io_context context_{1};
  std::vector<std::unique_ptr<Host>> gone_;
  std::map<std::uint64_t, std::unique_ptr<Host>> hosts_;
  std::uint64_t writers_ = 0;
  std::map<std::uint64_t, std::string> listening_;  ///< Where a node was is where it comes back.
};

}  // namespace test
