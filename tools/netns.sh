#!/bin/bash
# Runs coordinators and workers each in a network namespace of its own behind a
# bridge, from the root of the checkout; needs root and iproute2.
#
# tools/netns.sh shows that a cut link changes no bit: three coordinators and two
# workers train a job; on the way the leader's link is taken down and up again, then a
# worker's, then the next leader's. Compares the digest with that of a run in one
# process. Called by `make faults`.
#
# tools/netns.sh sums does the same with a job whose sums the workers add. First only the
# path between the two workers is cut, so that the leader has to add. Called by `make faults`.
set -euo pipefail

net=10.199.0
# shellcheck source=tools/namespaces.sh
. "$(dirname "$0")/namespaces.sh"

coordinator() { ip netns exec "${tag}hub" "$BIN/coordinator" "$@"; }
cluster() { coordinator cluster status --output json >"$work/cluster"; }
status() { coordinator job status "$job" --output json >"$work/status"; }
leader() { cluster && field leader <"$work/cluster"; }

# ready COORDINATORS succeeds once that number of coordinators and two workers run.
ready() {
	cluster && [ -n "$(field leader <"$work/cluster")" ] &&
		[ "$(grep -c '"reachable": true' "$work/cluster")" -eq "$1" ] &&
		[ "$(grep -c '"nats": true' "$work/cluster")" -eq "$1" ] &&
		[ "$(grep -c '"threads":' "$work/cluster")" -eq 2 ]
}

# past STEP succeeds once the job has done that step.
past() {
	status || return 1
	case $(field phase <"$work/status") in
	finished) return 0 ;;
	failed | cancelled) die "the job ended: $(cat "$work/status")" ;;
	esac
	[ "$(field step <"$work/status")" -ge "$1" ]
}
finished() { status && past 1000000000; }

step() { field step <"$work/status"; }

# running WHAT fails once the job has ended: then WHAT has shown nothing.
running() {
	status || die "no status"
	[ "$(field phase <"$work/status")" = running ] || die "the job ended before $1: raise EPOCHS"
}

# cut NAME takes a node's link down until the job has gone on without it.
cut() {
	running "the link of $1 was cut"
	local at
	at=$(step)
	ip -n "${tag}hub" link set "$1" down
	say "cut the link of $1 at step $at"
	await "progress without $1" past $((at + 5))
	running "the link of $1 was mended"
	ip -n "${tag}hub" link set "$1" up
	say "mended it at step $(step)"
	await "cluster that is whole again" ready 3
}

# workers NATS starts w1 and w2.
workers() {
	for i in 1 2; do
		inside "w$i" "$BIN/worker" --insecure --id "w$i" --addr "$CONVOY_ADDR" --nats "nats://$1:4222" --cache "$work/w$i" --threads 1
	done
}

submit() { job=$(coordinator job submit "$work/job.yaml" "$@" 2>/dev/null); }

# replicated starts NATS, three coordinators and two workers.
replicated() {
	local number=10 i
	for name in nats r1 r2 r3 w1 w2; do
		node "$name" $((number++))
	done
	local peers=r1=$net.11:7070/$net.11:7071,r2=$net.12:7070/$net.12:7071,r3=$net.13:7070/$net.13:7071
	export CONVOY_ADDR=$net.11:7070,$net.12:7070,$net.13:7070

	inside nats "$BIN/coordinator" nats --insecure --listen "$net.10:4222"
	for i in 1 2 3; do
		inside "r$i" "$BIN/coordinator" serve --insecure --id "r$i" --store "$work/r$i" --peers "$peers" --nats "nats://$net.10:4222" \
			--listen "$net.1$i:7070" --raft-listen "$net.1$i:7071"
	done
	workers "$net.10"
	await "complete cluster" ready 3
}

cuts() {
	replicated
	printf 'name: netns\nmodel: lenet-relu\ndata: digits\nepochs: %d\n' "${EPOCHS:-12}" >"$work/job.yaml"
	submit
	await "first steps" past 20
	cut "$(leader)"
	cut w1
	cut "$(leader)"
	compare
}

# added TEXT succeeds once the job's sums are added by TEXT.
added() {
	status || return 1
	running "its sums were added by $1"
	grep -q "\"sums\": \"added by $1" "$work/status"
}

# isolate on|off decides whether the bridge drops packets between the two workers.
isolate() {
	for name in w1 w2; do
		ip -n "${tag}hub" link set "$name" type bridge_slave isolated "$1"
	done
}

sums() {
	replicated
	cat >"$work/job.yaml" <<-END
		name: sums
		model:
		  layers: [{type: maxpool, kernel: 4}, {type: conv, out: 32, kernel: 3}, {type: relu},
		    {type: conv, out: 272, kernel: 5}, {type: flatten}, {type: linear, out: 10}]
		data: digits
		batch: 128
		epochs: ${EPOCHS:-2}
		optimizer: {lr: 0.01, momentum: 0.5}
	END
	limit w1 100mbit # the job must outlast the timeouts on a fast machine too
	limit w2 100mbit
	submit --set workers.min=2
	await "first steps" past 5
	await "sums by the workers" added "2 workers"
	isolate on
	say "cut the path between w1 and w2 at step $(step)"
	await "sums by the leader" added "the leader, because"
	await "progress without that path" past $(($(step) + 5))
	isolate off
	say "mended it at step $(step)"
	await "sums by the workers" added "2 workers"
	unlimit w1 # w2 alone makes gradients as fast as such a link carries them, so w1 could not catch up
	cut w1
	await "sums by the workers" added "2 workers"
	limit w1 100mbit
	cut "$(leader)"
	await "sums by the workers" added "2 workers"
	say "the workers add again at step $(step)"
	unlimit w1
	unlimit w2
	compare
}

# compare waits for the job's end, and compares its digest with that of one process.
compare() {
	local there steps here
	until finished; do # a slow machine takes long, but a job must not stall
		await "progress towards the job's end" past $(($(step) + 1))
	done
	there=$(field digest <"$work/status")
	steps=$(field steps <"$work/status")
	coordinator job ledger "$job" --output json >"$work/ledger"
	[ "$(wc -l <"$work/ledger")" -eq "$steps" ] || die "the ledger has $(wc -l <"$work/ledger") rows, want $steps"

	say "training the same in one process"
	coordinator train --job "$work/job.yaml" --out "$work/run" --no-progress --output json >"$work/train"
	here=$(field digest <"$work/train")
	[ -n "$here" ] && [ "$here" = "$there" ] || die "digest $there in the cluster, $here in one process"
	say "passed: digest $here after $steps steps, each once in the ledger"
}

hub
case ${1:-cuts} in
cuts) cuts ;;
sums) sums ;;
*) die "want no argument or sums" ;;
esac
