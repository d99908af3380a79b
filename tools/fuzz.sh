#!/bin/bash
# Runs every fuzz target for the given time, such as 10s, and lists those that failed.
# SHARE and SHARES choose a share of the targets, as in the Makefile.
# Called by `make fuzz` from the root of the checkout.
set -uo pipefail

log=$(mktemp) || exit 1
trap 'rm -f "$log"' EXIT

# Go sometimes reports the end of the time as a failure: its fuzzer can see the deadline
# before its workers do. A real failure replaces that message.
only_time_ended() {
	grep -qx '    context deadline exceeded' "$log" && ! grep -q 'Failing input' "$log"
}

failed=()
while IFS=: read -r file target; do
	package=$(dirname "$file") target=${target#func }
	echo "$target in $package"
	if go test -vet=off -tags long -toolexec 'env GOGC=600' -run '^$' -fuzz "^$target\$" -fuzztime "$1" "$package" >"$log" 2>&1 </dev/null || only_time_ended; then
		grep '^fuzz: elapsed' "$log" | tail -n 1
	else
		cat "$log"
		failed+=("$target in $package")
	fi
done < <(grep -roE '^func Fuzz[A-Za-z0-9_]*' --include='*_test.go' . | LC_ALL=C sort | awk "NR % ${SHARES:-1} == ${SHARE:-0}")

if [ "${#failed[@]}" -gt 0 ]; then
	printf 'FAILED: %s\n' "${failed[@]}"
	exit 1
fi
