#!/bin/bash
# tools/in-copy.sh COMMAND... runs a command in a fresh copy of the checkout's files, with
# nothing beside it. The copy always has the same path, because Go's build cache depends on
# it: a new clone then compiles only the packages that have changed.
# The copy is what Git for Windows writes by default: CRLF wherever .gitattributes allows it, and
# a plain file for each symbolic link.
set -euo pipefail
cd "$(dirname "$0")/.."

checks=${XDG_CACHE_HOME:-$HOME/.cache}/convoy-checks
copy=$checks/copy/convoy
mkdir -p "$checks"
exec 9>"$checks/copy.lock"
if command -v flock >/dev/null && ! flock --nonblock 9; then
	echo "waiting for the other check that uses $copy" >&2
	flock 9
fi

rm -rf "$copy"
mkdir -p "$copy"
(
	# An index and objects of its own take the uncommitted files, so the repository does not change.
	staging=$(mktemp -d)
	trap 'rm -rf "$staging"' EXIT
	cp -p "$(git rev-parse --git-path index)" "$staging/index"
	mkdir "$staging/objects"
	GIT_ALTERNATE_OBJECT_DIRECTORIES=$(realpath "$(git rev-parse --git-path objects)")
	export GIT_ALTERNATE_OBJECT_DIRECTORIES GIT_INDEX_FILE=$staging/index GIT_OBJECT_DIRECTORY=$staging/objects
	git add --all
	git -c core.autocrlf=true -c core.symlinks=false checkout-index --all --prefix "$copy/"
)
echo "gitdir: $(git rev-parse --absolute-git-dir)" >"$copy/.git" # for the version and the released commits
cd "$copy"
"$@" 9>&-
