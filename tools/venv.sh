#!/bin/bash
# tools/venv.sh NAME REQUIREMENT... prints the folder of a virtual environment that is kept
# between checks, after pip has installed what it lacks.
set -euo pipefail

checks=${XDG_CACHE_HOME:-$HOME/.cache}/convoy-checks
venv=$checks/$1
mkdir -p "$checks"
exec 9>"$venv.lock"
! command -v flock >/dev/null || flock 9 # checks run side by side

# ONNX Runtime has no build for Python 3.15 yet, so .python-version names 3.14.
wanted=$(<"$(dirname "$0")/../.python-version")
fits="import sys; sys.exit(not sys.version.startswith('$wanted.'))"
if ! "$venv/bin/python" -c "import pip; $fits" 2>/dev/null; then
	if ! "python$wanted" -c 'import ensurepip' 2>/dev/null; then
		echo "install Python $wanted with its module venv, and put python$wanted on the PATH" >&2
		exit 1
	fi
	"python$wanted" -m venv --clear "$venv" >&2
fi
"$venv/bin/python" -m pip install --quiet --no-compile --disable-pip-version-check "${@:2}" >&2
echo "$venv"
