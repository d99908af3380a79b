# Three coordinators, a NATS server and any number of workers on one machine, with keys.
#
#   make images
#   docker compose -f deploy/compose.yml up --detach --scale worker=4
#   docker compose -f deploy/compose.yml cp keys:/authority/admin/. ~/convoy-key
#   go run ./cmd/coordinator job submit examples/lenet.yaml --watch --tls ~/convoy-key
#   go run ./cmd/coordinator job web --link --tls ~/convoy-key
#
# Written for Compose v2 and docker-compose 1.29 alike, hence without a version
# and without a name. Set from the environment:
#
#   CONVOY_PORT_1 to _3   the coordinators' ports on this machine's loopback:
#                         7070 (the default of every client), 7080 and 7090
#   CONVOY_PAGE_1 to _3   their pages' ports there: 7076, 7077 and 7078
#   CONVOY_THREADS        goroutines of each worker; 1, since several workers
#                         share this machine
#   CONVOY_WEBHOOK        and CONVOY_WEBHOOK_SECRET: see docs/guides/monitor.md

# A coordinator that `coordinator cluster remove` has taken out ends with exit code 0,
# and `on-failure` leaves it so. That policy does not start containers after a reboot
# either: run the first command again then.

x-keys: &after-keys
  keys: {condition: service_completed_successfully}

x-coordinator: &coordinator
  image: convoy-coordinator
  restart: on-failure
  stop_grace_period: 30s # it hands over what it leads and finishes what it writes
  depends_on:
    <<: *after-keys
    nats: {condition: service_started}
  environment:
    CONVOY_TLS: /key
    CONVOY_LISTEN: 0.0.0.0:7070
    CONVOY_RAFT_LISTEN: 0.0.0.0:7071
    CONVOY_HTTP: 0.0.0.0:7075
    CONVOY_HTTP_PLAIN: "true" # the port is published only on loopback
    CONVOY_PEERS: c1=c1:7070/c1:7071,c2=c2:7070/c2:7071,c3=c3:7070/c3:7071
    CONVOY_NATS: nats://nats:4222
    CONVOY_WEBHOOK:
    CONVOY_WEBHOOK_SECRET:
  healthcheck:
    test: ["CMD", "/coordinator", "healthcheck"]
    interval: 5s
    timeout: 5s
    retries: 3
    start_period: 20s

services:
  # Makes the keys that are missing, and ends. Only this container sees the authority.
  keys:
    image: convoy-coordinator
    entrypoint: [/coordinator, keys]
    command:
      - init
      - /authority
      - --key=coordinator:c1=/key-c1
      - --key=coordinator:c2=/key-c2
      - --key=coordinator:c3=/key-c3
      - --key=coordinator:nats=/key-nats
      - --key=worker:worker=/key-worker
      - --key=admin:admin
    environment:
      CONVOY_ADDR: c1,c2,c3 # for `run keys revoke`
    volumes:
      - authority:/authority
      - key-c1:/key-c1
      - key-c2:/key-c2
      - key-c3:/key-c3
      - key-nats:/key-nats
      - key-worker:/key-worker

  c1:
    <<: *coordinator
    command: [serve, --id, c1, --store, /data, --advertise, "c1:7070", --raft-advertise, "c1:7071", --http-url, "http://127.0.0.1:${CONVOY_PAGE_1:-7076}"]
    ports: ["127.0.0.1:${CONVOY_PORT_1:-7070}:7070", "127.0.0.1:${CONVOY_PAGE_1:-7076}:7075"]
    volumes: ["c1:/data", "key-c1:/key"]
  c2:
    <<: *coordinator
    command: [serve, --id, c2, --store, /data, --advertise, "c2:7070", --raft-advertise, "c2:7071", --http-url, "http://127.0.0.1:${CONVOY_PAGE_2:-7077}"]
    ports: ["127.0.0.1:${CONVOY_PORT_2:-7080}:7070", "127.0.0.1:${CONVOY_PAGE_2:-7077}:7075"]
    volumes: ["c2:/data", "key-c2:/key"]
  c3:
    <<: *coordinator
    command: [serve, --id, c3, --store, /data, --advertise, "c3:7070", --raft-advertise, "c3:7071", --http-url, "http://127.0.0.1:${CONVOY_PAGE_3:-7078}"]
    ports: ["127.0.0.1:${CONVOY_PORT_3:-7090}:7070", "127.0.0.1:${CONVOY_PAGE_3:-7078}:7075"]
    volumes: ["c3:/data", "key-c3:/key"]

  # It has no health check; its clients connect again and again.
  nats:
    image: convoy-coordinator
    restart: unless-stopped
    depends_on: *after-keys
    command: [nats, --tls, /key, --listen, "0.0.0.0:4222", --addr, "c1:7070,c2:7070,c3:7070"]
    volumes: ["key-nats:/key"]

  worker:
    image: convoy-worker
    restart: unless-stopped
    depends_on: [nats, c1, c2, c3]
    command: [--tls, /key, --cache, /cache, --addr, "c1:7070,c2:7070,c3:7070", --nats, "nats://nats:4222"]
    environment:
      CONVOY_THREADS: ${CONVOY_THREADS:-1}
    volumes: ["key-worker:/key"]

volumes:
  c1:
  c2:
  c3:
  authority:
  key-c1:
  key-c2:
  key-c3:
  key-nats:
  key-worker:
