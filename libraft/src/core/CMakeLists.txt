raft_layer(core TOGETHER SOURCES
  apply_queue.cpp core.cpp core_election.cpp core_membership.cpp core_policies.cpp core_reads.cpp
  core_replication.cpp core_snapshot.cpp core_transfer.cpp describe.cpp describe_reasons.cpp
  election_timer.cpp group_commit.cpp invariants.cpp leader.cpp log.cpp membership_change.cpp
  progress.cpp queries.cpp quorum.cpp read_queue.cpp write_queue.cpp
  policy/availability.cpp policy/campaign.cpp policy/change_checks.cpp policy/contact.cpp
  policy/copies.cpp policy/health.cpp policy/log_clock.cpp policy/own_membership.cpp policy/pace.cpp
  policy/promotion.cpp policy/snapshot_attempts.cpp policy/spares.cpp policy/succession.cpp
  policy/trust.cpp
  USES raft_protocol)
