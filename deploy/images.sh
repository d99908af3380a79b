#!/bin/bash
# Builds the images convoy-coordinator and convoy-worker as Compose does, but with the checkout's
# version. CONVOY_GO_IMAGE replaces the image that compiles them. With a file's name as argument,
# it also saves them there for tools/node.sh, with the image of the pods' sandboxes.
set -euo pipefail
cd "$(dirname "$0")/.."

version=$(tools/version.sh)
for name in coordinator worker; do
	docker build --file deploy/Dockerfile --target "$name" --tag "convoy-$name" \
		--build-arg "VERSION=v$version" ${CONVOY_GO_IMAGE:+--build-arg "GO_IMAGE=$CONVOY_GO_IMAGE"} .
done

if [ "$#" -gt 0 ]; then
	tar --create --dereference --directory "$(dirname "$(command -v catatonit)")" catatonit |
		docker import --change 'ENTRYPOINT ["/catatonit", "-P"]' - convoy-pause
	docker save --output "$1" convoy-{coordinator,worker,pause}
fi
