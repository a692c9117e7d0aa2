raft_layer(replica TOGETHER SOURCES
  advancing.cpp healing.cpp replica.cpp serial_queue.cpp sleeping.cpp status.cpp
  bootstrap/beginning.cpp bootstrap/founding.cpp bootstrap/member_search.cpp
  bootstrap/prior_state.cpp
  host/erasure.cpp host/gatekeeper.cpp host/host.cpp host/node_heartbeats.cpp
  host/options_check.cpp
  lifecycle/first_state.cpp lifecycle/group_phase.cpp lifecycle/machine_runner.cpp
  lifecycle/machine_state.cpp
  machine/backup.cpp machine/machine.cpp machine/sessions.cpp machine/skipped_commands.cpp
  members/preference.cpp members/versions.cpp
  repair/comparisons.cpp repair/digest.cpp repair/healer.cpp repair/verdict.cpp
  requests/callers.cpp requests/forwarding.cpp requests/log_reading.cpp requests/requests.cpp
  requests/waiting.cpp
  snapshots/compaction.cpp snapshots/log_sizes.cpp snapshots/snapshot_receiver.cpp
  snapshots/snapshot_sender.cpp snapshots/snapshots.cpp
  USES raft_core raft_storage)
