raft_test(protocol_test QUICK SOURCES
  allocations.cpp
  describe_test.cpp
  encoding_test.cpp
  entry_test.cpp
  equality.cpp
  hostile_bytes_test.cpp
  membership_test.cpp
  messages_test.cpp versions_test.cpp
  random_messages.cpp
  USES raft_protocol raft_util)
