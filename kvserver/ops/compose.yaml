# docker compose -f kvserver/ops/compose.yaml up     three nodes on ports 6000 to 6002
# Only these containers and their host reach the nodes, so they run with --insecure. Each advertises
# the port that it publishes, so that redirects and the dashboard's links work from the host.
#
# A node whose volume is lost exits with code 78. To replace it, here node 3, run in this folder:
#   docker compose exec node1 kvctl members remove 3
#   docker compose start node3
x-node: &node
  image: kvserver
  environment:
    KVSERVER_MEMBERS: 1=node1:7000,2=node2:7000,3=node3:7000
    KVSERVER_JOIN: node1:6000,node2:6000,node3:6000
    # Keep this 30 s below stop_grace_period.
    KVSERVER_STOP_BUDGET: 2m
  # Docker's restart policy cannot exclude exit codes, and a node that has exited on damaged or
  # newer data (74, 76) must stay down.
  restart: "no"
  stop_grace_period: 150s

services:
  node1:
    <<: *node
    build: {context: ../.., dockerfile: kvserver/ops/Dockerfile}
    command: --node=1 --advertise-http=127.0.0.1:6000 --insecure
    ports: ["127.0.0.1:6000:6000"]
    volumes: ["node1:/data"]
  node2:
    <<: *node
    command: --node=2 --advertise-http=127.0.0.1:6001 --insecure
    ports: ["127.0.0.1:6001:6000"]
    volumes: ["node2:/data"]
  node3:
    <<: *node
    command: --node=3 --advertise-http=127.0.0.1:6002 --insecure
    ports: ["127.0.0.1:6002:6000"]
    volumes: ["node3:/data"]

volumes: {node1: , node2: , node3: }
