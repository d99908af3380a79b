#!/bin/bash
# Checks all Python and the notebooks with ruff, and all Python but its tests with mypy. The scripts
# in tools/python-older.txt are left out; add none to that list. import-linter checks the layers of
# the package. Called by `make python`.
set -euo pipefail
cd "$(dirname "$0")/.."

mapfile -t files < <(git ls-files --cached --others --exclude-standard '*.py' '*.pyi' '*.ipynb' | grep -vxFf tools/python-older.txt)
linters=$(tools/venv.sh python ruff==0.17.9 mypy==2.5.0 import-linter==2.18)
PATH=$linters/bin:$PATH

ruff format --config tools/ruff.toml --no-cache --check "${files[@]}"
ruff check --config tools/ruff.toml --no-cache "${files[@]}"
PYTHONPATH=python/src lint-imports --no-logo --no-cache python/pyproject.toml

# The package is checked against the types of the libraries that it can use. Parts of PyTorch have none.
libraries=$(tools/venv.sh python-package --requirement python/tests/requirements.txt pandas-stubs)
mypy --strict --untyped-calls-exclude torch --python-executable "$libraries/bin/python" --cache-dir "$libraries/mypy" python/src/convoy python/hatch_build.py

mapfile -t scripts < <(printf '%s\n' "${files[@]}" | grep -vE '^python/|\.ipynb$|(^|/)(tests/|test_[^/]*$|conftest\.py$)')
# PyTorch and the like are not installed, and what the older scripts lack is not reported.
[ "${#scripts[@]}" -eq 0 ] ||
	MYPYPATH=python/src mypy --strict --allow-untyped-calls --ignore-missing-imports --follow-imports silent --cache-dir "$linters/mypy" "${scripts[@]}"
