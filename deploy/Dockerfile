# The images convoy-coordinator and convoy-worker, which are the targets coordinator and worker.
# They hold static programs, which cannot use a GPU, and empty folders. The context is the root of
# the checkout.
# Docker's legacy builder must be able to read this file too, so it has no cache mounts.

# Any image with Go, sh and mkdir. tools/go-image.sh makes one without a registry.
ARG GO_IMAGE=golang:1.27

FROM $GO_IMAGE AS build
# A new volume belongs to the owner of the folder that it is mounted on. So the images have
# a folder for each volume of compose.yml that their user writes.
RUN mkdir -p /out/coordinator /out/worker && cd /out && \
    mkdir -m 1777 coordinator/tmp worker/tmp && \
    mkdir -m 0750 worker/cache && cd coordinator && \
    mkdir -m 0750 data authority key-c1 key-c2 key-c3 key-nats key-worker
WORKDIR /src
COPY . .
ARG VERSION
RUN CGO_ENABLED=0 go build -tags static -trimpath -ldflags "-s -w -X convoy/cmd/internal/cli.version=$VERSION" \
    -o /out/bin/ ./cmd/... ./internal/system/asowner ./internal/system/mksecrets

FROM scratch AS worker
COPY --from=build --chown=65532:65532 /out/worker/ /
COPY --from=build /out/bin/worker /
USER 65532:65532
ENTRYPOINT ["/worker"]
CMD ["--cache", "/cache"]

FROM scratch AS coordinator
COPY --from=build --chown=65532:65532 /out/coordinator/ /
COPY --from=build /out/bin/coordinator /out/bin/asowner /out/bin/mksecrets /
USER 65532:65532
EXPOSE 7070 7071 7075
VOLUME /data
ENTRYPOINT ["/coordinator"]
CMD ["serve", "--store", "/data", "--listen", "0.0.0.0:7070"]
