#!/bin/bash
# Shows on a real Kubernetes that one job has one hash. Types the commands of
# docs/guides/kubernetes.md word for word, and compares each digest and model file with those of a
# run in one process. `make kubernetes-test` calls it within tools/node.sh, once bin has the
# coordinator, Helm and images.tar. PARTS chooses among:
#
#   chart      loses the leader's pod, is upgraded, uninstalled and installed again
#   manifests  lose the leader's pod, then the next leader's pod with its volume
#
# The files differ from the shipped ones only in their requests, so that the pods fit two cores.
# EPOCHS is the job's length.
set -euo pipefail

PARTS=${PARTS:-chart manifests}
EPOCHS=${EPOCHS:-8}
PATIENCE=${PATIENCE:-300} # seconds for what must happen next
top=$PWD
PATH=$top/bin:$top/bin/helm/bin:$PATH
HOME=$(mktemp -d -p /run) # which is the node's own
unset CONVOY_{ADDR,CONFIG,TLS} XDG_CONFIG_HOME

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
		kube logs --prefix --all-containers --tail 20 "$pod" || true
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

# shown HEADING prints the commands under a heading of the guide: its scripts, and the lines with a prompt.
shown() {
	awk -v heading="$1" '/^```/ { block = block ? "" : $0; next }
		!block && sub(/^#+ /, "") { here = $0 == heading }
		here && (block == "```sh" || block && sub(/^\$ /, ""))' "$top/docs/guides/kubernetes.md" | grep . ||
		die "docs/guides/kubernetes.md has no commands under $1"
}

# follow HEADING runs those commands.
follow() {
	local commands
	commands=$(shown "$1")
	eval "$commands" >>typed 2>&1
}

field() { sed -n "s/^  \"$1\": \"\{0,1\}\([^\",]*\)\"\{0,1\},\{0,1\}\$/\1/p"; }
secrets() { kube get secrets --field-selector type=Opaque --output jsonpath='{..data}'; }
volume() { kube get pvc "data-$1" --output jsonpath='{.spec.volumeName}'; }

# ask is the coordinator's command with JSON. A forwarded port ends with its pod.
ask() {
	kill -0 "$forward" 2>/dev/null || {
		eval "$(shown "Without Helm" | grep port-forward)" >/dev/null 2>&1
		forward=$!
	}
	coordinator "$@" --output json --timeout 5s >answer
}

# whole WORKERS succeeds once three coordinators are ready and vote, and the workers have said hello.
whole() {
	[ "$(kube get statefulset/coordinator --output jsonpath='{.status.readyReplicas}')" = 3 ] &&
		ask cluster status && cat answer >&2 && leader=$(field leader <answer) && [ -n "$leader" ] &&
		[ "$(grep -cE '"(reachable|nats)": true|"stage": "voter"' answer)" -eq 9 ] && [ "$(grep -c '"threads":' answer)" -eq "$1" ]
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

# same DIGEST MODEL compares a result with that of one process.
same() {
	[ -n "$1" ] && [ "$1" = "$(field digest <alone)" ] || die "digest $1 on Kubernetes, $(field digest <alone) in one process"
	cmp "$2" "$(field model_file <alone)" || die "the model files differ"
	say "digest $1 and the model file are the same"
}

# submit starts the job, and deletes the leader's pod while it runs. It leaves the job paused, or
# a fast machine would finish before the pod is ready.
submit() {
	await "whole cluster" whole 2
	say "three coordinators and two workers run"
	job=$(coordinator job submit job.yaml 2>>typed) step=0
	strike "the loss of the leader's pod" kube delete pod
	await pause ask job pause "$job"
	await "whole cluster with the new pod" whole 2
}

# conclude waits for the job, and checks its result.
conclude() {
	local digest steps restarts
	phase= # ask again, since the last answer was the cluster's
	until [ "$phase" = finished ]; do await progress past $((step + 100)); done
	digest=$(field digest <answer) steps=$(field steps <answer)
	await ledger ask job ledger "$job"
	[ "$(wc -l <answer)" -eq "$steps" ] || die "the ledger has $(wc -l <answer) rows, want $steps"
	coordinator job model "$job" --out "$part.safetensors" >/dev/null
	restarts=$(kube get pods --output jsonpath='{..restartCount}')
	[[ $restarts =~ ^0(\ 0)+$ ]] || die "containers were restarted: $restarts"
	same "$digest" "$part.safetensors"
}

# noted WORDS prints the command of the chart's notes that has these words.
noted() { helm get notes convoy --namespace convoy | grep "^  .*$1" || die "the notes have no $1"; }

chart() {
	local line keys
	follow "Run on Kubernetes"
	diff <(helm get notes convoy --namespace convoy | grep '^  ') \
		<(sed -n '/^NOTES:/,/^```/{/^  /p}' "$top/docs/guides/kubernetes.md") || die "the guide shows other notes"
	eval "$(noted port-forward)" >>typed 2>&1
	forward=$!
	line=$(eval "$(noted 'token create')")
	eval "$line" >>typed 2>&1
	eval "$(noted 'job submit')" >>typed 2>&1
	say "the notes lead to a finished job"
	submit

	keys=$(secrets)
	follow "Change the chart's values"
	await "third worker" whole 3
	! helm upgrade convoy deploy/chart --namespace convoy --reuse-values --set coordinators.replicas=5 >error 2>&1 &&
		grep -q "cannot add or remove Raft members" error || die "five coordinators were not refused: $(cat error)"
	helm uninstall convoy --namespace convoy --cascade foreground --wait >>typed 2>&1
	follow "Run on Kubernetes"
	await "whole cluster after the second installation" whole 2
	[ -n "$keys" ] && [ "$keys" = "$(secrets)" ] || die "the keys have changed"
	say "an upgrade and a second installation have kept the keys"
	await resumption ask job resume "$job"
	conclude
}

manifests() {
	local -x CONVOY_TLS=$HOME/convoy-keys/ada
	follow "Without Helm"
	forward=$!
	submit
	await resumption ask job resume "$job"
	strike "the loss of the leader's volume" lose_volume
	await "whole cluster with the new volume" whole 2
	say "all three vote again, and $leader leads"
	conclude
}

cd
ctr images import "$top/bin/images.tar" >/dev/null
for image in convoy-{coordinator,worker}; do
	ctr images tag "$(ctr images list --quiet | grep "/$image:")" "registry.example/$image:1" >/dev/null
done
cp -r "$top/deploy" .
sed -i 's/requests: {cpu: .*}/requests: {cpu: 300m, memory: 256Mi}/' deploy/chart/values.yaml
sed -i '/requests:$/,+2{s/cpu: .*/cpu: 300m/; s/memory: .*/memory: 256Mi/}' deploy/kubernetes/*.yaml

cat >job.yaml <<JOB
name: kubernetes-test
model: lenet-relu
data: digits
epochs: $EPOCHS
JOB
coordinator train --job job.yaml --out run --no-progress --output json >alone 2>>typed

for part in $PARTS; do
	say "$part"
	"$part"
	kubectl delete namespace convoy >>typed
	kill "${forward:-}" 2>/dev/null || true
	rm -rf .config # the login
done
say passed
