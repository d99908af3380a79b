#!/bin/bash
# Runs train.sbatch as it stands, srun and mpirun on the cluster of tools/slurm.sh. Every job that finishes
# must give the digest of plain `train`, or the bytes of plain `model predict`.
# Name parts to run only those. Called by `make slurm-test`.
set -euo pipefail

PATIENCE=600 # seconds for what must happen next
IMAGES=${IMAGES:-200000} # for predict, which must outlast its faults
batch=deploy/slurm/train.sbatch
job=(--model lenet5 --epochs "${EPOCHS:-12}") # it must outlast the faults
tiny=(--set 'model={layers: [{type: conv, out: 2, kernel: 4, stride: 4}, {type: flatten}, {type: linear, out: 10}]}'
	--epochs 1 --batch 2048 --set micro_batches=64 --threads 1)
endless=("${tiny[@]}" --epochs 9000)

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

# plain NAME FLAG... trains on the login host, once for each name.
plain() { [ -e "$1.out" ] || coordinator train "${@:2}" --out "runs/$1" &>"$1.out"; }

# matches NAME OTHER wants the other run's digest, printed once, and a folder that other commands read.
matches() {
	[ -n "$(digest "$2")" ] && [ "$(digest "$1")" = "$(digest "$2")" ] || die "$1 has the digest \"$(digest "$1")\", want $(digest "$2")"
	coordinator job verify "runs/$1" >/dev/null 2>&1 || die "the record of runs/$1 is wrong"
}

same() {
	plain plain "${job[@]}"
	matches "$1" plain
}

# all NAME TASKS LAUNCHER... trains the tiny network, and wants a gradient from each task. The launcher's
# word TRAIN stands for the command.
all() {
	local name=$1 tasks=$2 word line=() begun=$SECONDS
	for word in "${@:3}"; do
		if [ "$word" = TRAIN ]; then
			line+=(coordinator train --distributed "${tiny[@]}" --set "workers.min=$tasks" --out "runs/$name")
		else
			line+=("$word")
		fi
	done
	timeout "$PATIENCE" "${line[@]}" &>"$name.out" </dev/null || die "$name exits with $?"
	local seconds=$((SECONDS - begun)) computed
	computed=$(grep -oE '"r1-(w1|task[0-9]+)[^"]*": [1-9]' "runs/$name/result.json" | cut -d- -f2 | sort -u | wc -l)
	[ "$computed" -eq "$tasks" ] || die "$computed of $tasks tasks have computed for $name"
	matches "$name" tiny
	say "$name: $computed tasks have computed, $seconds s, digest $(digest "$name")"
}

# refused NAME TASKS PATTERN COMMAND... wants the exit code 2, the reason once, and a line from each other task.
refused() {
	local code=0
	"${@:4}" &>"$1.out" || code=$?
	[ "$code" -eq 2 ] || die "$1 exits with $code, want 2"
	[ "$(grep -c -e "$3" "$1.out")" -eq 1 ] && [ "$(grep -c 'says why' "$1.out")" -eq $(($2 - 1)) ] || die "$1 does not give its reason once"
}

# interrupt NAME ID sends the signal that comes before the time limit, and wants the job requeued.
interrupt() {
	says "$1" 'step [1-9]'
	scancel --signal=USR1 "$2"
	says "$1" 'which is saved'
	await "requeue of job $2" restarted "$2"
}

cancel() {
	scancel "$1"
	await "end of job $1" gone "$1"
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

guide() {
	local line=(srun --nodes=3 --exclusive coordinator train --distributed --out runs/a)
	timeout "$PATIENCE" "${line[@]}" &>guide.out </dev/null || die "the guide's command exits with $?"
	opening docs/guides/slurm.md "${line[*]}" <guide.out || die "the guide shows other output"
	say "the guide's first command prints what the guide shows"
}

three() {
	submit three
	replicated three
	ends "$id" 0
	same three
	srun --nodes=2 coordinator train --distributed "${job[@]}" --out runs/three &>again.out || die "the repeated command fails"
	[ "$(digest again)" = "$(digest three)" ] || die "the repeated command has no result"
	refused other 3 'other settings' srun --nodes=3 coordinator train --distributed "${job[@]}" --seed 2 --out runs/three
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
	cancel "$id"
	says fewer 'which is saved'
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
	ends "$id" 0
	! grep -q 'newest checkpoint' killed.out || die "steps were computed again"
	same killed
	say "a job whose first task is killed gives the digest"
}

# srun reports the killed task. Its replica's folder is the only thing that it leaves, until the next task.
limit() {
	id=$(sbatch --parsable --output=limit.out "$batch" "${endless[@]}" --out=runs/limit)
	replicated limit
	kill -KILL "$(pgrep --newest --full '^[^ ]*coordinator train --distributed')"
	says limit 'has left\|takes over'
	says limit 'step [1-9]' $(($(grep -c 'step [1-9]' limit.out) + 1)) # a task that is still taking over has no step to save
	interrupt limit "$id"
	cancel "$id"
	srun --nodes=3 coordinator train --distributed "${tiny[@]}" --out runs/next &>next.out || die "the next run fails"
	[ -z "$(srun --nodes=3 find /tmp -name 'convoy-*' 2>/dev/null)" ] || die "the killed task's files are still there"
	say "a job that has lost a task is requeued at its time limit"
}

array() {
	cat >array.sbatch <<-END
		#!/bin/bash
		exec bash $batch "\$@" --epochs \$((1 + 9000 * SLURM_ARRAY_TASK_ID)) --out runs/element\$SLURM_ARRAY_TASK_ID
	END
	id=$(sbatch --parsable --array=0-1 --requeue --output=element%a.out array.sbatch "${tiny[@]}")
	ends "${id}_0" 0
	matches element0 tiny
	interrupt element1 "${id}_1"
	! restarted "${id}_0" || die "the finished element was requeued"
	cancel "$id"
	say "an element of an array requeues only itself"
}

heterogeneous() {
	all components 4 srun --nodes=2 --ntasks=3 TRAIN : --nodes=1 --cpus-per-task=2 TRAIN
	all steps 3 salloc --nodes=3 srun --nodes=2 TRAIN : --nodes=1 TRAIN
	! timeout "$PATIENCE" srun --nodes=1 coordinator train --distributed "${endless[@]}" --out runs/second : \
		--nodes=1 coordinator train --distributed --listen :7070 --out runs/second &>second-component.out || die "wrong flags are accepted"
	grep -q 'task 1 on n.: --listen' second-component.out || die "the second component fails without a reason"
	id=$(sbatch --parsable --output=het.out --nodes=2 : --nodes=1 --ntasks-per-node=1 --exclusive "$batch" "${endless[@]}" --out runs/het)
	says het 'all 3 tasks have joined'
	interrupt het "$id"
	says het 'all 3 tasks have joined' 2
	cancel "$id"
	say "a heterogeneous batch job uses all components, and is requeued"
}

# Two steps of one job have their own runs, and cannot train the same.
steps() {
	cat >steps.sbatch <<-'END'
		#!/bin/bash
		train() { srun --exact --ntasks=2 --cpus-per-task=1 --mem=900 coordinator train --distributed "${@:2}" --out "runs/$1"; }
		train long "$@" --epochs 9000 &>long.out &
		until grep -q 'have joined' long.out; do sleep 0.1; done
		train short "$@" &>short.out
		train long "$@" --epochs 9000 &>twice.out
	END
	id=$(sbatch --parsable --nodes=2 --exclusive --mem=0 --output=steps.out steps.sbatch "${tiny[@]}")
	ends "$id" 2
	matches short tiny
	[ "$(grep -c 'is being trained by' twice.out)" -eq 1 ] || die "a second step for one folder is not refused once"
	say "two steps of one job train two runs"
}

cores() {
	local advice
	salloc --exclusive srun --exclusive coordinator train --distributed "${tiny[@]}" --out runs/cores &>cores.out || die "srun --exclusive fails"
	advice=$(grep -o 'srun --cpus-per-task=[0-9]*' cores.out) || die "no note about the idle core"
	# shellcheck disable=SC2086
	salloc --exclusive $advice --exclusive coordinator train --distributed "${tiny[@]}" --out runs/cores &>cores.out || die "$advice fails"
	! grep -q 'computes on' cores.out || die "$advice does not help"
	say "the note about idle cores gives advice that works"
}

mpi() {
	local name launcher
	all open-mpi 3 salloc --nodes=3 mpirun.openmpi --map-by ppr:1:node --bind-to none TRAIN
	all mpich 3 salloc --nodes=3 --exclusive mpiexec.hydra -ppn 1 TRAIN
	for name in mpirun.openmpi mpiexec.hydra; do # without Slurm, after a failure in the same folder
		launcher=("$name" -n 2 --bind-to none)
		refused "$name-wrong" 2 'no-such-set' "${launcher[@]}" coordinator train --distributed --data no-such-set --out "runs/$name"
		all "$name" 2 "${launcher[@]}" TRAIN
		"${launcher[@]}" coordinator train --distributed "${endless[@]}" --out "runs/$name-long" &>"$name-long.out" </dev/null &
		says "$name-long" 'step [1-9]'
		kill -USR1 $!
		# After it has passed a signal on, MPICH's launcher sometimes ignores the exit codes of its tasks.
		! wait $! || [ "$name" = mpiexec.hydra ] || die "$name reports success for an interrupted run"
		grep -q 'which is saved' "$name-long.out" || die "$name does not pass the signal on"
	done
	say "Open MPI and MPICH give the digest, and pass signals on"
}

# It needs NODES=50. From 49 nodes on, srun has several ports.
fifty() {
	all fifty 50 srun --nodes=50 TRAIN
	all fifty-components 50 srun --nodes=30 TRAIN : --nodes=20 --cpus-per-task=2 TRAIN
	refused fifty-wrong 50 'needs --out' srun --nodes=50 --kill-on-bad-exit=0 coordinator train --distributed
	say "fifty tasks print their common error once"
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
	[ "$code" -ne 0 ] && grep -q 'coordinator model fetch timm/resnet18.a1_in1k' offline.out || die "no advice for nodes without internet"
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

# album makes IMAGES links to 100 images, and their results from one uninterrupted process.
album() {
	[ ! -d album ] || return 0
	mkdir -p album samples/{0..9}
	for sample in samples/{0..9}/{0..9}.pgm; do { printf 'P5 28 28 255\n' && head -c 784 /dev/urandom; } >"$sample"; done
	perl -e 'link(sprintf("samples/%d/%d.pgm", $_ % 10, $_ / 10 % 10), sprintf("album/%07d.pgm", $_)) or die $! for 1 .. shift' "$IMAGES"
	coordinator train --data samples --model lenet5 --resize 28 --epochs 1 --out runs/album &>album.out || die "no model for the album"
	coordinator model predict runs/album album --as-is -o csv >album.csv 2>album.out || die "one process cannot predict"
}

parts() { find ".$1.parts" -name '*.part' 2>/dev/null | wc -l; }

# has_parts FILE PERCENT: a part has about 512 of these images.
has_parts() { [ "$(parts "$1")" -ge $((IMAGES * $2 / 51200)) ]; }

# predicted NAME wants the bytes of one process, one summary, and no parts.
predicted() {
	cmp "$1.csv" album.csv || die "$1.csv differs from the file of one process"
	[ "$(grep -c "^$1.csv: $IMAGES images" "$1.out")" -eq 1 ] || die "$1 does not print its summary once"
	[ ! -e ".$1.csv.parts" ] || die "the parts of $1 are left"
}

predict() {
	album
	local kept launcher line=(coordinator model predict runs/album album --as-is --distributed -o)
	local srun=(srun --exclusive --kill-on-bad-exit=0 --wait=0)
	victim() { pgrep --oldest --full "^[^ ]*${line[*]}"; }

	"${srun[@]}" --nodes=3 --job-name=first "${line[@]}" resumed.csv &>resumed.out </dev/null &
	await "first parts" has_parts resumed.csv 15
	kill -KILL "$(victim)"
	await "parts after the kill" has_parts resumed.csv 45
	scancel --name=first --signal=USR1
	! wait $! || die "the first allocation has ended by itself"
	[ ! -e resumed.csv ] || die "there is an output before the end"
	[ "$(grep -c 'results are kept in' resumed.out)" -eq 1 ] || die "the interruption is not explained once"
	kept=$(parts resumed.csv)
	"${srun[@]}" --nodes=2 "${line[@]}" resumed.csv &>>resumed.out </dev/null || die "the second allocation exits with $?"
	counts resumed 'continuing with' 1 || die "the second allocation does not say that it continues"
	predicted resumed
	say "$IMAGES images on three nodes, with a killed task, and after $kept parts on two nodes, give the bytes of one process"

	"${srun[@]}" --nodes=3 "${line[@]}" taken.csv &>taken.out </dev/null &
	await "first parts" has_parts taken.csv 15
	kill -KILL "$(victim)"
	! wait $! || die "srun does not report the killed task"
	predicted taken
	say "two tasks take over the parts of a killed one"

	for launcher in 'mpirun.openmpi --map-by ppr:1:node --bind-to none' 'mpiexec.hydra -ppn 1'; do
		rm -f mpi.csv
		# shellcheck disable=SC2086
		timeout "$PATIENCE" salloc --nodes=3 --exclusive $launcher "${line[@]}" mpi.csv &>mpi.out </dev/null || die "$launcher exits with $?"
		predicted mpi
	done
	say "Open MPI and MPICH give the same bytes"
}

[ "$(id -u)" -ne 0 ] || die "run this as an ordinary user"
plain tiny "${tiny[@]}"
[ $# -gt 0 ] || set -- start guide three requeued fewer killed limit array heterogeneous steps cores mpi together sweep memory offline power predict
for part; do "$part"; done
