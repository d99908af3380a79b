#!/bin/bash
# tools/oclgrind.sh SEEDS runs the tests of the GPU's kernels on small shapes under Oclgrind, a simulator of
# OpenCL. It fails if Oclgrind reports a data race or an access out of bounds.
set -euo pipefail

driver=/usr/lib/oclgrind/liboclgrind-rt-icd.so
[ -e "$driver" ] || { echo "Oclgrind is missing: install it, on Debian with \`apt-get install oclgrind\`" >&2 && exit 1; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
echo "$driver" >"$work/oclgrind.icd"

OCL_ICD_VENDORS=$work OCLGRIND_LOG=$work/findings OCLGRIND_MAX_ERRORS=20 OCLGRIND_DATA_RACES=1 OCLGRIND_UNIFORM_WRITES=1 \
	TEST_DEVICE=gpu:0 go test -count=1 -vet=off -timeout 60m ./kernels/gpu -small -seeds "$1"
# Oclgrind creates its log when it starts, so a missing log means that the tests ran elsewhere.
[ -e "$work/findings" ] || { echo "FAIL: the tests did not run under Oclgrind" && exit 1; }
if [ -s "$work/findings" ]; then
	cat "$work/findings"
	echo "FAIL: Oclgrind has found errors"
	exit 1
fi
