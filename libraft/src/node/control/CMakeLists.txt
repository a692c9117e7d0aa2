raft_layer(control QUICK TOGETHER
  SOURCES advice.cpp channel.cpp listener.cpp metrics.cpp metrics_page.cpp report.cpp request.cpp
  USES raft_net raft_storage raft_protocol raft_util Threads::Threads)
