# Functions for scripts that run Convoy's programs in network namespaces behind a bridge. They need
# root and iproute2, and take the programs in bin, or in the folder BIN. Set net to the first three
# numbers of the addresses, source this file, and call hub.
# shellcheck shell=bash

PATIENCE=${PATIENCE:-120} # seconds for what must happen next
BIN=$(realpath "${BIN:-bin}")
tag=cv$$
work=$(mktemp -d)
pids=()
nodes=()

exec 3>&2 # await redirects the errors of what it repeats, which would hide a message of die
say() { echo "netns: $*" >&3; }
die() {
	say "FAILED: $*"
	tail -n 5 "$work"/*.log >&3 || true
	exit 1
}

finish() {
	local code=$?
	trap - EXIT
	[ "${#pids[@]}" -eq 0 ] || kill -9 "${pids[@]}" 2>/dev/null || true
	wait 2>/dev/null || true
	for node in hub "${nodes[@]}"; do
		ip netns del "$tag$node" 2>/dev/null || true
	done
	rm -rf "$work"
	exit "$code"
}
trap finish EXIT
trap 'exit 130' INT TERM

# hub makes the bridge, in a namespace too: there no rule of this machine's
# firewall looks at what crosses it.
hub() {
	[ "$(id -u)" -eq 0 ] || die "only root can make network namespaces"
	ip netns add "${tag}hub"
	ip -n "${tag}hub" link set lo up
	ip -n "${tag}hub" link add bridge type bridge
	ip -n "${tag}hub" address add "$net.254/24" dev bridge
	ip -n "${tag}hub" link set bridge up
}

# node NAME NUMBER makes a namespace whose only link leads to the bridge.
node() {
	nodes+=("$1")
	ip netns add "$tag$1"
	ip -n "${tag}hub" link add "$1" type veth peer name eth0 netns "$tag$1"
	ip -n "${tag}hub" link set "$1" master bridge up
	ip -n "$tag$1" address add "$net.$2/24" dev eth0
	ip -n "$tag$1" link set lo up
	ip -n "$tag$1" link set eth0 up
}

# inside NAME COMMAND... runs a program in a namespace, in the background.
inside() {
	local name=$1
	shift
	ip netns exec "$tag$name" "$@" >>"$work/$name.log" 2>&1 &
	pids+=($!)
}

# await WHAT COMMAND... repeats the command until it succeeds.
await() {
	local what=$1 end=$((SECONDS + PATIENCE))
	shift
	until "$@" 2>"$work/error"; do
		[ "$SECONDS" -lt "$end" ] || die "no $what within $PATIENCE s: $(cat "$work/error")"
		sleep 0.1
	done
}

field() { sed -n "s/^  \"$1\": \"\{0,1\}\([^\",]*\)\"\{0,1\},\{0,1\}\$/\1/p"; }

# limit NAME RATE bounds what a node's link carries, there and back.
limit() {
	local shape="root tbf rate $2 burst 256kb latency 5ms"
	# shellcheck disable=SC2086
	tc -n "$tag$1" qdisc add dev eth0 $shape
	# shellcheck disable=SC2086
	tc -n "${tag}hub" qdisc add dev "$1" $shape
}

unlimit() {
	tc -n "$tag$1" qdisc del dev eth0 root
	tc -n "${tag}hub" qdisc del dev "$1" root
}
