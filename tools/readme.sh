#!/bin/bash
# Runs README's two commands as a stranger does: word for word, and with no variables but
# those that find Go and its modules. The first must end between 97 and 99.5 %, as README
# promises. Then it installs the programs as the guide on installing does.
# Call it through tools/in-copy.sh, so that nothing lies beside the checkout, and the files are as
# Git for Windows writes them.
set -euo pipefail
cd "$(dirname "$0")/.."

work=$(mktemp -d)
output=$work/output
trap 'rm -r "$work"' EXIT
go clean -testcache # a stranger has no earlier results

stranger=(env -i "PATH=$PATH" "HOME=$HOME")
for name in GOPROXY GOSUMDB GOMODCACHE GOCACHE TMPDIR SSL_CERT_FILE SSL_CERT_DIR HTTPS_PROXY https_proxy; do
	[ -z "${!name:-}" ] || stranger+=("$name=${!name}")
done
mapfile -t commands < <(awk '/^```/ { if (seen++) exit; next } seen' README.md)
if [ "${#commands[@]}" -ne 2 ]; then
	echo "README's first block has ${#commands[@]} commands, want 2" >&2
	exit 1
fi

for command in "${commands[@]}"; do
	echo "\$ $command"
	begin=$SECONDS
	"${stranger[@]}" sh -c "$command" | tee -a "$output"
	echo "$((SECONDS - begin)) s with compiling"
done
awk '/^test accuracy/ { good = $3 >= 97 && $3 <= 99.5 } END { exit !good }' "$output" || {
	echo "the first command: want a test accuracy from 97 to 99.5 %" >&2
	exit 1
}

"${stranger[@]}" "GOBIN=$work" go install ./cmd/...
"$work/coordinator" version | go run ./test/manual/opening docs/guides/install.md "coordinator version"
