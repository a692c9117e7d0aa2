raft_layer(legacy TOGETHER SOURCES conversion.cpp folder_switch.cpp old_log.cpp USES raft_rocks)
