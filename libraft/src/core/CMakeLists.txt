raft_layer(core TOGETHER SOURCES
  apply_queue.cpp copies.cpp core.cpp core_change_checks.cpp core_clock.cpp core_copies.cpp
  core_election.cpp core_erasure.cpp
  core_health.cpp core_membership.cpp core_reads.cpp core_replication.cpp core_slow_links.cpp
  core_snapshot.cpp core_thrift.cpp core_transfer.cpp core_trust.cpp describe.cpp describe_reasons.cpp
  group_commit.cpp invariants.cpp log.cpp log_clock.cpp membership_change.cpp pace.cpp progress.cpp
  quorum.cpp read_queue.cpp succession.cpp
  USES raft_protocol)
