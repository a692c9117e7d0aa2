raft_layer(protocol TOGETHER SOURCES describe.cpp encoding.cpp entry.cpp membership.cpp names.cpp
           phrases.cpp
           USES raft_util)
