#!/bin/bash
# tools/wheels.sh FOLDER SYSTEM... builds a wheel of the Python package for each system, such as
# linux-amd64 or musl-amd64, and checks its contents.
# Called by `make dist`, `make wheels` and `make python-test`.
set -euo pipefail
mkdir -p "$1"
folder=$(cd "$1" && pwd)
cd "$(dirname "$0")/.."

version=$(tools/version.sh)
# A wheel names its builder's version, so only a pinned one is reproducible.
venv=$(tools/venv.sh python-wheels hatchling==1.33.0 check-wheel-contents==0.6.3)
cd python
for system in "${@:2}"; do
	CONVOY_BUILD_VERSION=$version CONVOY_BUILD_SYSTEM=$system "$venv/bin/hatchling" build --target wheel --directory "$folder"
done
"$venv/bin/check-wheel-contents" --no-config --package src/convoy "$folder"/*.whl
