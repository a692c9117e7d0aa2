raft_test(util_test QUICK SOURCES
  bytes_test.cpp
  crc32c_test.cpp
  error_test.cpp
  histogram_test.cpp
  log_test.cpp
  log_throttle_test.cpp
  shared_mutex_test.cpp
  text_test.cpp
  USES raft_util Threads::Threads)
