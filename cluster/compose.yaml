# A leader, two followers and HAProxy in containers: `docker compose -f cluster/compose.yaml up --build` (or podman-compose).
# Reads on 127.0.0.1:7000, writes on 127.0.0.1:7001, HTTP on 127.0.0.1:7002; `docker compose -f cluster/compose.yaml exec n1 nexadb cluster status n1 n2 n3`.
# The nodes have no authentication: only containers of this network reach them, and this machine through HAProxy.
name: nexadb

x-node: &node
  image: nexadb
  restart: unless-stopped
  stop_grace_period: 60s
  networks: [nodes]
  healthcheck:
    test: ["CMD", "nexadb", "ping", "--quiet"]
    interval: 5s
    timeout: 3s
    start_period: 60s

x-members: &members "n1=n1:6970,n2=n2:6970,n3=n3:6970"

services:
  n1:
    <<: *node
    build:
      context: ..
      dockerfile: cluster/container/Containerfile
    # The first node founds the cluster. After the loss of its volume it rejoins the others.
    command: ["--admin-host", "0.0.0.0", "--node-name", "n1", "--advertise", "n1:6970", "--http-allowed-hosts", "haproxy,n1", "--members", *members]
    volumes: ["n1:/var/lib/nexadb"]
  n2:
    <<: *node
    command: ["--admin-host", "0.0.0.0", "--node-name", "n2", "--advertise", "n2:6970", "--http-allowed-hosts", "haproxy,n2", "--members", *members, "--follow", "n1:6970"]
    volumes: ["n2:/var/lib/nexadb"]
    depends_on: [n1]
  n3:
    <<: *node
    command: ["--admin-host", "0.0.0.0", "--node-name", "n3", "--advertise", "n3:6970", "--http-allowed-hosts", "haproxy,n3", "--members", *members, "--follow", "n1:6970"]
    volumes: ["n3:/var/lib/nexadb"]
    depends_on: [n1]

  haproxy:
    image: docker.io/library/haproxy:2.6-bookworm
    restart: unless-stopped
    networks: [nodes]
    depends_on: [n1, n2, n3]
    ports: ["127.0.0.1:7000:7000", "127.0.0.1:7001:7001", "127.0.0.1:7002:7002"]
    volumes: ["./haproxy/haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro"]
    environment:
      READS: "*:7000"
      WRITES: "*:7001"
      STATS_SOCKET: /tmp/haproxy.sock
      DNS: "on"
      N1: n1:6970
      N2: n2:6970
      N3: n3:6970
      N1_ADMIN: "6971"
      N2_ADMIN: "6971"
      N3_ADMIN: "6971"
      HTTP: "*:7002"
      N1_HTTP: n1:6969
      N2_HTTP: n2:6969
      N3_HTTP: n3:6969

networks:
  nodes: {}

volumes:
  n1: {}
  n2: {}
  n3: {}
