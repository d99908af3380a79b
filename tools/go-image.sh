#!/bin/bash
# tools/go-image.sh NAME makes a base image for deploy/Dockerfile from this Linux machine's Go,
# for checks that cannot pull one. It has the modules that the programs need, so the build needs
# no network. It also has this machine's compiled packages, so the build only links; with COLD=1
# it lacks them, and the build compiles everything.
set -euo pipefail
cd "$(dirname "$0")/.."
name=${1:?usage: tools/go-image.sh NAME}

# As in deploy/Dockerfile. With -trimpath, compiled packages do not depend on their folders.
list() { CGO_ENABLED=0 go list -tags static -trimpath -deps "$@" ./cmd/... ./internal/system/asowner ./internal/system/mksecrets; }
goroot=$(go env GOROOT) modules=$(go env GOMODCACHE) cache=$(go env GOCACHE)

files() {
	local program
	for program in /bin/sh /bin/mkdir; do
		echo "$program"
		ldd "$program" | grep -o '/[^ ]*'
	done
	find -L "$goroot"/{VERSION,go.env,bin/go,lib,pkg/include,src/go.mod,src/runtime} "$goroot"/pkg/tool/*/{asm,compile,link} -type f
	list -f '{{if or .Standard (not .Module.Main)}}{{.Dir}}{{end}}' | xargs -d '\n' sh -c 'find "$@" -maxdepth 1 -type f' find
	list -f '{{if or .Standard (not .Module.Main)}}{{range .EmbedFiles}}{{$.Dir}}/{{println .}}{{end}}{{end}}' | grep .
	find "$modules/cache/download" -name '*.mod' -o -name '*.info' -o -name '*.ziphash'
	[ -z "${COLD:-}" ] || return 0
	# A compiled package is the file OUTPUT-d, and the files ACTION-a that name OUTPUT lead to it.
	local compiled
	compiled=$(list -export -f '{{.Export}}')
	echo "$compiled"
	grep --recursive --files-with-matches --include '*-a' --fixed-strings "$(basename -s -d $compiled)" "$cache"
}

files | sed 's,^/,,' | sort -u |
	tar --create --directory / --dereference --hard-dereference --exclude testdata --exclude '*_test.go' --files-from - |
	docker import --change "ENV PATH=$goroot/bin:/bin GOMODCACHE=$modules GOCACHE=$cache GOTMPDIR=/ GOPROXY=off" - "$name"
