# Three coordinators, a NATS server and any number of workers on one machine, with keys.
#
#   docker compose -p convoy -f deploy/compose.yml up --detach
#   docker compose -p convoy -f deploy/compose.yml run --rm coordinator job submit photos --out model.safetensors
#
# docs/reference/packages.md lists the variables. Written for Compose v2 and docker-compose 1.29
# alike, hence without a version. An `up` without --build keeps an earlier release's images, so
# each service must start with those too.
#
# Without -p, Compose names the project and its volumes after the file's folder, `deploy`. Clusters
# exist in that project and in `convoy`, so a name in this file would hide the volumes of some. Fixed
# names for the volumes would be shared by all projects, so that `-p test down --volumes` would delete them.

# Only one service builds each image, because parallel builds of one name can conflict.
x-build: &build
  context: ..
  dockerfile: deploy/Dockerfile
  args:
    GO_IMAGE: ${CONVOY_GO_IMAGE:-golang:1.27}

x-image: &image
  image: convoy-coordinator
  pull_policy: never

x-keys: &after-keys
  keys: {condition: service_completed_successfully}

# For downloads, S3 and webhooks. The cluster's own connections never use a proxy.
x-internet: &internet
  HTTPS_PROXY:
  https_proxy:
  HTTP_PROXY:
  http_proxy:
  NO_PROXY:
  no_proxy:
  SSL_CERT_FILE: /certificates.pem # if it is empty, the programs trust Mozilla's list

x-certificates: &certificates {type: bind, source: "${SSL_CERT_FILE:-/dev/null}", target: /certificates.pem, read_only: true}

x-coordinator: &coordinator
  <<: *image
  restart: unless-stopped # on-failure would not start it after a reboot
  stop_grace_period: 30s # it hands over what it leads and finishes what it writes
  depends_on:
    <<: *after-keys
    nats: {condition: service_started}
  environment:
    <<: *internet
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
  # Makes the keys that are missing, and ends. No server mounts the authority.
  keys:
    <<: *image
    build: {<<: *build, target: coordinator}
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

  # Docker prunes a volume that no container uses, and `keys` has ended. This container keeps the
  # authority in use. It has no network, and its user cannot read the volume. The image has no
  # `sleep`, so the command waits for input that never comes.
  holder:
    <<: *image
    restart: unless-stopped
    depends_on: *after-keys
    user: "65534:65534"
    cap_drop: [ALL]
    network_mode: none
    stdin_open: true
    stop_signal: SIGKILL
    command: [cluster, restore, /dev/stdin, --check, --no-progress]
    volumes: ["authority:/authority:ro"]

  c1:
    <<: *coordinator
    command: [serve, --id, c1, --store, /data, --advertise, "c1:7070", --raft-advertise, "c1:7071", --http-url, "http://127.0.0.1:${CONVOY_PAGE_1:-7076}"]
    ports: ["${CONVOY_PUBLISH:-127.0.0.1}:${CONVOY_PORT_1:-7070}:7070", "127.0.0.1:${CONVOY_PAGE_1:-7076}:7075"]
    volumes: ["c1:/data", "key-c1:/key", *certificates]
  c2:
    <<: *coordinator
    command: [serve, --id, c2, --store, /data, --advertise, "c2:7070", --raft-advertise, "c2:7071", --http-url, "http://127.0.0.1:${CONVOY_PAGE_2:-7077}"]
    ports: ["${CONVOY_PUBLISH:-127.0.0.1}:${CONVOY_PORT_2:-7080}:7070", "127.0.0.1:${CONVOY_PAGE_2:-7077}:7075"]
    volumes: ["c2:/data", "key-c2:/key", *certificates]
  c3:
    <<: *coordinator
    command: [serve, --id, c3, --store, /data, --advertise, "c3:7070", --raft-advertise, "c3:7071", --http-url, "http://127.0.0.1:${CONVOY_PAGE_3:-7078}"]
    ports: ["${CONVOY_PUBLISH:-127.0.0.1}:${CONVOY_PORT_3:-7090}:7070", "127.0.0.1:${CONVOY_PAGE_3:-7078}:7075"]
    volumes: ["c3:/data", "key-c3:/key", *certificates]

  # It has no health check; its clients connect again and again.
  nats:
    <<: *image
    restart: unless-stopped
    depends_on: *after-keys
    command: [nats, --tls, /key, --listen, "0.0.0.0:4222", --addr, "c1:7070,c2:7070,c3:7070"]
    volumes: ["key-nats:/key"]

  worker:
    image: convoy-worker
    pull_policy: never
    build: {<<: *build, target: worker}
    restart: unless-stopped
    depends_on: [nats, c1, c2, c3]
    command: [--tls, /key, --cache, /cache, --addr, "c1:7070,c2:7070,c3:7070", --nats, "nats://nats:4222"]
    deploy:
      replicas: ${CONVOY_WORKERS:-2}
    environment:
      CONVOY_WORKERS_PER_MACHINE: ${CONVOY_WORKERS:-2}
      CONVOY_THREADS:
    volumes: ["key-worker:/key", "worker-cache:/cache"]

  # The command line, for `run`: it works in the host's current folder, with the admin's key.
  # It has no depends_on, with which `run` could recreate or rescale the cluster's containers.
  coordinator:
    <<: *image
    profiles: [client]
    user: "0:0" # until asowner becomes the owner of /work
    cap_drop: [ALL]
    cap_add: [SETUID, SETGID, DAC_OVERRIDE]
    entrypoint: [/asowner, /coordinator]
    command: [--help]
    working_dir: /work
    environment:
      <<: *internet
      CONVOY_ADDR: c1,c2,c3
      CONVOY_TLS: /authority/admin
      CONVOY_MOUNTS: /proc/self/mountinfo # to refuse outputs that would vanish with the container
      HOME: /cache
      HF_ENDPOINT:
      HF_TOKEN:
      HF_HUB_OFFLINE:
      HF_HUB_ETAG_TIMEOUT:
      HF_HUB_DOWNLOAD_TIMEOUT:
    volumes:
      - {type: bind, source: "${PWD:-..}", target: /work}
      - authority:/authority:ro
      - client-cache:/cache
      - *certificates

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
  worker-cache:
  client-cache:
