#!/bin/bash
# Shows on a compose cluster with keys that one job has one hash: trains lenet-relu on
# digits with three coordinators and four workers; on the way kills a worker, a
# follower, the leader and NATS, and starts each again; compares the digest and
# the model file with those of a run in one process. Then it follows
# docs/guides/docker-compose.md: the client, the caches, the benchmark, a prune, a worker
# outside, a reboot, a removed coordinator and a restore. Called by `make compose-test` from the root
# of the checkout, once bin has the programs.
#
#   CONVOY_GO_IMAGE  the image that compiles; one of this machine's Go unless given
#   COMPOSE          the command, such as "docker compose"
#   CONVOY_PORT_1    host ports of the coordinators, to _3; any free ones unless given
#   CONVOY_PAGE_1    the same for their pages
#   EPOCHS           8 unless given
#   SHORT            if set, the test ends after comparing the digests: `make compose-short`
set -euo pipefail

COMPOSE=${COMPOSE:-docker-compose}
EPOCHS=${EPOCHS:-8}
PATIENCE=${PATIENCE:-180} # seconds for what must happen next, such as a job's next step
project=convoytest$$
work=$(mktemp -d)
started= outside= progress=
workers=4 # in the cluster

say() { echo "compose-test: $*"; }
die() {
	say "FAILED: $*" >&2
	exit 1
}

file=$PWD/deploy/compose.yml
compose() { $COMPOSE --project-name "$project" --file "$file" "$@"; }
up() { compose up --detach "$@" >"$work/up" 2>&1 || die "$(cat "$work/up")"; }
down() { compose down >"$work/down" 2>&1 || die "$(cat "$work/down")"; }

# client ARG... runs the command line in a container, from a private folder of the host.
client() (cd "$work/home" && compose run --rm -T coordinator "$@")

# guide TEXT runs the guide's block of commands that has the text, in the client's folder.
guide() {
	local lines
	lines=$(awk -v RS='```' -v text="$1" 'sub(/^sh\n/, "") && index($0, text)' docs/guides/docker-compose.md)
	[ -n "$lines" ] || die "no block of the guide has $1"
	(cd "$work/home" && COMPOSE_FILE=$file COMPOSE_PROJECT_NAME=$project bash -ec "${lines//docker compose/$COMPOSE}") \
		</dev/null >"$work/guide" 2>&1 || die "the guide's $1: $(cat "$work/guide")"
}

finish() {
	local code=$?
	trap - EXIT
	[ -z "$outside" ] || kill "$outside" || true
	if [ -n "$started" ]; then
		if [ "$code" -ne 0 ]; then
			compose ps || true
			compose logs --no-color --tail=100 || true
		fi
		compose --profile client down --volumes --timeout 5 >/dev/null 2>&1 || say "could not take project $project down" >&2
	fi
	rm -rf "$work"
	exit "$code"
}
trap finish EXIT
trap 'exit 130' INT TERM

# free_port prints a port below the ephemeral range that nobody listens on.
free_port() {
	local port
	while true; do
		port=$((20000 + RANDOM % 10000))
		[[ $(env) != *"=$port"* ]] || continue # chosen before
		(exec 3<>"/dev/tcp/127.0.0.1/$port") 2>/dev/null || break
	done
	echo "$port"
}

# await WHAT COMMAND... repeats the command until it succeeds. The time starts again whenever the
# command changes `progress`, so a job on a busy machine may be slow, but must not stall.
await() {
	local what=$1 end=$((SECONDS + PATIENCE)) seen=$progress
	shift
	until "$@" 2>"$work/error"; do
		[ "$progress" = "$seen" ] || seen=$progress end=$((SECONDS + PATIENCE))
		[ "$SECONDS" -lt "$end" ] || die "no $what, and no progress for $PATIENCE s: $(cat "$work/error")"
		sleep 0.1
	done
}

# field NAME prints a top-level value of the indented JSON on stdin.
field() { sed -n "s/^  \"$1\": \"\{0,1\}\([^\",]*\)\"\{0,1\},\{0,1\}\$/\1/p"; }

coordinator() { bin/coordinator "$@"; }
status() { coordinator job status "$job" --output json; }
container() { compose ps --all --quiet "$1"; }

# ready succeeds once somebody leads, three coordinators are well and the
# workers have said hello.
ready() {
	coordinator cluster status --output json >"$work/cluster" &&
		[ -n "$(field leader <"$work/cluster")" ] &&
		[ "$(grep -c '"reachable": true' "$work/cluster")" -eq 3 ] &&
		[ "$(grep -c '"nats": true' "$work/cluster")" -eq 3 ] &&
		[ "$(grep -c '"threads":' "$work/cluster")" -ge "$workers" ]
}

healthy() {
	local id
	for id in $(container c1) $(container c2) $(container c3); do
		[ "$(docker inspect --format '{{.State.Health.Status}}' "$id")" = healthy ] || return 1
	done
}

# past STEP succeeds once the job has done that step.
past() {
	status >"$work/status" || return 1
	case $(field phase <"$work/status") in
	finished) return 0 ;;
	failed | cancelled) die "the job ended: $(cat "$work/status")" ;;
	esac
	progress=$(field step <"$work/status")
	[ "$progress" -ge "$1" ]
}

finished() { past 1000000000; }

# chosen FUNCTION succeeds once the function names one container, and sets id to it.
chosen() { id=$($1) && [[ $id =~ ^[0-9a-f]+$ ]]; }

# kill_at PERCENT WHAT CONTAINER-FUNCTION kills what the function names at that
# point of the run. The job is paused while the container starts again: that may take
# longer than all of its steps.
kill_at() {
	local percent=$1 what=$2 choose=$3 at id
	await "step at $percent %" past $((steps * percent / 100))
	await "container for the $what" chosen "$choose"
	await "status before the kill" past 0
	at=$(field step <"$work/status")
	[ "$(field phase <"$work/status")" = running ] || die "the job ended before the $what could be killed: raise EPOCHS"
	date -u +%s%N >>"$work/kills"
	docker kill "$id" >/dev/null
	say "killed the $what ($(docker inspect --format '{{.Name}}' "$id")) at step $at of $steps"
	if [ "$what" = NATS ]; then
		sleep 2 # nothing can be computed meanwhile
		docker start "$id" >/dev/null
		await "cluster that is whole again" ready
	else
		await "progress without the $what" past $((at + 5))
		await "pause" coordinator job pause "$job" >/dev/null
		docker start "$id" >/dev/null
		await "cluster that is whole again" ready
		await "status during the pause" past 0
		at=$(field step <"$work/status")
		await "resumption" coordinator job resume "$job" >/dev/null
	fi
	await "progress after the $what was started again" past $((at + 10))
}

# The containers of each service. A call of Compose takes seconds on a busy machine, in which the
# job could finish. So they are looked up before the job starts.
declare -A containers_of

a_worker() { # one that has a share of the work: its name has its container's id
	local id
	coordinator cluster status --output json | tr -d ' \n' | grep -o '{"worker":"[^}]*"high":[1-9][^}]*}' |
		sed 's/{"worker":"worker-\([0-9a-f]*\)-.*/\1/' >"$work/busy"
	for id in ${containers_of[worker]}; do
		if grep -q "^${id:0:12}" "$work/busy"; then
			echo "$id"
			return
		fi
	done
}
leader() {
	local leads
	leads=$(coordinator cluster status --output json | field leader)
	[ -n "$leads" ] && echo "${containers_of[$leads]}"
}
follower() {
	local leads
	leads=$(coordinator cluster status --output json | field leader)
	for r in c1 c2 c3; do
		if [ "$r" != "$leads" ]; then
			echo "${containers_of[$r]}"
			return
		fi
	done
}
nats() { echo "${containers_of[nats]}"; }

# page URL prints the answer to a GET, with its status line.
page() (
	local rest=${1#http://}
	local address=${rest%%/*}
	exec 3<>"/dev/tcp/${address/://}"
	printf 'GET /%s HTTP/1.0\r\nHost: %s\r\n\r\n' "${rest#*/}" "$address" >&3
	cat <&3
)

# cached prints the files in each worker's cache.
cached() {
	local id
	for id in $(container worker); do docker cp "$id:/cache" - | tar --list | grep -v '/$' | sort; done
}

# held wants the authority in use by the holder, which waits, and by no other running container.
held() {
	local holder
	holder=$(container holder)
	[ "$(docker ps --no-trunc --quiet --filter "volume=${project:-deploy}_authority")" = "$holder" ] || die "the holder is not the only container with the authority"
	[ "$(docker inspect --format '{{.State.Status}} {{.RestartCount}}' "$holder")" = "running 0" ] || die "the holder does not wait"
}

# prune deletes the project's stopped containers and unused volumes.
prune() {
	local only=(--force --filter "label=com.docker.compose.project=$project")
	docker container prune "${only[@]}"
	docker volume prune --all "${only[@]}" 2>/dev/null || docker volume prune "${only[@]}" # before Docker 23
}

answers() { (exec 3<>"/dev/tcp/$1/$2") 2>/dev/null; }

# photos_job ARG... trains on the host's folder through the client.
photos_job() {
	client job submit photos --model lenet-relu --resize 28 --epochs 2 --batch 4 --micro-batches 4 --no-progress "$@" \
		>"$work/submit" 2>&1 || die "the client: $(cat "$work/submit")"
}

for port in CONVOY_{PORT,PAGE}_{1,2,3}; do
	export "$port=${!port:-$(free_port)}"
done
export CONVOY_ADDR=127.0.0.1:$CONVOY_PORT_1,127.0.0.1:$CONVOY_PORT_2,127.0.0.1:$CONVOY_PORT_3
cat >"$work/job.yaml" <<JOB
name: compose-test
model: lenet-relu
data: digits
epochs: $EPOCHS
JOB

mkdir -p "$work"/home/photos/{a,b}
for n in 1 2 3 4 5; do
	cp infer/testdata/bars.jpg "$work/home/photos/a/$n.jpg"
	cp infer/testdata/stripes.jpg "$work/home/photos/b/$n.jpg"
done
chmod -R go= "$work/home"
[ "$(id -u)" -ne 0 ] || chown -R 4321:4322 "$work/home"
export CONVOY_TLS=$work/key
unset CONVOY_PUBLISH CONVOY_WORKERS COMPOSE_PROJECT_NAME
if [ -z "${CONVOY_GO_IMAGE:-}" ]; then
	export CONVOY_GO_IMAGE=convoy-go
	tools/go-image.sh "$CONVOY_GO_IMAGE" >/dev/null
fi

say "starting project $project with $($COMPOSE version 2>/dev/null | head -n 1)"
started=yes
up --build --scale worker=4
await "healthy coordinators" healthy
docker cp "$(container keys):/authority/admin/." "$CONVOY_TLS"
await "complete cluster" ready
if CONVOY_TLS='' coordinator job list >"$work/refusal" 2>&1 || ! grep -q -e --tls "$work/refusal"; then
	die "a caller without a key is not told to bring one: $(cat "$work/refusal")"
fi
say "a caller without a key is refused"
coordinator job web --link >"$work/links" 2>"$work/error" || die "no links: $(cat "$work/error")"
[ "$(wc -l <"$work/links")" -eq 3 ] || die "$(wc -l <"$work/links") links, want 3"
while read -r link; do
	bare=${link%/*/}/
	[[ $(page "$bare") == "HTTP/1.0 403"*--link* ]] || die "$bare does not ask for a link"
	[[ $(page "$link") == "HTTP/1.0 200"* ]] || die "$bare refuses its link"
done <"$work/links"
say "the three pages answer only with a link"
# Each `up` repeats this. The containers that are restarted below must still fit the others.
docker start --attach "$(container keys)" >/dev/null || die "the keys cannot be kept"

for service in c1 c2 c3 nats worker; do containers_of[$service]=$(container "$service"); done
job=$(coordinator job submit "$work/job.yaml" 2>/dev/null)
steps=$(status | field steps)
say "submitted $job, $steps steps"
kill_at 10 worker a_worker
kill_at 30 follower follower
kill_at 50 leader leader
kill_at 70 NATS nats
await "end of the job" finished
status >"$work/status"
say "$(field phase <"$work/status") with test accuracy $(field test_accuracy <"$work/status")"

# The ledger has every step once, and rows on both sides of each kill.
coordinator job ledger "$job" --output json >"$work/ledger"
[ "$(wc -l <"$work/ledger")" -eq "$steps" ] || die "the ledger has $(wc -l <"$work/ledger") rows, want $steps"
sed 's/.*"time":"\([^"]*\)".*/\1/' "$work/ledger" | date -u -f - +%s%N >"$work/times"
while read -r kill; do
	before=$(awk -v k="$kill" '$1 < k' "$work/times" | wc -l)
	[ "$before" -gt 0 ] && [ "$before" -lt "$steps" ] || die "a kill fell outside of the run: $before of $steps rows before it"
	say "a kill fell between row $before and row $((before + 1)) of $steps"
done <"$work/kills"
[ "$(wc -l <"$work/kills")" -eq 4 ] || die "$(wc -l <"$work/kills") kills, want 4"
coordinator job model "$job" --out "$work/cluster.safetensors" >/dev/null

say "training the same in one process"
coordinator train --job "$work/job.yaml" --out "$work/run" --no-progress --output json >"$work/train"
here=$(field digest <"$work/train") there=$(field digest <"$work/status")
[ -n "$here" ] && [ "$here" = "$there" ] || die "digest $there in the cluster, $here in one process"
cmp "$work/cluster.safetensors" "$(field model_file <"$work/train")" || die "the model files differ"
say "digest $here and the model file are the same"
[ -z "${SHORT:-}" ] || exit 0

digits=(job submit digits --out digits.safetensors)
client "${digits[@]}" >"$work/submit" 2>&1 || die "the client: $(cat "$work/submit")"
go run ./test/manual/opening docs/guides/docker-compose.md "coordinator ${digits[*]}" <"$work/submit" || die "the guide shows other output"

photos_job --out model.safetensors
[ "$(stat -c %u:%g "$work/home/model.safetensors")" = "$(stat -c %u:%g "$work/home")" ] || die "the model has another owner than its folder"
client job model "$job" --out /cache/kept.safetensors >/dev/null
! client cluster backup /data/convoy.tar 2>"$work/refusal" || die "the client writes into the image's anonymous volume"
grep -q -e --volume "$work/refusal" || die "no remedy: $(cat "$work/refusal")"
mkdir "$work/backups"
(cd "$work/home" && compose run --rm -T --volume "$work/backups:$work/backups" coordinator cluster backup "$work/backups/convoy.tar" >/dev/null)
[ -s "$work/backups/convoy.tar" ] || die "a mounted folder does not get the backup"
say "the client trains on a folder of the host, whose owner gets the model"
host=$(docker network inspect --format '{{(index .IPAM.Config 0).Gateway}}' bridge) # this machine, but not its loopback
! answers "$host" "$CONVOY_PORT_1" || die "the port is published unasked"
cache=$(cached | sort -u) || die "the workers' cache is empty"

down
export CONVOY_PUBLISH=0.0.0.0
workers=2
up
[ "$(cached)" = "$cache"$'\n'"$cache" ] || die "the workers have lost their cache"
client model predict /cache/kept.safetensors photos/a/1.jpg >/dev/null || die "the client has lost its cache"
say "the caches survive down and up"
await "cluster after down and up" ready
guide "bench scaling"
grep -q "measuring cluster convoy (3 coordinators, 2 workers)" "$work/guide" || die "the benchmark measures another cluster: $(cat "$work/guide")"
[ -s "$work/home/scaling.svg" ] || die "the benchmark draws no plot"
say "the client measures how the cluster scales"

held
prune >"$work/pruned"
grep -q "${project}_client-cache" "$work/pruned" || die "the prune has spared an unused volume: $(cat "$work/pruned")"
client job list >/dev/null || die "the prune has locked the client out"
say "the client has its key after a prune"

! answers "$host" "$CONVOY_PAGE_1" || die "the web UI is published without TLS"
compose run --rm -T --entrypoint /coordinator keys token enable /authority >/dev/null
line=$(client token create --advertise "${CONVOY_ADDR//127.0.0.1/$host}")
# shellcheck disable=SC2086 # the line has several words
env -u CONVOY_TLS -u CONVOY_ADDR CONVOY_CONFIG="$work/config" bin/$line --threads 1 --cache "$work/cache" 2>"$work/outside" &
outside=$! workers=3
await "worker from outside" ready
guide "cluster backup convoy.tar"

if [ -n "${ENGINE_DIR:-}" ]; then
	tools/engine.sh --restart
	await "cluster after the reboot" ready
	say "the cluster returns after a restart of the engine"
else
	say "LEFT OUT: the reboot, which needs the engine of tools/engine.sh"
fi

# Docker restarts a removed coordinator. That must not cause an election.
restarted() { [ "$(docker inspect --format '{{.RestartCount}}' "$1")" -ge 2 ]; }
term() { coordinator cluster status --output json | field term | grep .; }
coordinator cluster remove c1 >/dev/null
before=$(term)
photos_job --set workers.min=3 --out outside.safetensors
say "a job that needs the worker outside finishes without c1"
await "restarts of the removed coordinator" restarted "$(container c1)"
[ "$(term)" = "$before" ] || die "the removed coordinator has caused an election"

kill "$outside"
outside=''
CONVOY_WORKERS=1 guide "cluster restore /dev/stdin"
[ "$(container worker | wc -l)" -eq 1 ] || die "CONVOY_WORKERS does not set the number of workers"
await "healthy coordinators after the restore" healthy
! coordinator job list >/dev/null 2>&1 || die "a key of the deleted authority works"
client job model "$job" --out restored.safetensors >/dev/null
cmp "$work/cluster.safetensors" "$work/home/restored.safetensors" || die "the restored job has another model"
photos_job --out later.safetensors
compose run --rm -T --entrypoint /coordinator keys token enable /authority >/dev/null
client token create >/dev/null
say "the backup restores a cluster whose volumes were deleted"
say "passed"
