raft_layer(replica TOGETHER SOURCES
  backup.cpp beginning.cpp callers.cpp erasure.cpp forwarding.cpp founding.cpp gatekeeper.cpp host.cpp
  log_sizes.cpp machine.cpp member_search.cpp options_check.cpp replica.cpp requests.cpp serial_queue.cpp
  sessions.cpp snapshot_receiver.cpp snapshot_sender.cpp snapshots.cpp versions.cpp
  comparisons.cpp digest.cpp healer.cpp healing.cpp node_heartbeats.cpp preference.cpp sleeping.cpp waiting.cpp
  prior_state.cpp advancing.cpp compaction.cpp log_reading.cpp skipped_commands.cpp status.cpp verdict.cpp
  lifecycle/first_state.cpp lifecycle/group_phase.cpp lifecycle/machine_runner.cpp lifecycle/machine_state.cpp
  USES raft_core raft_storage)
