#!/bin/bash
# Checks shell scripts with shellcheck, and JavaScript with oxlint and tsc. The files in
# tools/scripts-older.txt are left out; add none to that list. Called by `make scripts`.
# The tools are installed when a file first needs them, and are kept between checks.
set -euo pipefail
cd "$(dirname "$0")/.."

older=tools/scripts-older.txt
checks=${XDG_CACHE_HOME:-$HOME/.cache}/convoy-checks
mkdir -p "$checks"
exec 9>"$checks/scripts.lock"
! command -v flock >/dev/null || flock 9 # checks run side by side

# files PATTERN... prints the files of the checkout that match, whether they are committed or not.
files() {
	local file
	git ls-files -z --cached --others --exclude-standard "$@" | while IFS= read -rd '' file; do
		[ ! -f "$file" ] || echo "$file"
	done
}

# shell_scripts knows a script by its ending or by its first line.
shell_scripts() {
	files '*.sh' '*.bash'
	git grep --untracked -I --line-number -E '^#!.*[/ ](ba|da)?sh( |$)' | sed -n 's/:1:#!.*//p'
}

javascript() { files '*.js' '*.mjs' '*.cjs'; }

newer() { sort -u | grep -vxFf "$older" || [ $? -eq 1 ]; }

# use NAME=VERSION puts a program from conda-forge on the PATH.
use() {
	local prefix=$checks/${1/=/-}
	if [ ! -e "$prefix/complete" ]; then
		command -v micromamba >/dev/null || { echo "install micromamba, which fetches $1 from conda-forge" >&2 && exit 1; }
		rm -rf "$prefix"
		micromamba create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge "$1"
		touch "$prefix/complete"
	fi
	PATH=$prefix/bin:$PATH
}

# check_types FILE... checks each folder as one program, because the web UI's scripts share their
# globals. It works on copies, in which the older files only declare their names.
check_types() (
	copies=$(mktemp -d)
	trap 'rm -rf "$copies"' EXIT
	javascript | while IFS= read -r file; do
		mkdir -p "$copies/$(dirname "$file")"
		{ ! grep -qxF "$file" "$older" || echo '// @ts-nocheck'; } | cat - "$file" >"$copies/$file"
	done
	cd "$copies"
	shopt -s nullglob
	dirname "$@" | sort -u | while IFS= read -r folder; do
		tsc --noEmit --allowJs --checkJs --strict --target es2023 --module preserve "$folder"/*.{js,mjs,cjs}
	done
)

mapfile -t scripts < <(shell_scripts | newer)
if [ "${#scripts[@]}" -gt 0 ]; then
	use shellcheck=0.11.0
	shellcheck --external-sources --source-path SCRIPTDIR "${scripts[@]}"
fi

mapfile -t scripts < <(javascript | newer)
if [ "${#scripts[@]}" -gt 0 ]; then
	use nodejs=26.10.0
	npm install --prefix "$checks/javascript" --save-exact --ignore-scripts --prefer-offline --no-audit --no-fund --loglevel error \
		oxlint@1.101.0 typescript@7.1.2 >/dev/null
	PATH=$checks/javascript/node_modules/.bin:$PATH
	oxlint --deny correctness --deny suspicious "${scripts[@]}"
	check_types "${scripts[@]}"
fi
