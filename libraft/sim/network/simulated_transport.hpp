// Transport over the simulated network, for one life of one process.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "core/random.hpp"
#include "sim/network/network.hpp"
#include "sim/world/events.hpp"
#include "transport/connection_machine.hpp"
#include "transport/links/link_environment.hpp"
#include "transport/links/links.hpp"

namespace raft::sim {

/// One suite of tests holds it and the TCP transport to the same promises. The handler is called
/// from events of the loop only, never from within a call.
class SimulatedTransport : private wire::LinkEnvironment, public wire::Links, private Acceptor {
 public:
  /// Listens at the address from now on. Network, loop and handler must outlive it.
  SimulatedTransport(Network& network, Loop& loop, NodeId own, const std::string& address,
                     TransportHandler& handler, const wire::ConnectionMachine::Limits& limits = {},
                     util::Log log = {});
  /// Its process has died, whose loop runs no more events.
  ~SimulatedTransport() override;
  SimulatedTransport(const SimulatedTransport&) = delete;
  SimulatedTransport& operator=(const SimulatedTransport&) = delete;

 private:
  void arrived(Socket socket) override;

  // --- wire::LinkEnvironment; the loop of a process that has ended runs nothing ---
  Duration now() const override { return network_.now(); }
  std::uint64_t random() override { return random_.next(); }
  void after(Duration delay, util::UniqueFunction<void()> function) override;
  std::shared_ptr<wire::Dial> dial(const std::string& address, Duration pause,
                                   Dialled done) override;

  Network& network_;
  Loop& loop_;
  core::Random random_;
  const std::shared_ptr<Port> port_;  ///< Of this life.
};

}  // namespace raft::sim
