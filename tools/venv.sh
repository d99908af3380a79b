#!/bin/bash
# tools/venv.sh NAME REQUIREMENT... prints the folder of a virtual environment that is kept
# between checks, after pip has installed what it lacks.
set -euo pipefail

checks=${XDG_CACHE_HOME:-$HOME/.cache}/convoy-checks
venv=$checks/$1
mkdir -p "$checks"
exec 9>"$venv.lock"
! command -v flock >/dev/null || flock 9 # checks run side by side

if ! "$venv/bin/python" -c 'import pip' 2>/dev/null; then
	if ! python3 -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null; then
		echo "install Python 3.10 or later with its module venv (Debian's python3-venv)" >&2
		exit 1
	fi
	python3 -m venv --clear "$venv" >&2
fi
"$venv/bin/python" -m pip install --quiet --no-compile --disable-pip-version-check "${@:2}" >&2
echo "$venv"
