raft_layer(wire TOGETHER
  SOURCES
    addresses.cpp
    connection_machine.cpp
    frame.cpp
    links/backoff.cpp
    links/bulk_links.cpp
    links/connection.cpp
    links/control_dialling.cpp
    links/control_gossip.cpp
    links/control_handshakes.cpp
    links/control_links.cpp
    links/ending.cpp
    links/introductions.cpp
    links/links.cpp
    links/reception.cpp
  USES raft_protocol raft_util)
