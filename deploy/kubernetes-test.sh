#!/bin/bash
# Shows on a real Kubernetes that one job has one hash. Types the commands under "Kubernetes"
# in docs/guides/install.md word for word, and trains a job on two workers. On the way it deletes the
# leader's pod, then the next leader's pod with its volume. Compares the digest and the model
# file with those of a run in one process. `make kubernetes-test` calls it within tools/node.sh,
# once bin has the coordinator and images.tar.
#
# The manifests differ from the shipped ones only in their requests, so that five pods fit two
# cores. EPOCHS is the job's length.
set -euo pipefail

EPOCHS=${EPOCHS:-8}
PATIENCE=${PATIENCE:-300} # seconds for what must happen next
top=$PWD
PATH=$top/bin:$PATH
HOME=$(mktemp -d -p /run) # which is the node's own
export CONVOY_TLS=$HOME/convoy-keys/ada

say() { echo "kubernetes-test: $SECONDS s: $*"; }
die() {
	say "FAILED: $*" >&3
	exit 1
}
kube() { kubectl --namespace convoy "$@"; }

finish() {
	[ "$?" -ne 0 ] || return
	grep -v '^Handling connection' ~/typed | tail -n 20 || true
	kube get pods,pvc --output wide || true
	kube events --types Warning || true
	for pod in $(kube get pods --output name); do
		kube logs --prefix --tail 20 "$pod" || true
	done
} >&3 2>&3
exec 3>&2 # a failure may happen while the output goes elsewhere
trap finish EXIT

# await WHAT COMMAND... repeats the command until it succeeds.
await() {
	local what=$1 end=$((SECONDS + PATIENCE))
	shift
	until "$@" 2>error; do
		[ "$SECONDS" -lt "$end" ] || die "no $what within $PATIENCE s: $(cat error)"
		sleep 1
	done
}

# shown HEADING prints the commands under a heading of the manual.
shown() {
	sed -n "/^#* $1\$/,/^#/{/^\`\`\`sh/,/^\`\`\`\$/{/^\`\`\`/!p}}" "$top/docs/guides/install.md" | grep . ||
		die "docs/guides/install.md has no commands under $1"
}

field() { sed -n "s/^  \"$1\": \"\{0,1\}\([^\",]*\)\"\{0,1\},\{0,1\}\$/\1/p"; }
volume() { kube get pvc "data-$1" --output jsonpath='{.spec.volumeName}'; }

# ask is the coordinator's command with JSON. A forwarded port ends with its pod.
ask() {
	kill -0 "$forward" 2>/dev/null || {
		eval "$(shown Kubernetes | grep port-forward)" >/dev/null 2>&1
		forward=$!
	}
	coordinator "$@" --output json --timeout 5s >answer
}

# whole succeeds once three coordinators are ready and vote, and two workers have said hello.
whole() {
	[ "$(kube get statefulset/coordinator --output jsonpath='{.status.readyReplicas}')" = 3 ] &&
		ask cluster status && cat answer >&2 && leader=$(field leader <answer) && [ -n "$leader" ] &&
		[ "$(grep -cE '"(reachable|nats)": true|"stage": "voter"' answer)" -eq 9 ] && [ "$(grep -c '"threads":' answer)" -eq 2 ]
}

# past STEP succeeds once the job has done that step.
past() {
	ask job status "$job" || return 1
	step=$(field step <answer) phase=$(field phase <answer)
	echo "the job is $phase at step $step" >&2
	case $phase in
	finished) return 0 ;;
	failed | cancelled | suspect) die "the job ended: $(cat answer)" ;;
	esac
	[ "$step" -ge "$1" ]
}

# strike WHAT COMMAND... does something to the leader while the job runs.
strike() {
	await "progress before $1" past $((step + 20))
	[ "$phase" = running ] || die "the job ended before $1: raise EPOCHS"
	say "$1, $leader, at step $step"
	"${@:2}" "$leader" >>typed 2>&1
	await "answer after $1" past 0
	await "progress after $1" past $((step + 20))
}

lose_volume() {
	local old commands
	old=$(volume "$1")
	commands=$(shown "A lost volume")
	eval "${commands//coordinator-1/$1}"
	[ "$(volume "$1")" != "$old" ] || die "$1 still has $old"
}

cd
ctr images import "$top/bin/images.tar" >/dev/null
mkdir deploy
cp -r "$top/deploy/kubernetes" deploy
sed -i 's/requests: {cpu: .*}/requests: {cpu: 300m, memory: 256Mi}/' deploy/kubernetes/*.yaml
sed -n 's/.*{name: \(.*\), newName: \(.*\), newTag: "\(.*\)"}/\1 \2:\3/p' deploy/kubernetes/kustomization.yaml |
	while read -r built pushed; do
		ctr images tag "$(ctr images list --quiet | grep "/$built:")" "$pushed" >/dev/null
	done

commands=$(shown Kubernetes)
eval "$commands" >>typed 2>&1
forward=$!
commands=$(shown "Workers on Kubernetes")
eval "$commands" >>typed 2>&1
await "whole cluster" whole
say "three coordinators and two workers run"

cat >job.yaml <<JOB
name: kubernetes-test
model: lenet-relu
data: digits
epochs: $EPOCHS
JOB
job=$(coordinator job submit job.yaml 2>>typed) step=0
strike "the loss of the leader's pod" kube delete pod
await pause ask job pause "$job" # or a fast machine would finish before the pod is ready
await "whole cluster with the new pod" whole
await resumption ask job resume "$job"
strike "the loss of the leader's volume" lose_volume
await "whole cluster with the new volume" whole
say "all three vote again, and $leader leads"
phase= # ask again, since the last answer was the cluster's
until [ "$phase" = finished ]; do await progress past $((step + 100)); done
there=$(field digest <answer) steps=$(field steps <answer)
await ledger ask job ledger "$job"
[ "$(wc -l <answer)" -eq "$steps" ] || die "the ledger has $(wc -l <answer) rows, want $steps"
coordinator job model "$job" --out cluster.safetensors >/dev/null

restarts=$(kube get pods --output jsonpath='{..restartCount}')
[ "$restarts" = "0 0 0 0 0" ] || die "containers were restarted: $restarts"

coordinator train --job job.yaml --out run --no-progress --output json >answer
here=$(field digest <answer)
[ -n "$here" ] && [ "$here" = "$there" ] || die "digest $there on Kubernetes, $here in one process"
cmp cluster.safetensors "$(field model_file <answer)" || die "the model files differ"
say "passed: digest $here and the model file are the same"
