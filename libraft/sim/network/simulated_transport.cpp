#include "sim/network/simulated_transport.hpp"

#include <utility>

#include "sim/network/connection.hpp"

namespace raft::sim {
namespace {

wire::LinkRules rules_with(const wire::ConnectionMachine::Limits& limits) {
  wire::LinkRules rules;
  rules.limits = limits;
  return rules;
}

}  // namespace

SimulatedTransport::SimulatedTransport(Network& network, Loop& loop, NodeId own,
                                       const std::string& address, TransportHandler& handler,
                                       const wire::ConnectionMachine::Limits& limits, util::Log log)
    : LinkEnvironment(own, rules_with(limits), handler, std::move(log)),
      Links(static_cast<LinkEnvironment&>(*this)),
      network_(network),
      loop_(loop),
      random_(network.new_seed()),
      port_(network.attach(own, address, loop, *this)) {}

// The network goes first: it decides whether peers learn at once that the process is gone.
SimulatedTransport::~SimulatedTransport() {
  network_.detach(*port_);
  close();
}

void SimulatedTransport::after(Duration delay, util::UniqueFunction<void()> function) {
  loop_.after(delay, std::move(function));
}

std::shared_ptr<wire::Dial> SimulatedTransport::dial(const std::string& address, Duration pause,
                                                     Dialled done) {
  return network_.dial(
      port_, address, {pause, rules().connect_timeout},
      [this, done = std::move(done)](Result<Socket> socket) mutable {
        if (!socket) return done(socket.error());
        done(Connection::opened(*this, *std::move(socket), Connection::Side::dialler));
      });
}

void SimulatedTransport::arrived(Socket socket) {
  Links::arrived(Connection::opened(*this, std::move(socket), Connection::Side::listener));
}

}  // namespace raft::sim
