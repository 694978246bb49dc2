# Three stores with Redis gateways, and PD with the cluster page. See docs/operations/containers.md.
# This cluster is for development: it has no TLS, and its default credentials are public. Its ports are published only on loopback.
x-node: &node
  build: ../..
  restart: unless-stopped
  stop_grace_period: 30s
  entrypoint: [sh, -c, 'umask 077 && exec nokv "$$@"', nokv]
  command: [serve]
  environment: &environment
    NOKV_CONFIG: /etc/nokv/raft_config.json
    NOKV_SCOPE: docker
    # The nodes agree on their peer ids at the first start, so a node that has lost its volume does not vote again.
    NOKV_INIT: 'true'
    NOKV_SECRET: ${NOKV_SECRET:-nokv-dev}
    NOKV_REDIS_PASSWORD: ${NOKV_REDIS_PASSWORD:-nokv-dev}
    NOKV_SERVE_REDIS_ADDR: 0.0.0.0:6380
    NOKV_METRICS_ADDR: 0.0.0.0:20180
    NOKV_HTTP_ADDR: 0.0.0.0:20180
    # This allows HTTP without TLS on the container's address. The nodes still require the secret.
    NOKV_LET_EVERYBODY_IN: 'true'
  healthcheck:
    # The image has no curl. Unlike /readyz, /health waits for the first election.
    test: [CMD, node, -e, "fetch('http://127.0.0.1:20180/health').then(({ ok }) => process.exit(ok ? 0 : 1))"]
    interval: 5s
    timeout: 5s
    start_period: 60s

x-topology: &topology ${NOKV_COMPOSE_TOPOLOGY:-./raft_config.json}:/etc/nokv/raft_config.json:ro

services:
  node1:
    <<: *node
    hostname: nokv-node1
    environment:
      <<: *environment
      NOKV_STORE_ID: '1'
      NOKV_SERVE_REDIS_ANNOUNCE_ADDR: 127.0.0.1:6380
    ports: ['127.0.0.1:20170:20160', '127.0.0.1:20180:20180', '127.0.0.1:6380:6380']
    volumes: [*topology, 'store1:/var/lib/nokv']
  node2:
    <<: *node
    hostname: nokv-node2
    environment:
      <<: *environment
      NOKV_STORE_ID: '2'
      NOKV_SERVE_REDIS_ANNOUNCE_ADDR: 127.0.0.1:6381
    ports: ['127.0.0.1:20171:20160', '127.0.0.1:20181:20180', '127.0.0.1:6381:6380']
    volumes: [*topology, 'store2:/var/lib/nokv']
  node3:
    <<: *node
    hostname: nokv-node3
    environment:
      <<: *environment
      NOKV_STORE_ID: '3'
      NOKV_SERVE_REDIS_ANNOUNCE_ADDR: 127.0.0.1:6382
    ports: ['127.0.0.1:20172:20160', '127.0.0.1:20182:20180', '127.0.0.1:6382:6380']
    volumes: [*topology, 'store3:/var/lib/nokv']
  pd:
    <<: *node
    hostname: nokv-pd
    command: [pd]
    ports: ['127.0.0.1:20270:20160', '127.0.0.1:20280:20180']
    volumes: [*topology, 'pd:/var/lib/nokv']

volumes:
  store1:
  store2:
  store3:
  pd:
