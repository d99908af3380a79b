# One model behind HTTP, with a token.
#
#   export CONVOY_MODEL_DIR=$PWD/models CONVOY_TOKEN=$(openssl rand -hex 16)
#   docker compose -p convoy-model -f deploy/compose-model.yml up --detach
#   curl --oauth2-bearer $CONVOY_TOKEN --data-binary @photo.jpg http://127.0.0.1:8080/predict
#
# To replace the model, write the new file into that folder, and send SIGHUP:
#
#   docker compose -p convoy-model -f deploy/compose-model.yml kill --signal HUP model
#
# Written for Compose v2 and docker-compose 1.29 alike. Set from the environment:
#
#   CONVOY_MODEL_DIR    the absolute path of the model's folder; user 65532 must be able to read it
#   CONVOY_MODEL_FILE   the name of the model's file in that folder: model.safetensors
#   CONVOY_TOKEN        what callers must send
#   CONVOY_MODEL_PORT   the port on this machine's loopback: 8080
#   CONVOY_GO_IMAGE     the image that compiles Convoy: golang:1.27
#
# To publish the port beyond loopback, mount a certificate and its key, replace --insecure by
# --http-cert and --http-key, and begin the health check's URL with https://.

services:
  model:
    image: convoy-coordinator
    pull_policy: never
    build:
      context: ..
      dockerfile: deploy/Dockerfile
      target: coordinator
      args:
        GO_IMAGE: ${CONVOY_GO_IMAGE:-golang:1.27}
    restart: unless-stopped
    stop_grace_period: 45s # it finishes its requests, and an upload may take 30 s
    command: [model, serve, "/models/${CONVOY_MODEL_FILE:-model.safetensors}", --listen, "0.0.0.0:8080", --insecure]
    environment:
      CONVOY_TOKEN: ${CONVOY_TOKEN:?set it to the token of the callers}
    ports: ["127.0.0.1:${CONVOY_MODEL_PORT:-8080}:8080"]
    volumes:
      - type: bind # a mounted file would keep its old content when a new one takes its name
        source: ${CONVOY_MODEL_DIR:?set it to the absolute path of the folder with the model}
        target: /models
        read_only: true
    read_only: true
    healthcheck:
      test: ["CMD", "/coordinator", "healthcheck", "--url", "http://127.0.0.1:8080"]
      interval: 5s
      timeout: 5s
      retries: 3
      start_period: 20s
