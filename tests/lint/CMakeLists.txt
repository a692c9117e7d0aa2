# The linters take longest, so they begin first. They use the time in which other tests wait.
raft_register(lint OTHER_TREES COMMAND nice -n 19 ${CMAKE_CURRENT_SOURCE_DIR}/run
  PROPERTIES COST 1000 TIMEOUT 3600)
raft_register(lint.self_test COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/lint_test.py)
