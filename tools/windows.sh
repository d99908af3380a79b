#!/bin/bash
# Runs the Windows programs of `make platforms` under wine, as a user of Windows would,
# and compares what they compute with bin/coordinator. Needs Debian's wine and
# gcc-mingw-w64-x86-64-win32. Called by `make windows` from the root of the checkout.
set -euo pipefail

PATIENCE=${PATIENCE:-120} # seconds for what must happen next
export LC_ALL=C.UTF-8 TERM=dumb WINEDEBUG=-all
here=$PWD/bin/coordinator
there=$PWD/bin/windows-amd64
work=$(mktemp -d)
export WINEPREFIX=$work/wine
home="$WINEPREFIX/drive_c/Users/Ada L"
pids=()

say() { echo "windows: $*"; }
die() {
	say "FAILED: $*" >&2
	tail -n 5 "$work"/*.log >&2 || true
	exit 1
}

finish() {
	local code=$?
	trap - EXIT
	[ "${#pids[@]}" -eq 0 ] || kill -9 "${pids[@]}" 2>/dev/null || true
	wait 2>/dev/null || true
	wineserver --kill 2>/dev/null || true
	rm -rf "$work"
	exit "$code"
}
trap finish EXIT
trap 'exit 130' INT TERM

# windows makes a Windows, with the library that Go's programs draw random numbers from
# and wine 8 lacks.
windows() {
	wineboot --init >"$work/wine.log" 2>&1 || die "wine does not start"
	x86_64-w64-mingw32-gcc -shared -O2 -x c - -o "$WINEPREFIX/drive_c/windows/system32/bcryptprimitives.dll" -ladvapi32 <<-'C'
		#include <windows.h>
		BOOLEAN NTAPI SystemFunction036(PVOID, ULONG);
		__declspec(dllexport) BOOL WINAPI ProcessPrng(PBYTE to, SIZE_T n) { return SystemFunction036(to, (ULONG)n); }
	C
	mkdir -p "$home"
}

# await WHAT COMMAND... repeats the command until it succeeds.
await() {
	local what=$1 end=$((SECONDS + PATIENCE))
	shift
	until "$@"; do
		[ "$SECONDS" -lt "$end" ] || die "no $what within $PATIENCE s"
		sleep 0.1
	done
}

# linux and wined run coordinator on either system; stderr goes to a log.
linux() { "$here" "$@" 2>>"$work/linux.log" || die "on Linux: coordinator $*"; }
wined() { wine "$there/coordinator.exe" "$@" 2>>"$work/windows.log" || die "on Windows: coordinator $*"; }

digest() { sed -n 's/^  "digest": "\(.*\)".*/\1/p'; }

# same WHAT WINDOWS LINUX compares two results.
same() {
	[ -n "$3" ] && [ "$2" = "$3" ] || die "$1 differs: $2 on Windows, $3 on Linux"
	say "$1: the same as on Linux"
}

# pictures FOLDER makes two classes of grey pictures, as PGM files.
pictures() {
	local class i value
	for class in "äpfel grün" birnen; do
		mkdir -p "$1/$class"
		for i in {100..123}; do
			value=$((i + ${#class} * 8))
			{
				printf 'P5 28 28 255\n'
				head -c 784 /dev/zero | tr '\0' "\\$(printf %o "$value")"
			} >"$1/$class/$i.pgm"
		done
	done
}

# interrupted presses Ctrl-C in the terminal of a training run.
interrupted() {
	local code=0
	mkfifo "$work/keys"
	script -qefc "wine '$there/coordinator.exe' train --epochs 5 --out 'runs\\digits'" /dev/null <"$work/keys" >"$work/terminal.log" &
	pids+=($!)
	exec 3>"$work/keys"
	await "first step" grep -qs "epoch 1/5" "$work/terminal.log"
	printf '\003' >&3
	wait "${pids[0]}" || code=$?
	pids=()
	exec 3>&-
	[ "$code" -eq 130 ] || die "Ctrl-C ended it with exit code $code, want 130"
	grep -q 'interrupted at step' "$work/terminal.log" || die "it does not say at which step it was interrupted"
}

# background NAME PROGRAM ARGUMENT... starts a Windows program that ends with this script.
background() {
	local name=$1 program=$2
	shift 2
	wine "$there/$program" "$@" >"$work/$name.log" 2>&1 &
	pids+=($!)
}

# heard NAME TEXT prints the address that a process logs with a message.
heard() {
	await "$1 that says: $2" grep -q "$2" "$work/$1.log"
	grep "$2" "$work/$1.log" | grep -o '127\.0\.0\.1:[0-9]*' | head -n 1
}

# cluster starts a coordinator and two workers, and sets address to the coordinator's.
cluster() {
	background coordinator coordinator.exe serve --store cluster --listen 127.0.0.1:0 --nats-listen 127.0.0.1:0
	local nats name
	nats=nats://$(heard coordinator "connected to NATS")
	address=$(heard coordinator '"msg":"serving"')
	if wine "$there/coordinator.exe" serve --store cluster --listen 127.0.0.1:0 2>"$work/second.log"; then
		die "two coordinators run in one folder"
	fi
	grep -q "belongs to a running process" "$work/second.log" || die "a second coordinator in the folder says something else"
	for name in w1 w2; do
		background "$name" worker.exe --id "$name" --addr "$address" --nats "$nats" --cache cache --threads 1
	done
}

[ -x "$here" ] && [ -f "$there/coordinator.exe" ] || die "bin lacks the programs: run \`make build platforms\`"
windows
cd "$home"

interrupted
same "a run that was interrupted and resumed with 3 workers" \
	"$(wined train --resume 'runs\digits' --workers 3 -o json | digest)" "$(linux train --epochs 5 --out linux/digits -o json | digest)"
same "the same run, continued" \
	"$(wined train --resume 'runs\digits' --epochs 6 -o json | digest)" "$(linux train --resume linux/digits --epochs 6 -o json | digest)"

pictures "My pictures"
printf 'name: fruit\r\nmodel: lenet-relu\r\ndata: {name: fruit, dir: C:\\Users\\Ada L\\My pictures}\r\nbatch: 8\r\nepochs: 3\r\n' >job.yaml
tr -d '\r' <job.yaml | sed 's/dir: .*}/dir: My pictures}/' >linux.yaml
same "a job file with a folder of drive C" \
	"$(wined train --job 'C:\Users\Ada L\job.yaml' --out 'C:\Users\Ada L\runs\fruit' -o json | digest)" \
	"$(linux train --job linux.yaml --out linux/fruit -o json | digest)"
same "an imported set" \
	"$(wined data import 'C:\Users\Ada L\My pictures' -o 'sets\fruit' | grep ^manifest)" "$(linux data import "My pictures" -o linux/set | grep ^manifest)"
same "what the network sees in pictures" \
	"$(wined model predict 'runs\fruit' 'My pictures\birnen\*.pgm' | tr '\\' /)" "$(linux model predict linux/fruit "My pictures/birnen/"*.pgm)"
tuning=(--data "My pictures" --resize 20 --fit crop --set augment.resized_crop=0.5 -o json)
same "fine-tuning in two stages, on reduced photos" \
	"$(wined train --weights 'runs\fruit' "${tuning[@]}" --workers 2 | digest)" "$(linux train --weights linux/fruit "${tuning[@]}" | digest)"
cluster
job=$(wined job submit job.yaml --addr "$address")
same "the job on a cluster" "$(wined job watch "$job" --addr "$address" -o json | digest)" "$(digest <linux/fruit/result.json)"
say "passed"
