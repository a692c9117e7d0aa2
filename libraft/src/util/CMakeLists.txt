raft_layer(util TOGETHER SOURCES assert.cpp bytes.cpp crc32c.cpp error.cpp histogram.cpp log.cpp
           log_throttle.cpp printable.cpp progress_log.cpp snapshot.cpp storage_error.cpp types.cpp)
