raft_layer(net QUICK TOGETHER
  SOURCES
    connection.cpp
    dial.cpp
    environment.cpp
    listener.cpp
    names.cpp
    peer_names.cpp
    pem.cpp
    reach.cpp
    secrets.cpp
    settings.cpp
    socket_options.cpp
    tcp_transport.cpp
    tls.cpp
  USES raft_wire raft_protocol raft_util OpenSSL::SSL Threads::Threads)
