#!/bin/bash
# Installs grpcurl and Python's grpcio-tools, and runs the commands of docs/guides/grpc.md.
# Called by `make grpc-guide`.
set -euo pipefail
cd "$(dirname "$0")/.."

tools/need.sh jq
GOBIN=$PWD/bin/grpc go install github.com/fullstorydev/grpcurl/cmd/grpcurl@v1.9.4
python=$(tools/venv.sh grpc 'grpcio-tools>=1.86.1')
TEST_GRPC_TOOLS=$PWD/bin/grpc:$python/bin TEST_LONG=1 \
	go test -vet=off -count=1 ./test/manual -run '^TestTranscripts$/pages/grpc.md'
