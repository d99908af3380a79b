#!/bin/bash
# Installs the Python package into new virtual environments outside the checkout, from a git URL
# and from a wheel. Both must train the guide's model without Go on the PATH. Then the package's
# tests run against the installed wheel, with this script's arguments. Called by `make python-test`.
set -euo pipefail
cd "$(dirname "$0")/.."
top=$PWD

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
unset CONVOY_BIN PYTHONPATH
export PIP_DISABLE_PIP_VERSION_CHECK=1
first='import convoy; run = convoy.train(); print(run.test_accuracy, run.digest)' # of the guide

die() {
	echo "python-test: FAILED: $*" >&2
	exit 1
}

# within NAME COMMAND... runs a command outside the checkout, with only that environment on the PATH.
within() { (cd "$work" && PATH=$work/$1/bin "${@:2}"); }

# check NAME VERSION wants both programs on the PATH, and the guide's digest from the package.
check() {
	local program printed
	for program in coordinator worker; do
		printed=$(within "$1" "$program" version)
		[[ $printed == "$program v$2,"* ]] || die "$1: '$printed', want version v$2"
	done
	within "$1" python -c "$first" >"$work/log" 2>&1 || die "$1: $(cat "$work/log")"
	go run ./test/manual/opening docs/guides/python.md "python -c '$first'" <"$work/log" || die "$1: the guide shows other output"
	echo "python-test: $1: v$2 trains the guide's model"
}

# A repository of its own has the uncommitted changes too, and a tag.
in_repository() { GIT_CONFIG_GLOBAL=/dev/null git -C "$work/repository" -c user.name=test -c user.email=test@localhost "$@"; }
mkdir "$work/repository"
git ls-files -z --cached --others --exclude-standard | tar --null --ignore-failed-read -T - -c | tar -x -C "$work/repository"
in_repository init --quiet --initial-branch main
in_repository add --all --force
in_repository commit --quiet --message source
in_repository tag v1.2.3-rc.1
python3 -m venv "$work/git"
"$work/git/bin/pip" install --quiet --no-cache-dir "git+file://$work/repository#subdirectory=python"
check git 1.2.3-rc.1

tools/wheels.sh "$work/dist" "$(go env GOHOSTOS)-$(go env GOHOSTARCH)"
# This environment imports libraries that tools/venv.sh has installed, so it needs the same Python.
"python$(<.python-version)" -m venv "$work/wheel"
within wheel pip install --quiet --no-index "$work"/dist/*.whl
check wheel "$(tools/version.sh)"

# Only the tests get NumPy, PyTorch, Jupyter and the like, from an environment that is kept.
libraries=$(tools/venv.sh python-package --requirement python/tests/requirements.txt)
packages() { "$1/bin/python" -c 'import sysconfig; print(sysconfig.get_path("purelib"))'; }
packages "$libraries" >"$(packages "$work/wheel")/libraries.pth"
within wheel python "$top/examples/module.py" >"$work/log" 2>&1 || die "module.py: $(cat "$work/log")"
go run ./test/manual/opening docs/guides/pytorch.md "python examples/module.py" <"$work/log" || die "module.py: the guide shows other output"
cd "$work"
PATH=$work/wheel/bin:$PATH python -m pytest -p no:cacheprovider --quiet --durations 5 "$top/python/tests" "$@"
