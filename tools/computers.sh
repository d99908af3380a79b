#!/bin/bash
# Types what README shows under "A second machine" and "Jobs on several machines", each line on the
# computer that the comment above it names, and each token as it was printed.
# A computer is a network namespace with a home of its own, and a firewall that leaves only port
# 7070 open. Called by `make computers`.
#
# README's job needs photos and pretrained weights. Set PHOTOS to a folder of classes to use them;
# otherwise JOB replaces those flags. Name share or cluster to run only that part.
set -euo pipefail

net=10.0.0
# shellcheck source=tools/namespaces.sh
. "$(dirname "$0")/namespaces.sh"
PATH=$BIN:$PATH
shown="photos --plan-for 4"
job=${JOB:---model lenet5 --epochs 2}
[ -z "${PHOTOS:-}" ] || job=$shown
export HF_HUB_CACHE=${HF_HUB_CACHE:-$work/weights}
unset XDG_CONFIG_HOME "${!CONVOY_@}"

home() {
	mkdir "$work/$1"
	[ -z "${PHOTOS:-}" ] || ln -s "$(realpath "$PHOTOS")" "$work/$1/photos"
}

computer() {
	node "pc$1" "$1"
	home "pc$1"
	firewall "pc$1" -A INPUT -i lo -j ACCEPT
	firewall "pc$1" -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT
	firewall "pc$1" -A INPUT -p tcp --dport 7070 -j ACCEPT
	firewall "pc$1" -P INPUT DROP
}

firewall() { ip netns exec "$tag$1" "${IPTABLES:-iptables}" "${@:2}"; }

# behind ROUTER NAME makes a computer in a private network, which the router masquerades.
behind() {
	nodes+=("$2")
	home "$2"
	ip netns add "$tag$2"
	ip -n "$tag$1" link add inner type veth peer name eth0 netns "$tag$2"
	ip -n "$tag$1" address add 192.168.7.1/24 dev inner
	ip -n "$tag$2" address add 192.168.7.2/24 dev eth0
	ip -n "$tag$1" link set inner up
	ip -n "$tag$2" link set eth0 up
	ip -n "$tag$2" link set lo up
	ip -n "$tag$2" route add default via 192.168.7.1
	ip netns exec "$tag$1" sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward'
	firewall "$1" -t nat -A POSTROUTING -o eth0 -j MASQUERADE
}

# on NAME COMMAND becomes a command line on a computer.
on() {
	cd "$work/$1"
	HOME=$PWD TMPDIR=$PWD exec ip netns exec "$tag$1" unshare --uts sh -c "hostname $1; exec $2"
}
run() { (on "$@"); }

# start NAME COMMAND runs it in the background, and sets pid. Its stdout and stderr go to NAME.out
# and NAME.log.
start() {
	say "$1: ${2//cv1-*/cv1-…}"
	on "$@" >>"$work/$1.out" 2>>"$work/$1.log" &
	pid=$!
	pids+=("$pid")
}

# typed HEADING N prints line N of that section's commands.
typed() {
	awk -v heading="## $1" '/^## /{ here = $0 == heading } /^```/{ sh = here && /^```sh$/; next } sh && !/^#/' README.md |
		sed -n "$2s/$shown/$job/;$2p" | grep . || die "README has no command $2 under $1"
}

# printed FILE HEADING N is typed with the token from a line in the file that is otherwise the same.
printed() {
	local line
	line=$(typed "$2" "$3")
	grep -om1 -- "${line/cv1-…/cv1-[a-z0-9-]*}\$" "$work/$1"
}

# same DIGEST compares a digest with that of one process.
same() {
	[ -f "$work/alone" ] || run pc1 "coordinator train $job --out alone --no-progress -o json" 2>/dev/null | field digest >"$work/alone"
	[ -n "$1" ] && [ "$1" = "$(cat "$work/alone")" ] || die "digest $1, but $(cat "$work/alone") in one process"
	say "passed: digest $1"
}

said() { [ "$(grep -c -- "$2" "$work/$1.log")" -ge "${3:-1}" ]; }

# A slow link keeps a job from ending before the faults, however fast the machine is.
share() {
	local section="A second machine" line trainer
	start pc1 "$(typed "$section" 1) ${SHARE_FLAGS:---set workers.min=2} --out shared"
	trainer=$pid
	await "line for a second machine" printed pc1.log "$section" 2 >"$work/line"
	line=$(cat "$work/line")
	limit pc2 "${LINK:-20mbit}"
	start pc2 "$line"
	await "help from pc2" said pc1 "worker pc2-.* computes"
	kill -STOP "$trainer"
	kill -9 "$pid"
	start pc2 "${line% --token*}"
	kill -CONT "$trainer"
	await "return of pc2 without a token" said pc1 "worker pc2-.* has joined" 2
	unlimit pc2
	wait "$trainer" || die "train"
	kill -9 "$pid"
	same "$(sed -n 's/^digest  *//p' "$work/pc1.out")"
	! grep -rq "${line##*-}" "$work/pc1/shared" "$work/pc2" "$work/pc2.log" || die "a file has the token's secret"
}

laptop() { run pc4 "coordinator $*"; }
has() { [ "$(laptop "$1 -o json" | grep -c -- "$2")" -ge "${3:-1}" ]; }
first() { laptop job list -o json | sed -n 's/^ *"job": "\(.*\)",$/\1/p' | head -n 1 | grep .; }
past() { [ "$(laptop job status "$id" -o json | field step)" -ge "$1" ]; }

cluster() {
	local section="Jobs on several machines" founder submitter id line n
	start pc1 "$(typed "$section" 1)"
	founder=$pid
	await "lines of the founder" printed pc1.out "$section" 2 >"$work/line"
	for n in 2 3; do start "pc$n" "$(cat "$work/line")"; done
	run pc4 "$(printed pc1.out "$section" 3)" >&3
	await "three voters" has "cluster status" '"stage": "voter"' 3
	await "three workers" has "cluster status" '"threads"' 3
	for n in 1 2 3; do limit "pc$n" "${LINK:-20mbit}"; done
	start pc4 "$(typed "$section" 4) --set workers.min=3" # or the slow links leave it one worker
	submitter=$pid
	await "job" first >"$work/id"
	id=$(cat "$work/id")
	await "first steps" past 3
	kill -9 "$founder"
	say "killed the founder"
	line=$(laptop token create)
	start nat "$line"
	await "worker behind NAT" has "job status $id" '"nat-.*": [0-9]'
	for n in 1 2 3; do unlimit "pc$n"; done
	wait "$submitter" || die "job submit"
	[ -s "$work/pc4/photos.safetensors" ] || die "no model on the laptop"
	same "$(laptop job status "$id" -o json | field digest)"
	start pc1 "coordinator serve"
	await "return of the founder without flags" has "cluster status" '"nats": true' 3
	! grep -q cv1- "$work"/pc[234].log "$work/nat.log" || die "a log has a token"
}

hub
for n in 1 2 3 4 5; do computer "$n"; done
behind pc5 nat
[ "${1:-share}" != share ] || share
[ "${1:-cluster}" != cluster ] || cluster
