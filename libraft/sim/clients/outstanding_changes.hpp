// Requested changes of the membership, and the memberships that they may still lead to.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/membership.hpp>

namespace raft::sim {

class OutstandingChanges {
 public:
  void asked(std::uint64_t call, MembershipChange change, Duration now);
  /// A change with an unknown outcome stays possible.
  void answered(std::uint64_t call, const Result<void>& result);

  /// All memberships that may follow from the present ones, which are included: a pending change
  /// may reach a leader at any time, and a leader promotes learners by itself. Changes requested
  /// long ago do not count.
  std::vector<Membership> futures_of(const std::vector<Membership>& present, Duration now);

 private:
  struct Asked {
    MembershipChange change;
    Duration at;
  };

  std::map<std::uint64_t, Asked> asked_;
};

}  // namespace raft::sim
