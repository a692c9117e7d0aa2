raft_layer(typed TOGETHER
  SOURCES codec.cpp engine.cpp records.cpp schema.cpp store.cpp table.cpp text.cpp
  USES raft_storage raft_util libraft::boost)
