raft_layer(server TOGETHER SOURCES server.cpp session_pool.cpp USES raft_util)
