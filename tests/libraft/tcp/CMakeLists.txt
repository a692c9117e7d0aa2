raft_test(net_test QUICK
  SOURCES
    settings_test.cpp
    hostile_peers_test.cpp
    tcp_transport_test.cpp
    tls_test.cpp
    transport_conformance_test.cpp
    ${PROJECT_SOURCE_DIR}/tests/support/certificates.cpp
    ${PROJECT_SOURCE_DIR}/tests/support/tcp_relay.cpp
  USES raft_net raft_sim raft_wire raft_protocol raft_util)
