raft_layer(server TOGETHER SOURCES server.cpp session_pool.cpp waits.cpp USES raft_util)
