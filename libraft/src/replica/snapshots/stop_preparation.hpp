// Shortens the next start of a replica that is about to stop, with a snapshot of its state.
#pragma once

#include "replica/snapshots/snapshots.hpp"

namespace raft::replica {

class StopPreparation {
 public:
  StopPreparation(Context& context, Requests& requests, Snapshots& snapshots)
      : context_(context), requests_(requests), snapshots_(snapshots) {}

  /// See Group::async_prepare_stop(). The ticket is 0 if there is nothing to wait for.
  Ticket start(Duration budget, Done done);

 private:
  bool pays_within(Duration budget) const;
  bool reserve_space();
  void take_snapshot(Ticket ticket);

  Context& context_;
  Requests& requests_;
  Snapshots& snapshots_;
};

}  // namespace raft::replica
