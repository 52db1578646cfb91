# Three servers on one machine, for trying out a cluster. They have no TLS and no ACLs, so only
# this machine's loopback interface reaches them. Load the image first; see docs/guides/containers.md.
#   VERSION=0.10.0 docker compose -f packaging/compose.yaml up
name: consul

x-server: &server
  image: actor-consul:${VERSION:?set VERSION to the tag that docker load printed}
  command: agent -server -bootstrap-expect 3 -ui -client 0.0.0.0 -retry-join server1 -retry-join server2 -retry-join server3
  environment:
    CONSUL_BIND_INTERFACE: eth0
  restart: unless-stopped
  healthcheck:
    test: [CMD, consul, operator, raft, list-peers]
    interval: 5s

services:
  server1:
    <<: *server
    hostname: server1
    volumes: ["server1:/consul/data"]
    ports: ["127.0.0.1:8500:8500", "127.0.0.1:8600:8600/tcp", "127.0.0.1:8600:8600/udp"]
  server2:
    <<: *server
    hostname: server2
    volumes: ["server2:/consul/data"]
  server3:
    <<: *server
    hostname: server3
    volumes: ["server3:/consul/data"]

volumes:
  server1:
  server2:
  server3:
