# The linters take longest, so they begin first. They use the time in which other tests wait.
# Huge pages spare clang-tidy many page faults.
set(lint nice -n 19 env GLIBC_TUNABLES=glibc.malloc.hugetlb=1 ${CMAKE_CURRENT_SOURCE_DIR}/run)
raft_register(lint OTHER_TREES COMMAND ${lint} PROPERTIES COST 1000 TIMEOUT 3600 RESOURCE_LOCK lint)
raft_register(lint.analyser COMMAND ${lint} --analyser
  PROPERTIES COST 1000 TIMEOUT 7200 RESOURCE_LOCK lint)
raft_register(lint.self_test COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/lint_test.py)
