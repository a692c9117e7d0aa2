raft_layer(control QUICK TOGETHER SOURCES diagnosis.cpp metrics.cpp metrics_page.cpp USES raft_protocol raft_util)
