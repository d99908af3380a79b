#!/bin/bash
# tools/engine.sh COMMAND... runs a command beside a docker engine of its own, for
# machines where none runs; needs root and Debian's docker.io and iptables. Engine and
# command are in network, mount and process namespaces of their own: the engine's
# rules, bridges and containers are gone with them, and the command reaches this
# machine's files but no network outside.
#
# The command may call tools/engine.sh --restart, which stops and starts that engine as a reboot
# does. ENGINE_DIR is set only for such a command.
set -euo pipefail

start() {
	dockerd --host "unix://$ENGINE_DIR/docker.sock" --data-root "$ENGINE_DIR/data" --exec-root "$ENGINE_DIR/exec" \
		--pidfile "$ENGINE_DIR/pid" >>"$ENGINE_DIR/log" 2>&1 &
	local engine=$! end=$((SECONDS + 60))
	until docker version >/dev/null 2>&1; do
		if ! kill -0 "$engine" 2>/dev/null || [ "$SECONDS" -gt "$end" ]; then
			echo "engine: dockerd does not answer; its log:" >&2
			cat "$ENGINE_DIR/log" >&2
			exit 1
		fi
		sleep 0.2
	done
}

stop() {
	local engine
	engine=$(cat "$ENGINE_DIR/pid")
	kill "$engine"
	while kill -0 "$engine" 2>/dev/null; do sleep 0.1; done
}

if [ "${1:-}" = --restart ]; then
	: "${ENGINE_DIR:?only a command of tools/engine.sh can restart its engine}"
	stop
	start
	exit
fi

if [ "${1:-}" != --inside ]; then
	[ "$#" -gt 0 ] || { echo "usage: tools/engine.sh COMMAND..." >&2 && exit 2; }
	[ "$(id -u)" -eq 0 ] || { echo "engine: only root can start one" >&2 && exit 1; }
	work=$(mktemp -d)
	unshare --net --mount --pid --fork --kill-child --mount-proc "$0" --inside "$work" "$@" &
	inside=$!
	trap 'kill -KILL "$inside" 2>/dev/null || true; wait 2>/dev/null; rm -rf "$work"' EXIT
	trap 'exit 130' INT TERM
	wait "$inside"
	exit
fi

export ENGINE_DIR=$2 DOCKER_HOST=unix://$2/docker.sock
shift 2
ip link set lo up
start
code=0
"$@" || code=$?
stop
exit "$code"
