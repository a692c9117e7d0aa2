// Checks the addresses that a program gives to a real or a simulated node. Addresses from the disk
// or from peers are not checked, since earlier releases have stored any text.
#pragma once

#include <string_view>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/membership.hpp>
#include <libraft/options.hpp>

namespace raft::wire {

// All errors are invalid_argument, and name the value.

/// Whether the text is "host:port", with one host and a port other than 0.
Result<void> check_dialable(std::string_view text);
/// The same for NodeOptions::advertise, which may be empty.
Result<void> check_advertised(std::string_view text);
Result<void> check_newcomer(const Member& member);
Result<void> check_addresses(const MembershipChange& change);
Result<void> check_distinct(const std::vector<InitialMember>& members);
/// For the first start of a group on a node.
Result<void> check_founding(const Founding& founding);

}  // namespace raft::wire
