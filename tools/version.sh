#!/bin/bash
# Prints the version of the checkout, or VERSION if that is set. docs/reference/packages.md has the forms.
set -euo pipefail

from_git() {
	local tag commits changed
	tag=$(git describe --tags --abbrev=0 --match 'v[0-9]*.[0-9]*.[0-9]*' 2>/dev/null) || tag=
	commits=$(git rev-list --count "${tag:+$tag..}HEAD")
	changed=$(git status --porcelain)
	if [ "$commits" -eq 0 ] && [ -z "$changed" ]; then
		echo "$tag"
	else
		echo "${tag:-0.0.0}+$commits.g$(git rev-parse --short HEAD)${changed:+.dirty}"
	fi
}

if [ -z "${VERSION:-}" ] && [ -e .git ]; then
	VERSION=$(from_git)
fi
version=${VERSION:-0.0.0}
if ! [[ $version =~ ^v?[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.]+)?(\+[0-9A-Za-z.]+)?$ ]]; then
	echo "version $version: want a tag or VERSION such as v1.2.3 or v1.2.3-rc.1" >&2
	exit 2
fi
echo "${version#v}"
