#!/bin/bash
# Moves the Compose cluster of the project `deploy` to the project `convoy`, with its jobs and keys.
# Docker cannot rename a volume, so this copies them and keeps the old ones. It leaves the containers
# of other folders called deploy alone. docs/reference/releases.md says when to run it.
set -euo pipefail
cd "$(dirname "$0")"

die() {
	echo "compose-rename: $*" >&2
	exit 1
}

exists() { grep -qxF "$1" <<<"$existing"; }

existing=$(docker volume ls --quiet)
! grep -Eqs '^(export )?COMPOSE_PROJECT_NAME=' .env || die "$PWD/.env already names the project: there is nothing to move"
exists deploy_authority || die "the project deploy has no cluster: start one with \`docker compose -p convoy -f deploy/compose.yml up --detach\`"
names=() users=()
for name in $(sed -n '/^volumes:/,$s/^  \([a-z0-9-]*\):$/\1/p' compose.yml); do
	! exists "convoy_$name" || die "the project convoy already has volumes: if you need nothing in them," \
		"delete them with \`docker compose -p convoy -f deploy/compose.yml --profile client down --volumes\`, and run this again"
	if exists "deploy_$name"; then
		names+=("$name")
		users+=(--filter "volume=deploy_$name")
	fi
done
touch .env || die "run this as a user who may write $PWD"
docker image inspect convoy-coordinator >/dev/null || die "build the image with \`docker compose -f deploy/compose.yml build\`"

# remove ARG... stops and removes the containers that `docker ps` lists.
remove() {
	local ids
	ids=$(docker ps --all --quiet "$@")
	[ -z "$ids" ] || xargs docker stop <<<"$ids" | xargs docker rm --volumes >/dev/null
}

# A half-copied cluster must not start.
finish() {
	remove --filter label=convoy.rename
	[ -z "$moved" ] || return 0
	docker volume rm --force "${names[@]/#/convoy_}" >/dev/null
	die "the cluster stays in the project deploy: correct the cause and run this again, or start it as before"
}
moved=
trap finish EXIT
trap 'exit 130' INT TERM

remove --filter label=com.docker.compose.project=deploy "${users[@]}"
for name in "${names[@]}"; do
	docker volume create --label com.docker.compose.project=convoy --label "com.docker.compose.volume=$name" "convoy_$name" >/dev/null
	from=$(docker create --label convoy.rename --volume "deploy_$name:/volume:ro" convoy-coordinator)
	to=$(docker create --label convoy.rename --volume "convoy_$name:/volume" convoy-coordinator)
	docker cp "$from:/volume" - | docker cp - "$to:/"
done
sync
printf '\n# The cluster has moved, so commands without -p need its name too.\nCOMPOSE_PROJECT_NAME=convoy\n' >>.env
moved=yes
echo "The cluster has moved to the project convoy. Start it with your usual \`up\`, and then delete the old volumes:"
echo "docker volume rm ${names[*]/#/deploy_}"
