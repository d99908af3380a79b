#!/bin/bash
# Builds the images convoy-coordinator and convoy-worker FROM
# scratch around static binaries; no registry is asked. Called by `make images`
# from the root of the checkout. With a file's name as argument, it also saves
# them there for tools/node.sh, with the image of the pods' sandboxes.
set -euo pipefail

# The engine's, not this machine's: a Mac builds for its Linux machine.
export CGO_ENABLED=0 GOOS=linux
GOARCH=$(docker version --format '{{.Server.Arch}}')
export GOARCH

# image NAME FOLDER... builds an image of bin/image/NAME: the binary and
# the folders, /tmp among them, which belong to the image's user. A tar says
# who owns a folder in every builder; COPY --chown differs between them.
image() {
	local name=$1 context=bin/image/$1
	shift
	local root
	root=$(mktemp -d)
	mkdir "$root/tmp" "${@/#/$root/}"
	chmod 0750 "$root"/*
	chmod 1777 "$root/tmp"
	tar --create --file "$context/folders.tar" --directory "$root" \
		--owner 65532 --group 65532 --numeric-owner --sort name --mtime @0 tmp "$@"
	rm -r "$root"
	docker build --quiet --tag "convoy-$name" --file "deploy/$name.Dockerfile" "$context"
}

rm -rf bin/image
mkdir -p bin/image/{coordinator,worker}
version=$(tools/version.sh)
build=(go build -trimpath -ldflags "-s -w -X convoy/internal/cli.version=v$version")
"${build[@]}" -o bin/image/coordinator/ ./cmd/coordinator
"${build[@]}" -o bin/image/worker/ ./cmd/worker

# A new volume belongs to the owner of the folder that it is mounted on. So the image has
# a folder for each volume that the service `keys` of compose.yml writes.
image coordinator data authority key-{c1,c2,c3,nats,worker}
image worker cache

if [ "$#" -gt 0 ]; then
	tar --create --dereference --directory "$(dirname "$(command -v catatonit)")" catatonit |
		docker import --change 'ENTRYPOINT ["/catatonit", "-P"]' - convoy-pause
	docker save --output "$1" convoy-{coordinator,worker,pause}
fi
