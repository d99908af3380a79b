#!/bin/bash
# tools/flakes.sh ARGUMENT... looks for tests that depend on luck. It runs `go test` with these
# arguments beside busy processes, and repeats each package in a shuffled order for several
# values of GOMAXPROCS. Root runs the tests without its privileges. The output of each failure
# stays in bin/flakes, with the command that repeats its order. Called by `make flakes`.
#
#   PROCS    the values of GOMAXPROCS; "1 2 16 64" unless given
#   BUSY     the number of busy processes; one for each core unless given
#   ROUNDS   how often all of that is repeated; once unless given
set -euo pipefail

# `go test` calls this script again with each test program, which is thus linked only once.
if [ "${1:-}" = --repeat ]; then
	top=$2 code=0
	package=${PWD#"$top"/}
	shift 2
	user=()
	[ "$(id -u)" -ne 0 ] || user=(unshare --map-user=1000 --map-group=1000)
	for ((round = 0; round < ${ROUNDS:-1}; round++)); do
		for procs in ${PROCS:-1 2 16 64}; do
			order=$RANDOM
			log=$top/bin/flakes/${package//\//-}-$procs-$order.log
			echo "GOMAXPROCS=$procs go test -tags long -count=1 -shuffle=$order ./$package" >"$log"
			if GOMAXPROCS=$procs ${user[@]+"${user[@]}"} "$@" -test.shuffle="$order" -test.timeout=30m >>"$log" 2>&1; then
				rm "$log"
			else
				cat "$log"
				code=1
			fi
		done
	done
	exit "$code"
fi

cd "$(dirname "$0")/.."
mkdir -p bin/flakes
for ((i = 0; i < ${BUSY:-$(getconf _NPROCESSORS_ONLN)}; i++)); do
	while kill -0 $$; do :; done >/dev/null 2>&1 & # until this script ends
done
go test -tags long -vet=off -count=1 -timeout 0 -exec "'$PWD/tools/flakes.sh' --repeat '$PWD'" "$@"
