#!/bin/bash
# tools/need.sh COMMAND[:PACKAGE]... installs Debian's package of each command or file that is
# missing. Without root or apt-get it names the packages, and fails.
set -euo pipefail

missing=()
for need in "$@"; do
	command -v "${need%:*}" >/dev/null || [[ $need == /* && -e ${need%:*} ]] || missing+=("${need#*:}")
done
[ "${#missing[@]}" -gt 0 ] || exit 0
if [ "$(id -u)" -ne 0 ] || ! command -v apt-get >/dev/null; then
	echo "programs are missing: install them, on Debian with \`apt-get install ${missing[*]}\`" >&2
	exit 1
fi
apt-get update -q
DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends "${missing[@]}"
