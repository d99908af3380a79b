#!/bin/bash
# Runs train.sbatch as it stands, and srun, on the cluster of tools/slurm.sh. Every job must give the
# digest of plain `train`. Name parts to run only those. Called by `make slurm-test`.
set -euo pipefail

PATIENCE=600 # seconds for what must happen next
batch=deploy/slurm/train.sbatch
job=(--model lenet5 --epochs "${EPOCHS:-12}") # it must outlast the faults

say() { echo "slurm: $*"; }
die() {
	say "FAILED: $*"
	tail -n 25 -- "$(ls -t -- *.out | head -n 1)"
	exit 1
}

# await WHAT COMMAND... repeats the command until it succeeds.
await() {
	local what=$1 end=$((SECONDS + PATIENCE))
	shift
	until "$@" >/dev/null 2>&1; do
		[ "$SECONDS" -lt "$end" ] || die "no $what within $PATIENCE s"
		sleep 0.1
	done
}

# says NAME PATTERN [COUNT] waits until a job's output has the pattern so many times.
says() { await "\"$2\" in $1.out" counts "$1" "$2" "${3:-1}"; }
counts() { [ "$(grep -c "$2" "$1.out")" -ge "$3" ]; }
replicated() { says "$1" 'has 3 replicas' "${2:-1}"; }

# submit NAME OPTION... submits the job with options of sbatch, and sets id.
submit() { id=$(sbatch --parsable --output="$1.out" "${@:2}" "$batch" "${job[@]}" --out "runs/$1"); }

gone() { [ -z "$(squeue --noheader --jobs="$1")" ]; }

restarted() { scontrol show job "$1" | grep -q Restarts=1; }

# ends ID CODE
ends() {
	await "end of job $1" gone "$1"
	scontrol show job "$1" | grep -q "ExitCode=$2:" || die "job $1 has $(scontrol show job "$1" | grep -o 'ExitCode=[0-9:]*'), want $2"
}

digest() { sed -n 's/^digest  *//p' "$1.out"; }

# same NAME wants the digest of plain `train`, printed once, and a folder that other commands read.
same() {
	[ "$(digest "$1")" = "$(digest plain)" ] || die "$1 has the digest \"$(digest "$1")\", want $(digest plain)"
	coordinator job verify "runs/$1" >/dev/null 2>&1 || die "the record of runs/$1 is wrong"
}

start() {
	local turn begun line times=()
	for turn in 1 2 3 4 5; do
		begun=${EPOCHREALTIME/./}
		while read -r line; do
			if [ -n "$begun" ] && [[ $line =~ step\ [1-9] ]]; then
				times+=($(((${EPOCHREALTIME/./} - begun) / 1000)))
				begun=
			fi
		done < <(srun --nodes=3 --exclusive coordinator train --distributed --epochs 1 --out "runs/start$turn" 2>&1 | tee start.out)
	done
	[ "${#times[@]}" -eq 5 ] || die "srun has not trained"
	say "milliseconds from srun to LeNet's first step: $(printf '%s\n' "${times[@]}" | sort -n | xargs)"
}

three() {
	submit three
	replicated three
	ends "$id" 0
	same three
	srun --nodes=2 coordinator train --distributed "${job[@]}" --out runs/three &>again.out || die "the repeated command fails"
	[ "$(digest again)" = "$(digest plain)" ] || die "the repeated command has no result"
	local code=0
	srun --nodes=3 coordinator train --distributed "${job[@]}" --seed 2 --out runs/three &>other.out || code=$?
	[ "$code" -eq 2 ] && [ "$(grep -c 'other settings' other.out)" -eq 1 ] || die "other settings give the exit code $code"
	say "three nodes give the digest, and the command can be repeated"
}

requeued() {
	submit requeued
	replicated requeued
	scontrol requeue "$id" # SIGTERM, as in pre-emption
	says requeued 'which is saved'
	replicated requeued 2
	scancel --signal=USR1 "$id" # as before the time limit
	says requeued 'which is saved' 2
	ends "$id" 0
	same requeued
	say "a job that is requeued twice gives the digest"
}

fewer() {
	submit fewer
	replicated fewer
	scancel "$id"
	says fewer 'which is saved'
	await "end of job $id" gone "$id"
	submit fewer --nodes=2
	says fewer '2 tasks on 2 nodes'
	ends "$id" 0
	same fewer
	say "a job that continues on two nodes gives the digest"
}

killed() {
	submit killed
	replicated killed
	kill -KILL "$(cat runs/killed/lock)"
	says killed 'task 0 on n1 has ended, and task . on n. takes over'
	await "end of job $id" gone "$id"
	! grep -q 'newest checkpoint' killed.out || die "steps were computed again"
	same killed
	say "a job whose first task is killed gives the digest"
}

together() {
	local name tasks=() code=0
	for name in left right; do
		srun --nodes=3 --cpus-per-task=1 --mem=900 coordinator train --distributed "${job[@]}" --out "runs/$name" &>"$name.out" &
		tasks+=($!)
		replicated "$name"
	done
	[ "$(squeue --noheader --states=RUNNING --format=%N | grep -cx 'n\[1-3\]')" -eq 2 ] || die "the jobs do not share their nodes"
	coordinator train --distributed "${job[@]}" --out runs/right &>second.out || code=$?
	[ "$code" -eq 2 ] && grep -q 'is being trained by task 0 on n1' second.out || die "a second allocation gives the exit code $code"
	for name in "${tasks[@]}"; do wait "$name" || die "a job on shared nodes has failed"; done
	grep -q 'computes on one core' left.out || die "a task does not keep to its one core"
	same left
	same right
	say "two jobs share their nodes, and a second allocation for one folder is refused"
}

sweep() {
	printf 'model: lenet-relu\ndata: digits\nepochs: 2\nsweep: {method: grid, parameters: {optimizer.lr: [0.05, 0.1, 0.2]}}\n' >sweep.yaml
	coordinator train --sweep sweep.yaml --out runs/sweep-plain &>sweep-plain.out
	id=$(sbatch --parsable --output=sweep.out "$batch" --sweep sweep.yaml --out runs/sweep)
	ends "$id" 0
	cmp runs/sweep{,-plain}/model.safetensors || die "the sweep has another winner"
	say "a sweep gives the same winner"
}

memory() {
	id=$(sbatch --parsable --output=memory.out --mem=200 "$batch" --model alexnet --resize 224 --out runs/memory)
	ends "$id" 1
	grep -q 'needs about .* of memory' memory.out || die "a job that exceeds its memory is not refused"
	say "a task keeps to its memory"
}

offline() {
	local code=0
	srun --nodes=2 coordinator train --distributed --weights timm/resnet18.a1_in1k --out runs/offline &>offline.out || code=$?
	[ "$code" -ne 0 ] && grep -q 'coordinator model summary timm/resnet18.a1_in1k' offline.out || die "no advice for nodes without internet"
	say "nodes without internet say how to fill the cache"
}

# The first node also runs the batch script, so Slurm requeues the job.
power() {
	submit power
	replicated power
	echo off 1 >"$POWER"
	await "takeover by another task" grep -q '"Host":"n[23]"' runs/power/tasks/convoy-claims/2
	await "requeue of job $id" restarted "$id"
	echo on 1 >"$POWER"
	ends "$id" 0
	same power
	say "a job whose first node loses its power gives the digest"
}

[ "$(id -u)" -ne 0 ] || die "run this as an ordinary user"
coordinator train "${job[@]}" --out runs/plain &>plain.out
[ $# -gt 0 ] || set -- start three requeued fewer killed together sweep memory offline power
for part; do "$part"; done
