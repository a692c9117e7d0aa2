raft_layer(node QUICK TOGETHER SOURCES
  clock.cpp control_socket.cpp copied_files.cpp data_directory.cpp error_code.cpp folder_watch.cpp group.cpp group_impl.cpp
  group_ports.cpp group_run.cpp index_skip.cpp log_writer.cpp mounts.cpp node.cpp node_files.cpp node_groups.cpp node_impl.cpp offline.cpp quick_hash.cpp restore_file.cpp server.cpp stall_watch.cpp strand.cpp workers.cpp
  USES raft_control raft_server raft_replica raft_wire raft_rocks raft_legacy raft_net libraft::boost)
