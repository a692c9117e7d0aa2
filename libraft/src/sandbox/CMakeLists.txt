raft_layer(sandbox SOURCES date.cpp folder.cpp system_calls.cpp wait.cpp USES raft_util)
