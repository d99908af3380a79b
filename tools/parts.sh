# shellcheck shell=bash
# Runs and times the parts of .ci/run and tools/release-check.sh. The folder `work` gets their logs.
: "${work:?set it before reading this file}"

# part NAME COMMAND... runs a command, prints its output in one piece, and records its times.
part() {
	local name=$1 log=$work/$1.log result=passed times TIMEFORMAT='%0R %0U %0S' wall user system
	shift
	touch "$work/$name.failed" # until it has passed
	if times=$({ time "$@" >"$log" 2>&1; } 2>&1); then
		rm "$work/$name.failed"
	else
		result=FAILED
	fi
	read -r wall user system <<<"${times##*$'\n'}"
	{
		flock 8
		printf '\n=== %s: %s after %d s\n' "$name" "$result" "$wall"
		cat "$log"
		grep -aE '^SKIPPED: |^(# |[a-z-]+: )?LEFT OUT: ' "$log" >>"$work/notes"
		printf '%-16s %6d %6d %7d  %s\n' "$name" "$wall" $((user + system)) "$SECONDS" "$result" >&8
	} 8>>"$work/times"
}

# summary prints the times and notes, and fails if a part has failed. It repeats what failed, for
# viewers that show only the end of a long log.
summary() {
	local mark
	for mark in "$work"/*.failed; do
		[ -e "$mark" ] || continue
		printf '\n=== what failed in %s\n' "$(basename "$mark" .failed)"
		grep -a -m 8 -A 2 FAIL "${mark%.failed}.log" || tail -n 10 "${mark%.failed}.log"
	done
	printf '\n%-16s %6s %6s %7s\n' part "wall s" "CPU s" "ended s"
	awk '{ print; cpu += $3 } END { printf "%-16s %13d\n", "all", cpu }' "$work/times"
	cat "$work/notes"
	if compgen -G "$work/*.failed" >/dev/null; then
		basename -s .failed "$work"/*.failed | sed 's/^/FAILED: /'
		return 1
	fi
}
