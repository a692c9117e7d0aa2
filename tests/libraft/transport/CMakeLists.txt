raft_test(wire_test QUICK SOURCES
  backoff_test.cpp
  connection_machine_test.cpp
  frame_test.cpp
  golden_test.cpp
  handshake_test.cpp
  limits_test.cpp
  versions_test.cpp
  ../protocol/allocations.cpp
  ../protocol/equality.cpp
  ../protocol/random_messages.cpp
  USES raft_wire raft_protocol raft_util)
