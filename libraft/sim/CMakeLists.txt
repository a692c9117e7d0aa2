# The invariants that need only the core. Its tests link them without the rest of the simulator.
raft_layer(checkers TOGETHER SOURCES
  checkers/checkers.cpp checkers/claims.cpp checkers/clients.cpp checkers/commits.cpp
  checkers/committed_log.cpp checkers/disk_view.cpp checkers/electable.cpp checkers/election.cpp
  checkers/fingerprint.cpp checkers/followed_log.cpp checkers/ghost.cpp checkers/limits.cpp
  checkers/logs.cpp checkers/machines.cpp checkers/memberships.cpp checkers/reads.cpp
  checkers/receipts.cpp checkers/stale_requests.cpp
  USES raft_core raft_protocol raft_util)

# Simulated ports for the same replica, wire and storage schema: no Asio, RocksDB, threads, clocks.
raft_layer(sim TOGETHER SOURCES
  sim.cpp simulate.cpp
  checkers/conduct.cpp checkers/log_time.cpp checkers/successors.cpp
  clients/calls.cpp clients/clients.cpp clients/history.cpp clients/inquiries.cpp
  clients/linearizability_search.cpp clients/linearizability_witness.cpp clients/operator.cpp
  clients/outstanding_changes.cpp clients/register_search.cpp
  disk/disk.cpp disk/disk_faults.cpp disk/simulated_engine.cpp disk/simulated_files.cpp
  disk/simulated_storage.cpp
  explain/example_text.cpp explain/explanation.cpp explain/reducer.cpp explain/trial.cpp
  faults/action.cpp faults/damage.cpp faults/fault.cpp faults/nemesis.cpp faults/priorities.cpp
  faults/releases.cpp faults/schedule.cpp faults/slowness.cpp
  machine/comparison.cpp machine/faulty_machine.cpp machine/flushed_machine.cpp
  machine/observed_machine.cpp machine/register_machine.cpp machine/store_checks.cpp
  machine/stored_machine.cpp machine/transcript.cpp
  network/connection.cpp network/network.cpp network/packet.cpp network/path.cpp network/pipe.cpp
  network/simulated_transport.cpp network/stream.cpp
  report/summary.cpp report/timeline.cpp report/trace_text.cpp
  run/liveness.cpp run/liveness_idle.cpp run/liveness_majority.cpp run/liveness_progress.cpp
  run/liveness_repair.cpp run/liveness_time.cpp
  run/profile.cpp run/script.cpp run/settings.cpp run/shrink.cpp run/simulation.cpp
  test_cluster/controls.cpp test_cluster/fault_injector.cpp test_cluster/progress.cpp
  test_cluster/simulated_port.cpp test_cluster/story.cpp test_cluster/tasks.cpp
  test_cluster/test_cluster.cpp test_cluster/verdict.cpp
  world/events.cpp world/group_life.cpp world/process.cpp world/voice.cpp world/world.cpp
  world/world_directories.cpp world/world_excuses.cpp
  USES raft_checkers raft_sandbox raft_server raft_replica raft_wire raft_storage raft_core
       raft_protocol raft_util)
foreach(layer raft_checkers raft_sim)
  target_include_directories(${layer} BEFORE PUBLIC ${PROJECT_SOURCE_DIR}/libraft)
  libraft_precompile(${layer} ${libraft_first_less_optimised})
  target_compile_options(${layer} PRIVATE ${LIBRAFT_LESS_OPTIMISED})
endforeach()

# Four units, so that several cores share the work.
set_target_properties(raft_sim PROPERTIES UNITY_BUILD_MODE GROUP)
get_target_property(sources raft_sim SOURCES)
set_source_files_properties(${sources} PROPERTIES UNITY_GROUP world)
set(front ${sources})
list(FILTER front INCLUDE REGEX "^(explain/|sim\\.cpp|simulate\\.cpp)")
set_source_files_properties(${front} PROPERTIES UNITY_GROUP front)
set(tests ${sources})
list(FILTER tests INCLUDE REGEX "^test_cluster/")
set_source_files_properties(${tests} PROPERTIES UNITY_GROUP test_cluster)
list(FILTER sources INCLUDE REGEX "^(checkers|disk|network|report)/")
set_source_files_properties(${sources} PROPERTIES UNITY_GROUP parts)
