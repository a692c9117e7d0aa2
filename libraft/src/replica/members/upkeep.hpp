// The periodic membership tasks of a replica: it raises the cluster version, announces its address,
// and asks for leadership if it outranks the leader.
#pragma once

#include <cstdint>

#include "replica/members/preference.hpp"
#include "replica/requests/requests.hpp"
#include "replica/versions.hpp"

namespace raft::replica {

class Upkeep {
 public:
  Upkeep(Context& context, Sleep& sleep, Requests& requests, Versions& versions)
      : context_(context), sleep_(sleep), requests_(requests), versions_(versions) {}

  // The replica calls these three periodically.
  void tell_address();
  void maintain_version();
  void follow_preference();

  /// Whether this node is fit to become the leader. False while it stops or prepares to, or while
  /// it follows a leader but cannot reach a majority of the voters.
  bool may_lead() const;
  void send_versions(NodeId peer);
  void set_priority(std::uint32_t priority);
  bool is_idle() const {
    return (is_address_told_ || context_.self.address.empty()) && !preference_.outranks_leader();
  }

 private:
  const Member* committed_self() const;
  bool is_address_listed() const;

  Context& context_;
  core::Core& core_ = context_.core;
  Sleep& sleep_;
  Requests& requests_;
  Versions& versions_;
  Preference preference_{context_.options, core_, versions_};
  bool is_address_told_ = false;
  /// The earliest time at which this node may ask again to update its address in the membership.
  /// Until then, the previous request may still be pending.
  Instant no_address_before_{};
};

}  // namespace raft::replica
