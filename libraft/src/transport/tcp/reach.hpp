// From where a node takes connections. Without TLS, any host that reaches a node can take over its
// cluster.
#pragma once

#include <boost/asio/ip/address.hpp>
#include <cstdint>
#include <string>

#include <libraft/error.hpp>
#include <libraft/options.hpp>

namespace raft::net {

enum class Reach : std::uint8_t { loopback, network };

inline Reach reach_of(const NodeOptions& options) {
  return options.tls || options.trusts_network ? Reach::network : Reach::loopback;
}

/// Whether the node may take connections at its address `own`. The error begins with `failure`.
Result<void> check_reach(Reach reach, const boost::asio::ip::address& own,
                         const std::string& failure);

/// The same for the advertised address of a shared port. May block, to resolve a name.
Result<void> check_shared_port(Reach reach, const std::string& advertised);

}  // namespace raft::net
