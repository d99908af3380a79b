#!/bin/bash
# Shows on a real Kubernetes that one job has one hash. Types the commands of
# docs/guides/kubernetes.md word for word, and compares each digest and model file with those of a
# run in one process. `make kubernetes-test` calls it within tools/node.sh, once bin has the
# coordinator, Helm and images.tar. PARTS chooses among:
#
#   indexed    loses a worker's pod and pod 0, and is continued by a Job of two pods
#   predict    is an Indexed Job of four pods, two at a time, that predicts and loses a pod
#   chart      loses the leader's pod, is upgraded, uninstalled and installed again
#   manifests  lose the leader's pod, then the next leader's pod with its volume
#
# The files differ from the shipped ones only in the job that they train, and in their resources, so
# that the pods fit two cores. EPOCHS is the job's length.
set -euo pipefail

PARTS=${PARTS:-indexed predict chart manifests}
EPOCHS=${EPOCHS:-8}
PATIENCE=${PATIENCE:-300} # seconds for what must happen next
top=$PWD
PATH=$top/bin:$top/bin/helm/bin:$PATH
go build -o bin/ ./test/manual/opening # while HOME still has Go's caches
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
	kube get deployments,statefulsets,pods,pvc --output wide || true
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
	[ "$part" = indexed ] || kill -0 "$forward" 2>/dev/null || {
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

# strike WHAT POD COMMAND... does something to a pod while the job runs.
strike() {
	await "progress before $1" past $((step + 20))
	[ "$phase" = running ] || die "the job ended before $1: raise EPOCHS"
	say "$1, $2, at step $step"
	"${@:3}" "$2" >>typed 2>&1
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
	strike "the loss of the leader's pod" "$leader" kube delete pod
	await pause ask job pause "$job"
	await "whole cluster with the new pod" whole 2
}

# finished waits until the job has finished.
finished() {
	phase= # ask again, since the last answer may be the cluster's
	until [ "$phase" = finished ]; do await progress past $((step + 100)); done
}

# conclude waits for the job, and checks its result.
conclude() {
	local digest steps restarts
	finished
	digest=$(field digest <answer) steps=$(field steps <answer)
	await ledger ask job ledger "$job"
	[ "$(wc -l <answer)" -eq "$steps" ] || die "the ledger has $(wc -l <answer) rows, want $steps"
	coordinator job model "$job" --out "$part.safetensors" >/dev/null
	restarts=$(kube get pods --output jsonpath='{..restartCount}')
	[[ $restarts =~ ^0(\ 0)+$ ]] || die "containers were restarted: $restarts"
	same "$digest" "$part.safetensors"
}

pod() { kube get pods --selector "batch.kubernetes.io/job-completion-index=$1" --output jsonpath='{.items[0].metadata.name}'; }
printed() { kube logs "$(pod "$1")" | grep -E "$2" >&2; }
is() { kube wait --for "condition=$1" --timeout 5s job/train >&2; }

indexed() {
	local index outcome
	kubectl create namespace convoy >>typed
	eval "$(shown "One run as an Indexed Job" | grep apply)" >>typed
	await "bound volume" kube wait --for jsonpath=.status.phase=Bound --timeout 5s pvc/runs >/dev/null
	job=$(kubectl get pv "$(kube get pvc runs --output jsonpath='{.spec.volumeName}')" --output jsonpath='{.spec.local.path}')/digits step=0
	await "three replicas" printed 0 "has 3 replicas"
	for index in 3 0; do
		strike "the loss of pod $index" "$(pod "$index")" kube delete pod
		await "new pod $index" printed "$index" "works for|step [0-9]"
	done
	[ -z "$(kube get job/train --output jsonpath='{.status.failed}')" ] || die "a deleted pod counts as a failure"
	sed -i -E 's/^( *(completions|parallelism|value): "?)4/\12/; s/cpu: 250m/cpu: 1/' deploy/kubernetes-job/job.yaml
	strike "the end of the Job" "$(pod 0)" follow "Continue the run"
	await "two tasks" printed 0 "2 tasks on 2 nodes"
	finished
	await "complete Job" is complete
	same "$(field digest <answer)" "$job/model.safetensors"
	eval "$(shown "One run as an Indexed Job" | grep logs)" >logs
	grep -q "digest .*$(field digest <alone)" logs || die "no pod prints the digest: $(cat logs)"

	follow "Continue the run"
	await "complete Job for the finished run" is complete
	printed 0 "digest .*$(field digest <alone)" 2>>typed && ! printed 0 "step [0-9].*left" || die "the Job did not return the finished result"
	sed -i 's/- --epochs=.*/&0/' deploy/kubernetes-job/job.yaml
	follow "Continue the run"
	await "failed Job for other settings" is failed
	outcome=$(kube get job/train --output jsonpath='{.status.conditions[?(@.type=="Failed")].reason}')
	[ "$outcome" = PodFailurePolicy ] || die "wrong input has ended the Job by $outcome"
	say "a third Job returns the result, and one with other settings fails"
}

predict() {
	local volume images=20000 args='[model, predict, /runs/model.safetensors, /runs/album, --as-is, --distributed, --out=/runs/answers.csv]'
	kubectl create namespace convoy >>typed
	kube apply --filename deploy/kubernetes-job/volume.yaml >>typed
	await "bound volume" kube wait --for jsonpath=.status.phase=Bound --timeout 5s pvc/runs >/dev/null
	volume=$(kubectl get pv "$(kube get pvc runs --output jsonpath='{.spec.volumeName}')" --output jsonpath='{.spec.local.path}')
	mkdir "$volume/album"
	for sample in "$volume"/album/{0..99}.pgm; do { printf 'P5 28 28 255\n' && head -c 784 /dev/urandom; } >"$sample"; done
	(cd "$volume/album" && perl -e 'link($_ % 100 . ".pgm", "$_.pgm") or die $! for 100 .. shift() - 1' "$images")
	install --mode 644 run/model.safetensors "$volume"
	(cd "$volume" && coordinator model predict model.safetensors album --as-is -o csv) 2>>typed | sed 's,^album/,/runs/&,' >answers.csv

	sed "/^ *- train$/d; /^ *- --/d; s|args:$|& $args|; s/parallelism: 4/parallelism: 2/; s/limits: {cpu: .*}/limits: {cpu: 100m, memory: 512Mi}/" \
		"$top/deploy/kubernetes-job/job.yaml" | kube apply --filename - >>typed
	await "first part" compgen -G "$volume/.answers.csv.parts/*/*.part" >/dev/null
	kube delete pod "$(pod 0)" --grace-period 0 --force >>typed 2>&1
	[ ! -e "$volume/answers.csv" ] || die "the Job has ended before the loss of its pod"
	await "complete Job" is complete
	cmp answers.csv "$volume/answers.csv" || die "the pods have other predictions than one process"
	kube logs --selector job-name=train --tail -1 >logs
	[ "$(grep -c "answers.csv: $images images" logs)" -eq 1 ] || die "the summary is not printed once: $(cat logs)"
	[ ! -e "$volume/.answers.csv.parts" ] || die "the parts are left"
	say "four pods, two at a time, give the bytes of one process"
}

# noted WORDS prints the command of the chart's notes that has these words.
noted() { helm get notes convoy --namespace convoy | grep "^  .*$1" || die "the notes have no $1"; }

chart() {
	local line keys
	: >typed
	follow "Run on Kubernetes"
	opening "$top/docs/guides/kubernetes.md" "$(shown "Run on Kubernetes")" <typed || die "the guide shows other output"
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
	helm uninstall convoy --namespace convoy --cascade foreground >>typed 2>&1
	# Helm's --wait can return or fail before a workload is gone. The next installation would adopt it, and lose it.
	kube wait --for delete deployment/worker statefulset/coordinator --timeout "${PATIENCE}s" >>typed 2>&1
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
	strike "the loss of the leader's volume" "$leader" lose_volume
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
# The low limit also keeps the run from finishing before deleted pods are replaced.
sed -i "s/limits: {cpu: .*}/limits: {cpu: 250m, memory: 512Mi}/; s/^\( *\)- --data=digits/&\n\1- --epochs=$EPOCHS/" deploy/kubernetes-job/job.yaml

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
