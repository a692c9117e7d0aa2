# The linters take longest, so they begin first. They use the time in which other tests wait.
# Huge pages spare clang-tidy many page faults.
set(idle nice -n 19 env GLIBC_TUNABLES=glibc.malloc.hugetlb=1)
raft_register(lint OTHER_TREES COMMAND ${idle} ${CMAKE_CURRENT_SOURCE_DIR}/changed
  PROPERTIES COST 1000 TIMEOUT 3600 RESOURCE_LOCK lint)
raft_register(lint.analyser COMMAND ${idle} ${CMAKE_CURRENT_SOURCE_DIR}/run --analyser
  PROPERTIES COST 1000 TIMEOUT 7200 RESOURCE_LOCK lint)
raft_register(lint.self_test COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/lint_test.py)
