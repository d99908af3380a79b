#!/bin/bash
# Shows with a real S3 server, SeaweedFS, that a data set in a bucket trains like its folder, and that
# each failure is explained. Called by `make s3-test`. The server listens on loopback only, on PORT and
# the 19 ports after it. Needs Linux. Name cases to run only those.
set -euo pipefail

top=$PWD
PATH=$top/bin:$top/bin/seaweedfs/bin:$PATH
PORT=${PORT:-18330}
PATIENCE=${PATIENCE:-120} # seconds for what must happen next
IMAGES=1200
work=$(mktemp -d)
cd "$work"

unset "${!AWS_@}" "${!CONVOY_@}" "${!XDG_@}" http_proxy HTTP_PROXY
export HOME=$work AWS_EC2_METADATA_DISABLED=true AWS_ENDPOINT_URL=http://127.0.0.1:$PORT
export AWS_ACCESS_KEY_ID=CONVOYTESTKEY AWS_SECRET_ACCESS_KEY=convoy-test-secret
job=(--model lenet5 --resize 28 --epochs 1)

exec 3>&2 # a failure may happen while the output goes elsewhere
say() { echo "s3-test: $SECONDS s: $*" >&3; }
die() {
	say "FAILED: $*"
	exit 1
}

finish() {
	local code=$? pid
	for pid in $(jobs -p); do kill -KILL "$pid" || true; done
	wait
	rm -f /tmp/seaweedfs-*-grpc-{"$((PORT + 1))","$((PORT + 3))","$((PORT + 5))","$((PORT + 7))"}.sock
	if [ "$code" -eq 0 ]; then rm -rf "$work"; else say "the logs are in $work"; fi
} 2>/dev/null
trap finish EXIT

# await WHAT COMMAND... repeats the command until it succeeds.
await() {
	local what=$1 end=$((SECONDS + PATIENCE))
	shift
	until "$@" 2>/dev/null; do
		[ "$SECONDS" -lt "$end" ] || die "no $what within $PATIENCE s"
		sleep 0.2
	done
}

# s3 ARGUMENTS... is curl with the credentials.
s3() {
	curl --silent --show-error --fail --aws-sigv4 aws:amz:us-east-1:s3 --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
		--header 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$@"
}

# upload PATH... copies files and folders to the bucket, under the same names. SeaweedFS fails a write
# now and then.
upload() {
	find "$@" -type f -printf "upload-file = %p\nurl = $AWS_ENDPOINT_URL/sets/%p\n" | s3 --retry 5 --parallel --parallel-max 8 --no-progress-meter --config -
}

# start_server [NAME] starts the server with the objects that it had under that name.
start_server() {
	local dir=server/${1:-main}
	mkdir -p "$dir"
	cat >"$dir/users.json" <<-END
		{"identities": [{"name": "test", "actions": ["Admin"],
		  "credentials": [{"accessKey": "$AWS_ACCESS_KEY_ID", "secretKey": "$AWS_SECRET_ACCESS_KEY"}]}]}
	END
	(cd "$dir" && exec weed server -dir . -ip 127.0.0.1 -ip.bind 127.0.0.1 -master.telemetry=false \
		-master.port $((PORT + 2)) -master.port.grpc $((PORT + 3)) -master.volumeSizeLimitMB 256 -master.electionTimeout 1s \
		-volume.port $((PORT + 4)) -volume.port.grpc $((PORT + 5)) -volume.max 32 -volume.minFreeSpace 100MiB -volume.preStopSeconds 0 \
		-filer.port $((PORT + 6)) -filer.port.grpc $((PORT + 7)) -filer.localSocket "$PWD/filer.sock" \
		-s3 -s3.port "$PORT" -s3.port.grpc $((PORT + 1)) -s3.port.iceberg 0 -s3.localSocket "$PWD/s3.sock" -s3.config users.json) >>server/log 2>&1 &
	server=$!
	await "S3 server" s3 --output /dev/null "$AWS_ENDPOINT_URL/"
}

kill_server() {
	kill -KILL "$server"
	wait "$server" 2>/dev/null || true
}

# image FILE writes 64×64 pixels of noise.
image() { { printf 'P6 64 64 255\n' && head -c 12288 /dev/urandom; } >"$1"; }

field() { sed -n "s/^  \"$1\": \"\([^\"]*\)\",\{0,1\}\$/\1/p" | grep . || die "the output has no field $1"; }

# train NAME DATA trains in runs/NAME. Its stdout and stderr go to logs/NAME.json and logs/NAME.log.
train() { exec coordinator train --data "$2" "${job[@]}" --out "runs/$1" -o json >"logs/$1.json" 2>"logs/$1.log"; }

# same NAME wants the model that the local folder has given.
same() {
	local got
	got=$(field digest <"logs/$1.json")
	[ "$got" = "$digest" ] || die "$1 has the digest $got, and the folder $digest"
	say "$1: digest ${got:0:12}, as from the folder"
}

# trains NAME DATA is both.
trains() {
	(train "$@") || die "$1: $(cat "logs/$1.log")"
	same "$1"
}

# refused WORDS COMMAND... wants the exit code of bad input, and a message with the words.
refused() {
	local words=$1 code=0
	shift
	"$@" >logs/refused 2>&1 || code=$?
	cat logs/refused >>logs/all-refused
	{ [ "$code" -eq 2 ] && grep -qF -- "$words" logs/refused; } || die "\`$*\` exits with $code, want 2 and \"$words\": $(cat logs/refused)"
	say "$(tail -n 1 logs/refused)"
}

# pause PID COUNTER BYTES stops a process once it has read (rchar) or written (wchar) so much.
pause() {
	local name count
	while [ -e "/proc/$1/fd/1" ]; do
		while read -r name count; do
			if [ "$name" = "$2:" ] && [ "$count" -gt "$3" ]; then
				kill -STOP "$1"
				return
			fi
		done <"/proc/$1/io"
	done
	die "process $1 has ended too early"
}
quarter=$((IMAGES * 12288 / 4))

case_folders() {
	trains objects s3://sets/photos
	grep -q 'dir: "\?s3://sets/photos' runs/objects/job.yaml || die "job.yaml lacks the address"
	coordinator model eval runs/objects --data s3://sets/photos >logs/eval 2>&1 || die "$(cat logs/eval)"
	coordinator data check s3://sets/photos >logs/check 2>&1 || die "$(cat logs/check)"
	grep -q "$IMAGES training images" logs/check || die "$(cat logs/check)"
	tar -cf photos.tar photos
	upload photos.tar
	trains archive s3://sets/photos.tar
}

case_resume() {
	coordinator train --data photos "${job[@]}" --epochs 5 --out runs/long -o json >logs/long.json 2>logs/long.log
	local digest pid job=("${job[@]}" --epochs 5)
	digest=$(field digest <logs/long.json)
	train resumed s3://sets/photos &
	pid=$!
	await "first epoch" grep -q 'epoch' logs/resumed.log
	kill -INT "$pid"
	! wait "$pid" || die "the run has ended before the interrupt"
	rm -r runs/resumed/data/shards # so that they come from the address in job.yaml
	coordinator train --resume runs/resumed -o json >logs/resumed.json 2>>logs/resumed.log || die "$(cat logs/resumed.log)"
	same resumed
}

case_import() {
	coordinator data import photos -o imported >logs/import 2>&1
	coordinator data import photos -o s3://sets/imported >>logs/import 2>&1 &
	local pid=$! file
	pause "$pid" wchar "$quarter"
	kill -KILL "$pid"
	wait "$pid" 2>/dev/null || true
	refused "without its manifest" coordinator data check s3://sets/imported
	coordinator data import s3://sets/photos -o s3://sets/imported >>logs/import 2>&1 || die "$(cat logs/import)"
	for file in $(find imported -type f); do
		s3 "$AWS_ENDPOINT_URL/sets/$file" | cmp -s - "$file" || die "s3://sets/$file differs from the file"
	done
	refused "is not empty" coordinator data import photos -o s3://sets/imported
	coordinator data verify s3://sets/imported >logs/verify 2>&1 || die "$(cat logs/verify)"
	trains imported s3://sets/imported

	file=$(find imported/packs -type f -print -quit)
	head -c "$(stat -c %s "$file")" /dev/urandom >"$file"
	upload "$file"
	refused "coordinator data verify s3://sets/imported" coordinator train --data s3://sets/imported "${job[@]}" --out runs/damaged
}

case_restart() {
	train restarted s3://sets/photos &
	local pid=$!
	pause "$pid" rchar "$quarter"
	kill_server
	kill -CONT "$pid"
	await "note about the server" grep -q 'trying again' logs/restarted.log
	start_server
	wait "$pid" || die "$(cat logs/restarted.log)"
	same restarted
}

case_changed() {
	local pid last=photos/dog/$((1000 + IMAGES - 1)).ppm
	train changed s3://sets/photos &
	pid=$!
	pause "$pid" rchar "$quarter"
	image other.ppm
	s3 --retry 5 --upload-file other.ppm "$AWS_ENDPOINT_URL/sets/$last"
	kill -CONT "$pid"
	ended() { wait "$pid" || { local code=$? && cat logs/changed.log && return "$code"; }; }
	refused "s3://sets/$last: the object changed" ended
	upload "$last"
}

# The objects are stored with Content-Encoding: gzip.
case_encoded() {
	mkdir encoded
	cp -r photos encoded
	gzip -r encoded
	find encoded -name '*.gz' | sed -E "s|(.*)\.gz|upload-file = &\nurl = $AWS_ENDPOINT_URL/sets/\1|" |
		s3 --retry 5 --parallel --parallel-max 8 --no-progress-meter --header 'Content-Encoding: gzip' --config -
	trains encoded s3://sets/encoded/photos
}

case_mistakes() {
	refused 'has no bucket "other"' coordinator train --data s3://other/photos
	refused 'has no bucket "other"' coordinator data import photos -o s3://other/photos
	refused "there is no object at or below s3://sets/fotos" coordinator train --data s3://sets/fotos
	refused "has no server or credentials" coordinator train --data "s3://$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY@sets/photos"
	refused "name a folder in place of s3://sets/run" coordinator train --out s3://sets/run
	refused "there is no object at or below s3://sets/fotos" coordinator model predict runs/folder s3://sets/fotos
	AWS_SECRET_ACCESS_KEY=convoy-test-secret-2 refused "rejects the credentials" coordinator train --data s3://sets/photos
	AWS_ACCESS_KEY_ID=CONVOYTESTKEY2 refused "rejects the credentials" coordinator data check s3://sets/photos
	AWS_ACCESS_KEY_ID='' refused "none were found" coordinator data import s3://sets/photos -o unwritten
	AWS_NO_SIGN_REQUEST=yes refused "AWS_NO_SIGN_REQUEST turns them off" coordinator data check s3://sets/photos
}

# placed imports the photos to s3://sets/open/photos, once. Its packs are in placed/packs too.
placed() {
	[ ! -d placed ] || return 0
	coordinator data import photos -o placed --resize 55 --keep-aspect >>logs/import 2>&1 || die "$(cat logs/import)"
	coordinator data import photos -o s3://sets/open/photos --resize 55 --keep-aspect >>logs/import 2>&1 || die "$(cat logs/import)"
	coordinator train --data placed "${streamed[@]}" --out runs/placed -o json >logs/placed.json 2>logs/placed.log || die "$(cat logs/placed.log)"
	pack=packs/$(find placed/packs -type f -printf '%s %f\n' | sort -n | tail -n 1 | cut -d ' ' -f 2)
	head -c "$(stat -c %s "placed/$pack")" /dev/urandom >noise
}
streamed=(--model lenet5 --resize 28 --fit crop --epochs 8)

put() { s3 --retry 5 --upload-file "$1" "$AWS_ENDPOINT_URL/sets/open/photos/$pack"; }

# share STORE wants a data store to have under 1 % of the set.
share() {
	local kept all
	kept=$(find "$1" -type f -exec cat {} + | wc -c) all=$(cat placed/packs/* | wc -c)
	[ $((100 * kept)) -lt "$all" ] || die "$1 has $kept bytes for a set of $all"
	say "$1 has $kept bytes for a set of $all: $(awk "BEGIN { printf \"%.2f\", 100 * $kept / $all }") %"
}

# waits WORDS wants the cluster's job to give the words as its reason.
waits() {
	has_reason() { coordinator job status "$id" -o json >logs/status && grep '"reason"' logs/status | grep -qF -- "$1"; }
	await "reason with \"$1\"" has_reason "$1"
	cat logs/status >>logs/all-status
	say "$(grep -m 1 '"reason"' logs/status | cut -c 14-330)"
}

# advances wants it to take further steps.
advances() {
	step() { coordinator job status "$id" -o json | sed -n 's/^  "step": \([0-9]*\),$/\1/p'; }
	local from
	from=$(step)
	further() { [ "$(step)" -gt $((from + 2)) ]; }
	await "step after $from" further
}

case_cluster() {
	placed
	local digest id name i peers='' routes='' nats='' addr='' pids=() at=$((PORT + 8))
	digest=$(field digest <logs/placed.json)
	for i in 0 1 2; do
		addr+=,127.0.0.1:$((at + 4 * i)) nats+=,nats://127.0.0.1:$((at + 4 * i + 2)) routes+=,nats://127.0.0.1:$((at + 4 * i + 3))
		peers+=,r$i=127.0.0.1:$((at + 4 * i))/127.0.0.1:$((at + 4 * i + 1))
	done
	local -x CONVOY_ADDR=${addr#,} CONVOY_DATA_PLACE=s3://sets/open
	for i in 0 1 2; do
		coordinator serve --id "r$i" --store "cluster/r$i" --http off --peers "${peers#,}" --nats-routes "${routes#,}" \
			--listen "127.0.0.1:$((at + 4 * i))" --raft-listen "127.0.0.1:$((at + 4 * i + 1))" \
			--nats-listen "127.0.0.1:$((at + 4 * i + 2))" --nats-cluster-listen "127.0.0.1:$((at + 4 * i + 3))" 2>"logs/r$i.log" &
		pids+=($!)
	done
	# They hold little, so every epoch comes from the server. The last one has wrong credentials.
	local worker=(worker --nats "${nats#,}" --threads 1 --cache '' --data-memory 2MiB)
	for name in w1 w2; do
		"${worker[@]}" --id "$name" 2>"logs/$name.log" &
		pids+=($!)
	done
	AWS_SECRET_ACCESS_KEY=convoy-test-secret-3 "${worker[@]}" --id w3 2>logs/w3.log &
	pids+=($!)
	await "cluster" coordinator healthcheck --addr "127.0.0.1:$at" >/dev/null
	id=$(coordinator job submit --timeout 1m --data s3://sets/open/photos "${streamed[@]}" --set workers.min=3 2>logs/submit) || die "$(cat logs/submit)"
	advances
	explains() { coordinator cluster status -o json | grep -q 'asks the coordinators for the data.*rejects the credentials'; }
	await "word from the worker without access" explains
	! grep 'cannot read the data set' logs/w1.log logs/w2.log >&3 || die "a worker with access does not read in place"

	kill_server
	waits "does not answer"
	start_server empty
	waits 'has no bucket \"sets\"'
	kill_server
	AWS_SECRET_ACCESS_KEY=convoy-test-secret-2 start_server
	waits "rejects the credentials"
	kill_server
	start_server
	advances
	put noise
	waits "s3://sets/open/photos/$pack has changed"
	put "placed/$pack"
	timeout $((5 * PATIENCE)) coordinator job watch "$id" >logs/watch 2>&1 || die "$(cat logs/watch)"
	coordinator job status "$id" -o json >logs/cluster.json
	same cluster
	for i in 0 1 2; do share "cluster/r$i/data"; done

	# A client needs no access to the place.
	AWS_SECRET_ACCESS_KEY=convoy-test-secret-3 coordinator job verify "$id" >logs/verify 2>&1 || die "$(cat logs/verify)"
	AWS_SECRET_ACCESS_KEY=convoy-test-secret-3 coordinator model eval "$id" >logs/eval 2>&1 || die "$(cat logs/eval)"
	coordinator data list | grep -q s3://sets/open/photos || die "data list lacks the place"
	coordinator cluster backup backup.tar >logs/backup 2>&1 || die "$(cat logs/backup)"
	coordinator data import photos --name private -o s3://sets/open-not/photos >>logs/import 2>&1
	coordinator job submit --data s3://sets/open-not/photos "${job[@]}" >/dev/null 2>logs/submit || die "$(cat logs/submit)"
	say "$(grep 'is uploaded' logs/submit)"
	grep -q 'is uploaded.*--data-place' logs/submit || die "no note about the upload: $(cat logs/submit)"
	kill "${pids[@]}"
	wait "${pids[@]}"
}

case_streamed() {
	placed
	local digest pid job=("${streamed[@]}")
	digest=$(field digest <logs/placed.json)
	train streamed s3://sets/open/photos &
	pid=$!
	await "first epoch" grep -q 'epoch' logs/streamed.log
	kill -INT "$pid"
	! wait "$pid" || die "the run has ended before the interrupt"
	resume() { coordinator train --resume runs/streamed -o json "$@" >logs/streamed.json 2>logs/streamed.log; }
	stops() {
		! resume || die "the run goes on, want \"$1\""
		grep -F -- "$1" logs/streamed.log | grep -qF -- --resume || die "want \"$1\": $(cat logs/streamed.log)"
		cat logs/streamed.log >>logs/all-refused
		say "$(tail -n 1 logs/streamed.log)"
	}
	AWS_SECRET_ACCESS_KEY=convoy-test-secret-2 stops "rejects the credentials"
	put noise
	stops "s3://sets/open/photos/$pack has changed"
	put "placed/$pack"
	kill_server
	start_server empty
	stops 'has no bucket "sets"'
	kill_server
	resume &
	pid=$!
	await "note about the server" grep -q 'does not answer' logs/streamed.log
	start_server
	wait "$pid" || die "$(cat logs/streamed.log)"
	same streamed
	share runs/streamed/data
	coordinator job verify runs/streamed >logs/verify 2>&1 || die "$(cat logs/verify)"
	coordinator model eval runs/streamed >logs/eval 2>&1 || die "$(cat logs/eval)"
}

# Three tasks of --distributed read the set in place.
case_tasks() {
	placed
	local digest i pids=() job=("${streamed[@]}" --distributed --listen 127.0.0.1:0 --set workers.min=3)
	local -x CONVOY_TASKS=3 CONVOY_ALLOCATION=one
	digest=$(field digest <logs/placed.json)
	CONVOY_TASK=0 train tasks s3://sets/open/photos &
	pids+=($!)
	for i in 1 2; do
		CONVOY_TASK=$i coordinator train --data s3://sets/open/photos "${job[@]}" --out runs/tasks 2>"logs/task$i.log" &
		pids+=($!)
	done
	for i in "${pids[@]}"; do wait "$i" || die "$(cat logs/task*.log)"; done
	same tasks
	share runs/tasks/data
	! grep 'cannot read the data set' runs/tasks/tasks/*.jsonl >&3 || die "a task does not read in place"
}

# Predictions of objects equal those of their files, also after a kill and with three tasks.
case_predict() {
	local i pid bytes pids=() read=0 line=(coordinator model predict runs/folder s3://sets/photos --threads 1)
	coordinator model predict runs/folder photos -o csv 2>logs/predict | sed 's,^photos/,s3://sets/&,' >folder.csv
	"${line[@]}" -o killed.csv >logs/predict 2>&1 &
	pid=$!
	pause "$pid" rchar $((3 * quarter))
	kill -KILL "$pid"
	wait "$pid" 2>/dev/null || true
	"${line[@]}" -o killed.csv >logs/predict 2>&1 || die "$(cat logs/predict)"
	cmp killed.csv folder.csv || die "the objects have other predictions than their files"
	grep 'reused the results' logs/predict >&3 || die "the killed command has kept nothing"

	for i in 0 1 2; do # a shell's counters include those of its ended children
		(JOB_COMPLETION_INDEX=$i CONVOY_TASKS=3 CONVOY_ALLOCATION=one "${line[@]}" --distributed -o tasks.csv >"logs/predict$i" 2>&1 &&
			read -r _ bytes <"/proc/$BASHPID/io" && echo "$bytes" >"logs/read$i") &
		pids+=($!)
	done
	for i in 0 1 2; do
		wait "${pids[i]}" || die "$(cat "logs/predict$i")"
		read=$((read + $(<"logs/read$i")))
	done
	cmp tasks.csv folder.csv || die "three tasks have other predictions than one process"
	[ "$read" -lt $((8 * quarter)) ] || die "three tasks have read $read bytes for images of $((4 * quarter))"
	say "three tasks have read $(cat logs/read[012] | xargs) bytes, with listings and models, for images of $((4 * quarter))"
}

mkdir -p logs photos/cat photos/dog
for ((i = 0; i < IMAGES; i += 2)); do
	image "photos/cat/$((1000 + i)).ppm"
	image "photos/dog/$((1001 + i)).ppm"
done
start_server
s3 --request PUT "$AWS_ENDPOINT_URL/sets"
upload photos
(train folder photos) || die "$(cat logs/folder.log)"
digest=$(field digest <logs/folder.json)
say "$IMAGES images are in s3://sets/photos; their folder gives the digest ${digest:0:12}"

[ "$#" -gt 0 ] || set -- folders resume import restart changed encoded mistakes cluster streamed tasks predict
for name in "$@"; do "case_$name"; done

if grep -rlF -e "$AWS_ACCESS_KEY_ID" -e "$AWS_SECRET_ACCESS_KEY" --exclude-dir server . >&3; then
	die "these files have credentials"
fi
say "passed; no run, job or log has credentials"
