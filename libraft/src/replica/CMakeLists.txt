raft_layer(replica TOGETHER SOURCES
  applying.cpp backup.cpp beginning.cpp callers.cpp erasure.cpp forwarding.cpp founding.cpp gatekeeper.cpp host.cpp
  log_sizes.cpp machine.cpp member_search.cpp options_check.cpp replica.cpp requests.cpp serial_queue.cpp
  sessions.cpp snapshot_receiver.cpp snapshot_sender.cpp snapshots.cpp versions.cpp
  comparisons.cpp digest.cpp healer.cpp healing.cpp node_heartbeats.cpp preference.cpp sleeping.cpp waiting.cpp
  prior_state.cpp advancing.cpp compaction.cpp
  USES raft_core raft_storage)
