# The linters use all cores themselves.
raft_register(lint COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run PROPERTIES RUN_SERIAL ON TIMEOUT 3600)
raft_register(lint.self_test COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/lint_test.py)
