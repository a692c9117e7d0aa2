raft_layer(replica TOGETHER SOURCES
  advancing.cpp clock.cpp context.cpp error_texts.cpp options_check.cpp receiving.cpp replica.cpp
  serial_queue.cpp status.cpp versions.cpp
  bootstrap/admission.cpp bootstrap/beginning.cpp bootstrap/bootstrap.cpp bootstrap/founding.cpp
  bootstrap/member_search.cpp bootstrap/prior_state.cpp bootstrap/recovery.cpp
  bootstrap/start_context.cpp
  host/copy_mark.cpp host/erasure.cpp host/gatekeeper.cpp host/handshakes.cpp host/host.cpp
  host/hosted_group.cpp host/messages.cpp host/peers.cpp
  lifecycle/first_state.cpp lifecycle/group_phase.cpp lifecycle/machine_runner.cpp
  lifecycle/machine_state.cpp
  machine/backup.cpp machine/machine.cpp machine/sessions.cpp machine/skipped_commands.cpp
  members/change_line.cpp members/preference.cpp members/upkeep.cpp
  repair/comparisons.cpp repair/digest.cpp repair/healer.cpp repair/repair.cpp repair/standing.cpp
  repair/survivor.cpp repair/verdict.cpp
  requests/callers.cpp requests/deadlines.cpp requests/forwarded.cpp requests/forwarding.cpp
  requests/log_reading.cpp
  requests/overload.cpp requests/requests.cpp requests/results.cpp requests/waiting.cpp
  sleep/node_heartbeats.cpp sleep/sleep.cpp
  snapshots/compaction.cpp snapshots/disk_share.cpp snapshots/log_sizes.cpp
  snapshots/snapshot_inventory.cpp snapshots/snapshot_offers.cpp snapshots/snapshot_receiver.cpp
  snapshots/snapshot_schedule.cpp snapshots/snapshot_sender.cpp snapshots/snapshot_writing.cpp
  snapshots/snapshots.cpp snapshots/stop_preparation.cpp
  USES raft_core raft_storage)
