#!/bin/bash
# Checks all Python with ruff, and all but its tests with mypy. The scripts in
# tools/python-older.txt are left out; add none to that list. Called by `make python`.
set -euo pipefail
cd "$(dirname "$0")/.."

mapfile -t files < <(git ls-files --cached --others --exclude-standard '*.py' '*.pyi' | grep -vxFf tools/python-older.txt)
if [ "${#files[@]}" -eq 0 ]; then
	echo "there is no Python apart from the older scripts"
	exit 0
fi

checks=${XDG_CACHE_HOME:-$HOME/.cache}/convoy-checks
[ -x "$checks/python/bin/pip" ] || python3 -m venv "$checks/python"
"$checks/python/bin/pip" install --quiet --disable-pip-version-check ruff==0.17.8 mypy==2.5.0
PATH=$checks/python/bin:$PATH

ruff format --config tools/ruff.toml --no-cache --check "${files[@]}"
ruff check --config tools/ruff.toml --no-cache "${files[@]}"
mapfile -t sources < <(printf '%s\n' "${files[@]}" | grep -vE '(^|/)(tests/|test_[^/]*$|conftest\.py$)')
# PyTorch and the like are not installed, and what the older scripts lack is not reported.
[ "${#sources[@]}" -eq 0 ] ||
	mypy --strict --allow-untyped-calls --ignore-missing-imports --follow-imports silent --cache-dir "$checks/mypy" "${sources[@]}"
