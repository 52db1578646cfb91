# A secure cluster of three servers on one machine. Load the image first; see docs/guides/containers.md.
#   VERSION=0.10.0 docker compose -f packaging/compose.secure.yaml up
name: consul-secure

x-server: &server
  image: &image actor-consul:${VERSION:?set VERSION to the tag that docker load printed}
  command: agent -server -bootstrap-expect 3 -join-token-file /consul/secrets/server.token -retry-join server1 -retry-join server2 -retry-join server3
  environment:
    CONSUL_HTTP_TOKEN_FILE: /consul/secrets/management.token # for docker compose exec
  depends_on:
    secrets: { condition: service_completed_successfully }
  restart: unless-stopped

services:
  secrets: # keeps the secrets if they exist
    image: *image
    command: credentials init /consul/secrets
    volumes: ["secrets:/consul/secrets"]
  server1:
    <<: *server
    hostname: server1
    volumes: ["server1:/consul/data", "secrets:/consul/secrets:ro"]
    ports: ["127.0.0.1:8501:8501"]
  server2:
    <<: *server
    hostname: server2
    volumes: ["server2:/consul/data", "secrets:/consul/secrets:ro"]
  server3:
    <<: *server
    hostname: server3
    volumes: ["server3:/consul/data", "secrets:/consul/secrets:ro"]

volumes:
  secrets:
  server1:
  server2:
  server3:
