#!/bin/bash
# tools/in-copy.sh COMMAND... runs a command in a fresh copy of the checkout's files, with
# nothing beside it. The copy always has the same path, because Go's build cache depends on
# it: a new clone then compiles only the packages that have changed.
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
git ls-files -z --cached --others --exclude-standard | tar --null --ignore-failed-read -T - -c | tar -x -C "$copy"
echo "gitdir: $(git rev-parse --absolute-git-dir)" >"$copy/.git" # for the version and the released commits
cd "$copy"
"$@" 9>&-
