// The network of all simulated nodes.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/types.hpp>
#include "sim/network/context.hpp"
#include "sim/network/dial.hpp"
#include "sim/network/path.hpp"
#include "sim/network/stream.hpp"

namespace raft::sim {

/// Moves the frames of connections between processes, with the faults of real networks. The weather
/// affects packets by chance; the topology is set by calls and stays until it is healed.
///
/// Deterministic: all randomness comes from the seed, one draw per packet. Every arrival, loss and
/// break is traced, and every fault is counted when it takes effect.
class Network {
 public:
  /// All three must outlive the network, which must outlive the processes on it. Its events must
  /// not run after its end.
  Network(Events& events, Trace& trace, Effects& effects, std::uint64_t seed);
  ~Network();
  Network(const Network&) = delete;
  Network& operator=(const Network&) = delete;

  // Faults.

  void set_weather(const NetworkWeather& weather) { context_.weather = weather; }
  const NetworkWeather& weather() const { return context_.weather; }

  /// Holds packets of one direction. When the block ends, some connections get them late and others
  /// lose them. Processes are not notified, but give up a connection that is silent for too long.
  /// Dialling gets no answer, whichever direction is blocked.
  void block(NodeId from, NodeId to, bool is_bridged = false) {
    path(from, to).is_bridged = is_bridged;
    set_blocked(from, to, true);
  }
  void unblock(NodeId from, NodeId to) { set_blocked(from, to, false); }
  /// Breaks all connections of the two and refuses new ones until healed.
  void cut(NodeId a, NodeId b);
  /// Breaks all connections of the two, perhaps in the middle of a frame. They may reconnect at
  /// once.
  void reset(NodeId a, NodeId b);
  /// Makes all present connections of the two silent: nothing arrives any more, not even that an
  /// end was closed. New ones work.
  void silence(NodeId a, NodeId b);
  /// Dials to the node get no answer until heal_all(), as behind a firewall. It can still dial.
  void close_port(NodeId node) { closed_ports_.insert(node); }
  /// Limits the bytes per second from one node to another, over all connections; 0: no limit.
  void limit(NodeId from, NodeId to, std::uint64_t bytes_per_second);
  /// Each packet takes so much longer, until the next call. A shorter delay also holds for the
  /// packets under way.
  void delay(NodeId from, NodeId to, Duration by);
  /// From now on, the packets that a block holds always arrive, unless their connection breaks.
  void retransmit() { context_.retransmits = true; }
  /// The peers of a node without power hear nothing, not even that its process has ended.
  void cut_power(NodeId node) { context_.powerless.insert(node); }
  void restore_power(NodeId node) { context_.powerless.erase(node); }
  /// Ends all blocks, cuts and limits of the two, or of all nodes. The weather stays.
  void heal(NodeId a, NodeId b);
  void heal_all();

  /// Whether no block, cut, limit or delay is set between the two, in either direction.
  bool is_clear(NodeId a, NodeId b) const;
  bool is_port_open(NodeId node) const { return !closed_ports_.contains(node); }
  /// Connections of which at least one end does not know that they are gone, of every purpose.
  std::size_t connections_between(NodeId a, NodeId b) const;

  // For the transports.

  /// A process starts to listen. No other one may listen at that address.
  std::shared_ptr<Port> attach(NodeId node, const std::string& address, Loop& loop,
                               Acceptor& acceptor);
  /// The process has died. Its connections break, and the other ends learn of it at once, late, or
  /// by silence.
  void detach(Port& port);
  /// Opens a connection to the process that listens there. Errors: timed_out, with the reason.
  std::shared_ptr<Dial> dial(const std::shared_ptr<Port>& from, const std::string& address,
                             DialTimes times, Dial::Done done);

  Duration now() const { return context_.now(); }
  /// A seed for a process's own random numbers.
  std::uint64_t new_seed() { return context_.random.next(); }

 private:
  using NodePair = std::pair<NodeId, NodeId>;

  /// The node that listens at an address, or did last.
  struct Place {
    NodeId node;
    std::shared_ptr<Port> port;  ///< Null: no node listens now.
  };

  static NodePair unordered(NodeId a, NodeId b) { return {std::min(a, b), std::max(a, b)}; }
  Path& path(NodeId from, NodeId to) { return paths_[{from, to}]; }
  void set_blocked(NodeId from, NodeId to, bool is_blocked);
  template <class Function>
  void for_each_between(NodeId a, NodeId b, Function function);

  void knock(const std::shared_ptr<Port>& from, const std::string& address,
             const std::shared_ptr<Dial>& dial);
  bool is_unreachable(NodeId from, NodeId to);
  void connect(const std::shared_ptr<Port>& from, const std::shared_ptr<Port>& to,
               const std::shared_ptr<Dial>& dial);
  void refuse(Port& from, const std::string& address, const std::shared_ptr<Dial>& dial);

  NetworkContext context_;
  std::map<std::string, Place> places_;  ///< By address.
  std::map<NodePair, Path> paths_;       ///< From the first to the second.
  std::set<NodePair> cuts_;              ///< Unordered.
  std::set<NodeId> closed_ports_;
  std::vector<std::shared_ptr<Stream>> streams_{};  ///< Including some that have ended.
  std::uint64_t last_stream_ = 0;
};

}  // namespace raft::sim
