// The clients of one group. Each sends one request at a time, to any node, and records the answer.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "sim/clients/calls.hpp"
#include "sim/clients/history.hpp"
#include "sim/clients/inquiries.hpp"
#include "sim/world/world.hpp"

namespace raft::sim {

class Clients {
 public:
  Clients(World& world, Calls& calls, GroupId group);

  /// Starts the clients. They stop after so many operations.
  void start(std::uint64_t operations);
  bool are_done() const { return asked_ >= operations_ && busy_ == 0; }
  /// Sends no more requests; open ones stay open.
  void stop() {
    has_stopped_ = true;
    inquiries_.stop();
  }
  Inquiries& inquiries() { return inquiries_; }
  /// Proposes many commands in one turn; no client depends on them.
  void flood(NodeId id, std::uint64_t proposals);

  const History& history() const { return history_; }
  struct Counts {
    std::uint64_t done = 0;
    std::uint64_t refused = 0;
    std::uint64_t unknown = 0;
    std::uint64_t reads = 0;
  };
  const Counts& counts() const { return counts_; }

  /// Writes until one write succeeds. False: none did within that time.
  bool writes_something(Duration at_most);
  /// One write without retries. `done`, if any, is set once it has succeeded.
  void write_on(NodeId id, const std::shared_ptr<bool>& done);
  /// A read on every node.
  void read_everywhere();

 private:
  struct Client {
    std::uint64_t number = 0;  ///< In the history; a new one after each unknown outcome.
    Bytes session;             ///< Empty: its requests have no session.
    std::uint64_t sequence = 0;
    Duration pause_max{0};           ///< Between two operations.
    std::optional<Bytes> follow_up;  ///< Its next command, if the last reply has led to one.
  };
  struct Write {
    std::size_t client = 0;
    Command command;
    std::optional<History::Number> number;
    std::uint64_t request = 0;  ///< Unique, for the checkers.
    int attempts = 0;
    bool is_in_doubt = false;  ///< An earlier attempt may have been applied.
  };

  void go_on_later(std::size_t client);
  void go_on(std::size_t client);
  void begin_write(std::size_t client);
  void attempt(const Write& write);
  void attempt_later(const Write& write);
  void may_cancel(NodeId node, std::uint64_t ticket);
  void written(const Write& write, const Result<Applied>& result);
  bool tries_again(const Write& write, BytesView reply);
  std::optional<History::Number> noted_write(std::uint64_t client, const Command& command);
  void begin_read(std::size_t client);
  void read(NodeId node, std::optional<std::size_t> client);
  void ended(std::size_t client);
  void end_session(Client& client);
  Draw draw();
  Command fresh_command();
  std::uint32_t version_of(const Command& command, NodeId node) const;
  NodeId anyone();
  Instant deadline(NodeId node);
  bool chance(std::uint64_t percent) { return random_.between(0, 100) < percent; }

  World& world_;
  Calls& calls_;
  const GroupId group_;
  Checkers& checkers_;
  core::Random random_;
  Inquiries inquiries_;
  History history_;
  Counts counts_;
  std::vector<Client> clients_;
  std::uint64_t operations_ = 0;
  std::uint64_t asked_ = 0;
  std::uint64_t busy_ = 0;
  std::uint64_t last_client_ = 0;
  std::uint64_t last_command_;  ///< Commands differ between groups, too.
  std::uint64_t last_request_ = 0;
  bool has_stopped_ = false;
};

std::deque<Clients> clients_of_all_groups(World& world, Calls& calls);

}  // namespace raft::sim
