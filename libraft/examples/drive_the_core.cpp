// A driver of your own for libraft::core, the algorithm without I/O. Three nodes run in one thread,
// with a queue as their network, structs as their disks, and a virtual clock. The leader crashes,
// and recovers from its disk. Link libraft::core; docs/library/core.md has the rules.
#include <core/core.hpp>
#include <deque>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <protocol/encoding.hpp>
#include <stdexcept>
#include <string>
#include <vector>

using namespace std::chrono_literals;
using raft::Index;
using raft::NodeId;

// What survives a crash. This log is never compacted, so no snapshot is ever needed.
struct Disk {
  // A real driver writes this atomically, and syncs it.
  void write(const raft::PersistWork& work) {
    if (work.hard_state) hard_state = *work.hard_state;
    if (work.entries.empty()) return;
    log.resize(work.entries.front()->index.value - 1);
    log.insert(log.end(), work.entries.begin(), work.entries.end());
  }

  std::vector<raft::EntryPtr> read(const raft::core::LogFetch& fetch) const {
    std::vector<raft::EntryPtr> entries;
    std::size_t bytes = 0;
    for (Index at = fetch.first; at <= fetch.last && at.value <= log.size(); at = at.next()) {
      entries.push_back(log[at.value - 1]);
      bytes += size_of(*entries.back());
      if (bytes >= fetch.bytes_max) break;
    }
    return entries;
  }

  raft::RecoveredLog recover() const {
    raft::RecoveredLog found;
    found.hard_state = hard_state;
    found.base.membership.membership = std::make_shared<const raft::Membership>();
    for (const raft::EntryPtr& entry : log) {
      if (found.term_runs.empty() || found.term_runs.back().term != entry->term) {
        found.term_runs.push_back({.first = entry->index, .term = entry->term});
      }
      if (const auto* members = entry->membership()) {
        found.memberships.push_back({entry->index, *members});
      }
      found.last = entry->index;
      found.last_time = entry->time;
      found.bytes += size_of(*entry);
    }
    return found;
  }

  raft::HardState hard_state;
  std::vector<raft::EntryPtr> log;  // log[0] is the entry with index 1.
};

struct Node {
  raft::InstanceId instance;  // A real driver draws it at random for each new disk.
  std::uint64_t boots = 0;    // Counts the node's starts. A real driver persists this.
  Disk disk;
  std::optional<raft::core::Core> core;  // Absent while the node is down.
  std::string state;                     // The state machine appends each command.
};

struct Packet {
  raft::InstanceId sender;  // A real driver sends it once, when a connection opens.
  raft::Bytes bytes;
};

class Cluster {
 public:
  // Bootstraps the group: each disk starts with the same committed membership entry.
  Cluster() {
    auto members = std::make_shared<raft::Membership>();
    for (std::uint64_t id = 1; id <= 3; ++id) {
      nodes_[NodeId{id}].instance = {id, id};
      members->members.emplace_back(NodeId{id}, raft::InstanceId{id, id}, "in this process");
    }
    const auto first = std::make_shared<const raft::Entry>(
        raft::Entry{.term = raft::Term{1}, .index = Index{1}, .time = {}, .body = members});
    for (auto& [id, node] : nodes_) {
      node.disk.hard_state = {.term = first->term, .vote = {}, .commit = first->index};
      node.disk.log = {first};
      start(id);
    }
  }

  void start(NodeId id) {
    Node& node = nodes_.at(id);
    raft::core::Options options;
    options.id = id;
    options.instance = node.instance;
    options.boot = raft::BootNumber{++node.boots};
    options.seed = id.value;
    // The state machine starts empty, so the core delivers all committed entries again.
    node.core.emplace(options, raft::core::Recovered{node.disk.recover(), Index{}}, now_);
    for (auto& [other, peer] : nodes_) {
      if (other == id || !peer.core) continue;
      peer.core->peer_connected(id, now_);
      node.core->peer_connected(other, now_);
    }
  }

  void crash(NodeId id) {
    nodes_.at(id).core.reset();
    nodes_.at(id).state.clear();
    for (auto& [other, peer] : nodes_) {
      if (peer.core) peer.core->peer_lost(id, now_);
    }
  }

  // On each tick, delivers the queued messages, ticks each core and processes its Ready output.
  void run(raft::Duration duration) {
    for (const raft::Instant end = now_ + duration; now_ < end; now_ += raft::Timing{}.tick) {
      for (; !network_.empty(); network_.pop_front()) deliver(network_.front());
      for (auto& [id, node] : nodes_) {
        if (!node.core) continue;
        node.core->tick(now_);
        while (node.core->has_ready()) carry_out(node, node.core->take_ready(now_));
      }
    }
  }

  // Proposes a command and returns the leader's id. Committed commands appear in Ready::apply.
  NodeId propose(const std::string& bytes) {
    const raft::Command command{.client = {}, .sequence = 0, .bytes = bytes};
    for (auto& [id, node] : nodes_) {
      if (node.core && node.core->propose(command, now_)) return id;
    }
    throw std::runtime_error("there is no leader");
  }

  void print() const {
    for (const auto& [id, node] : nodes_) std::cout << id.value << ": " << node.state << '\n';
  }

 private:
  static constexpr std::uint32_t version = raft::newest_library_version;

  void deliver(const Packet& packet) {
    const auto message = raft::decode<raft::Message>(packet.bytes, version);
    if (!message) throw std::runtime_error("a message is malformed");
    auto& core = nodes_.at(message->to).core;
    if (!core) return;
    // A member whose instance id has changed has lost its log and term, so the leader ignores it.
    const raft::Member* member = core->membership().membership->find(message->from);
    if (core->is_leader() && member != nullptr && member->instance != packet.sender) return;
    core->receive(*message, now_);
  }

  void carry_out(Node& node, const raft::core::Ready& ready) {
    raft::core::Core& core = *node.core;
    if (!ready.accusations.empty()) throw std::runtime_error("a peer contradicts this node");
    // It is safe to send before persisting: the core holds back messages that need the disk write.
    for (const raft::Message& message : ready.send) {
      network_.push_back({.sender = node.instance, .bytes = {}});
      raft::encode(message, network_.back().bytes, version);
    }
    if (ready.persist) {
      node.disk.write(*ready.persist);
      core.persisted(ready.persist->number, now_);
    }
    for (const raft::EntryPtr& entry : ready.apply) {
      if (const raft::Command* command = entry->command()) node.state += command->bytes;
      core.applied(entry->index, now_);
    }
    for (const auto& fetch : ready.fetch) core.fetched(fetch, node.disk.read(fetch), now_);
  }

  std::map<NodeId, Node> nodes_;
  std::deque<Packet> network_;
  raft::Instant now_ = raft::Instant{} + 1h;
};

int main() try {
  Cluster cluster;
  cluster.run(3s);
  const NodeId first_leader = cluster.propose("a");
  cluster.run(1s);
  cluster.crash(first_leader);
  cluster.run(3s);
  cluster.propose("b");
  cluster.run(1s);
  cluster.start(first_leader);
  cluster.run(1s);
  cluster.print();  // Each node has "ab".
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
