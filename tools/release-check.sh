#!/bin/bash
# tools/release-check.sh TARGET:LIMIT... runs targets of the Makefile, each for at most its limit,
# such as 20m. Called by `make release-check`.
#
# It continues where it stopped: a target that has passed with the same files and seeds is left out.
# After a change all targets run again, beginning with those that have not passed before.
# bin/release-check has the logs and times. Delete it to start from the beginning.
#
# The targets take one of ten shares of their seeds, and the next commit takes the next share.
# ALL_SEEDS=1 takes all seeds, and allows each target ten times its limit.
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1
unset SKIP_UNCHANGED MAKEFLAGS # with make -i, a failure would count as a pass

shares=10 patience=1
[ "${ALL_SEEDS:-0}" = 0 ] || shares=1 patience=10
commits=$(git rev-list --count HEAD) || exit 1
share=$((commits % shares))

work=bin/release-check
mkdir -p "$work"
exec 9>"$work/lock"
flock --nonblock 9 || { echo "another release check runs in this checkout: wait for it, or end it" >&2 && exit 1; }
rm -f "$work"/*.failed "$work/group"
: >"$work/times"
echo "The seeds were those of SHARE=$share SHARES=$shares." >"$work/notes"
# shellcheck source=tools/parts.sh
. tools/parts.sh

# inputs prints a hash of the checkout's files, committed or not, and of the seeds.
inputs() {
	{
		echo "$share $shares ${SEEDS:-} ${FIRST:-} ${FUZZTIME:-}"
		go env GOVERSION
		git rev-parse 'HEAD^{tree}'
		git diff --binary HEAD
		git ls-files -z --others --exclude-standard | xargs -0 --no-run-if-empty sha256sum
	} | sha256sum
}

# limited LIMIT COMMAND... ends the command at the limit. It gets a process group of its own, whose
# other members have a minute to clean up after it.
limited() {
	local limit=$((${1%[smh]} * patience))${1: -1} status=0 group tenths
	timeout --kill-after 1m "$limit" "${@:2}" 9>&- &
	group=$!
	echo "$group" >"$work/group"
	wait "$group" || status=$?
	rm "$work/group"
	for ((tenths = 0; tenths < 600; tenths++)); do
		kill -0 -- "-$group" 2>/dev/null || break
		sleep 0.1
	done
	kill -KILL -- "-$group" 2>/dev/null
	[ "$status" -ne 124 ] || echo "FAILED: it has not ended within its limit of $limit"
	return "$status"
}
# The terminal's signals do not reach that group.
trap '[ ! -e "$work/group" ] || kill "$(cat "$work/group")"; wait; exit 130' INT TERM HUP

open=() passed_before=()
for entry; do
	[[ $entry =~ ^[a-z0-9-]+:[1-9][0-9]*[smh]$ ]] || { echo "$entry: want a target and its time limit, such as fuzz:20m" >&2 && exit 2; }
	if [ -e "$work/${entry%:*}.passed" ]; then passed_before+=("$entry"); else open+=("$entry"); fi
done

checked=$(inputs)
for entry in "${open[@]}" "${passed_before[@]}"; do
	target=${entry%:*}
	record=$work/$target.passed # the inputs, and the line of times
	if [ -e "$record" ] && [ "$(head -n 1 "$record")" = "$checked" ]; then
		echo "$(tail -n 1 "$record") earlier" >>"$work/times"
		continue
	fi
	rm -f "$record"
	echo "running $target; its output goes to $work/$target.log"
	part "$target" limited "${entry#*:}" make "$target" "SHARE=$share" "SHARES=$shares" &
	wait $! # in the foreground, a part would delay the trap
	if [ "$(inputs)" != "$checked" ]; then
		summary
		echo "files have changed during $target: see git status, and run the check again" >&2
		exit 1
	fi
	[ -e "$work/$target.failed" ] || printf '%s\n' "$checked" "$(tail -n 1 "$work/times")" >"$record"
done
summary
