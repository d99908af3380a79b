#!/bin/bash
# tools/slurm.sh COMMAND... runs a command as an ordinary user on the login host of a real Slurm with
# the nodes n1, n2 and n3, or as many as NODES says, up to 200. It needs root, Go, slurm-wlm, munge and iproute2.
#
# The command starts in the user's home, which all nodes share. Each node has its own /tmp, and two
# cores. Like many real nodes, each also has an address that the others cannot reach, and a name that
# leads to loopback. All of it lives in new namespaces, so no packet leaves, and every process ends with
# this script. Write "off 1" or "on 1" to the file that POWER names to switch the power of node 1.
set -euo pipefail

if [ "$1" != --inside ]; then
	exec unshare --net --uts --mount --pid --fork --kill-child --mount-proc "$0" --inside "$@"
fi
shift
lab=/run/lab user=student uid=35000 nodes=${NODES:-3}
export SLURM_CONF=$lab/slurm.conf

await() {
	for _ in $(seq 600); do
		! "$@" >/dev/null 2>&1 || return 0
		sleep 0.1
	done
	echo "slurm: never true: $*" >&2
	tail -n 5 "$lab"/*.log >&2
	return 1
}

# overlay FILE replaces a file of /etc with stdin, in this mount namespace.
overlay() {
	local copy
	copy=$(mktemp -p "$lab")
	cat >"$copy"
	chmod 644 "$copy"
	mount --bind "$copy" "/etc/$1"
}

hosts() {
	printf '127.0.0.1 localhost\n10.35.0.250 login\n'
	for number in $(seq "$nodes"); do echo "10.35.0.$number n$number"; done
}

# node NUMBER
node() {
	local name=n$1
	ip netns add "$name"
	ip -n "$name" link add unused type veth peer name nowhere
	ip -n "$name" address add 172.17.0.1/16 dev unused
	ip link add "to$1" type veth peer name eth0 netns "$name"
	ip link set "to$1" master lan up
	ip -n "$name" address add "10.35.0.$1/24" dev eth0
	for link in lo unused nowhere eth0; do ip -n "$name" link set "$link" up; done
	mkdir "$lab/spool-$name"
	hosts | sed "s/^10.35.0.$1 /127.0.1.1 /" >"$lab/hosts-$name"
	boot "$name"
}

# boot NAME
boot() {
	local name=$1
	nsenter --net="/run/netns/$name" unshare --uts --mount sh -c \
		"hostname $name && mount -t tmpfs none /tmp && mount --bind $lab/hosts-$name /etc/hosts && exec slurmd -b -D -N $name" &>"$lab/$name.log" &
}

switch_power() {
	local to number
	while read -r to number <"$lab/power"; do
		if [ "$to" = off ]; then
			ip link set "to$number" down # first, so that no connection is closed
			ip netns pids "n$number" | xargs kill -KILL || true # some end by themselves
		else
			ip link set "to$number" up
			boot "n$number"
		fi
	done
}

mount -t tmpfs -o mode=755 none /run
mkdir -p /run/munge "$lab/state" "$lab/home" "$lab/bin"
cp "${BIN:-bin}/coordinator" "$lab/bin" # the checkout may be closed to other users
CGO_ENABLED=0 go build -o "$lab/bin/" ./test/manual/opening
cp -R --parents deploy docs/guides/slurm.md "$lab/home"
chown -R "$uid" "$lab/home"
hosts | overlay hosts
printf 'passwd: files\ngroup: files\nhosts: files\n' | overlay nsswitch.conf
{ cat /etc/passwd; echo "$user:x:$uid:$uid::$lab/home:/bin/bash"; } | overlay passwd
{ cat /etc/group; echo "$user:x:$uid:"; } | overlay group
hostname login
ip link set lo up
ip link add lan type bridge
ip address add 10.35.0.250/24 dev lan
ip link set lan up

cat >"$SLURM_CONF" <<CONF
ClusterName=lab
SlurmctldHost=login(10.35.0.250)
SlurmUser=root
StateSaveLocation=$lab/state
SlurmdSpoolDir=$lab/spool-%n
SlurmctldPidFile=$lab/slurmctld.pid
SlurmdPidFile=$lab/%n.pid
# A requeued job waits until its old credential has expired.
AuthInfo=cred_expire=10
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
MpiDefault=none
MailProg=/bin/true
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU_Memory
DefMemPerCPU=1000
SlurmdParameters=config_overrides
SchedulerParameters=sched_interval=1,bf_interval=1,batch_sched_delay=0
# The strictest setting: one task's exit ends the others.
KillOnBadExit=1
SlurmdTimeout=60
ReturnToService=2
NodeName=n[1-$nodes] NodeAddr=10.35.0.[1-$nodes] CPUs=2 RealMemory=2000
PartitionName=all Nodes=ALL Default=YES MaxTime=INFINITE State=UP
CONF

mungekey --create --keyfile "$lab/munge.key"
munged --foreground --key-file "$lab/munge.key" --seed-file "$lab/munge.seed" &>"$lab/munge.log" &
await munge -n
slurmctld -D &>"$lab/slurmctld.log" &
for number in $(seq "$nodes"); do node "$number"; done
idle() { [ "$(sinfo --noheader --Node --format=%t | grep -cx idle)" -eq "$nodes" ]; }
await idle
mkfifo --mode=666 "$lab/power"
switch_power &
disown -a
cd "$lab/home"
setpriv --reuid "$uid" --regid "$uid" --clear-groups \
	env -i HOME="$lab/home" USER="$user" PATH="$lab/bin:/usr/bin:/bin" SLURM_CONF="$SLURM_CONF" POWER="$lab/power" "$@"
