#!/bin/bash
# Installs the files of dist in three clean Debian containers that run systemd: one gets the
# .deb, one the .rpm and one the archive. Each trains alone. Then their services form a
# cluster with keys, which must reach the same digest. A removal must leave the data. At last
# they form another cluster with tokens.
# Called by `make dist-test` once dist and bin/debian.tar are built.
set -euo pipefail

project=convoydist$$
machines=(deb rpm tar)
services="convoy-coordinator convoy-worker"
arch=$(docker version --format '{{.Server.Arch}}')

say() { echo "dist-test: $*"; }
die() {
	say "FAILED: $*" >&2
	exit 1
}

# try MACHINE SCRIPT runs the script there. on also ends the test if it fails.
try() { docker exec --workdir /root --env CONVOY_ADDR=deb,rpm,tar "$project-$1" bash -ec "$2"; }
on() { try "$@" || die "on $1: $2"; }

await() {
	local end=$((SECONDS + 60))
	until try "$@" >/dev/null 2>&1; do
		[ "$SECONDS" -lt "$end" ] || die "on $1, not within 60 s: $2"
		sleep 0.5
	done
}

finish() {
	local code=$?
	for m in "${machines[@]}"; do
		[ "$code" -eq 0 ] || try "$m" "for s in $services; do journalctl --lines 10 --unit \$s; done" || docker logs "$project-$m" || true
	done >&2
	docker rm --force "${machines[@]/#/$project-}" >/dev/null || true
	docker network rm "$project" >/dev/null || true
	docker rmi "$project" >/dev/null || true
	exit "$code"
}
trap finish EXIT
trap 'exit 130' INT TERM

digest() { sed -n 's/^  "digest": "\(.*\)".*/\1/p'; }
property() { on "$1" "systemctl show --value --property $2 convoy-coordinator"; }

# private MACHINE FOLDER... fails if a file there admits others than its owner.
private() {
	local open
	open=$(on "$1" "find ${*:2} -type f -perm /go=rwx")
	[ -z "$open" ] || die "on $1 others can read $open"
}

# systemd must write to the container's own control group, and mount the services' sandboxes.
boot() {
	docker run --detach --tty --name "$project-$1" --hostname "$1" --network "$project" --network-alias "$1" \
		--cap-add SYS_ADMIN --security-opt apparmor=unconfined --cgroupns private --tmpfs /run --env container=docker \
		--volume "$PWD/dist:/dist:ro" "$project" sh -c \
		'mount -o remount,bind,rw /sys/fs/cgroup/systemd || mount -o remount,bind,rw /sys/fs/cgroup; exec /lib/systemd/systemd' >/dev/null
	await "$1" "systemctl is-active multi-user.target"
}

declare -A prefix=([deb]=/usr [rpm]=/usr [tar]=/usr/local)
declare -A install=(
	[deb]="dpkg --install /dist/*_$arch.deb"
	[rpm]="rpm --upgrade --replacepkgs --force-debian /dist/*.\$(uname -m).rpm"
	[tar]="tar -xf /dist/*_$arch.tar.gz -C /usr/local --strip-components 1 --keep-directory-symlink --no-overwrite-dir
		mkdir -p /etc/convoy && cp -n /usr/local/share/doc/convoy/*.env /etc/convoy
		chmod 600 /etc/convoy/*.env
		systemd-sysusers && systemctl daemon-reload"
)
declare -A remove=(
	[deb]="dpkg --purge convoy"
	[rpm]="rpm --erase --force-debian convoy"
	[tar]="systemctl disable --now $services
		tar -tf /dist/*_$arch.tar.gz | sed '/\/\$/d; s|[^/]*|/usr/local|' | xargs rm"
)

(cd dist && sha256sum --check --quiet SHA256SUMS)
docker import bin/debian.tar "$project" >/dev/null
docker network create --internal "$project" >/dev/null
for m in "${machines[@]}"; do
	boot "$m"
	on "$m" "${install[$m]}" >/dev/null
	private "$m" /etc/convoy "${prefix[$m]}/share/doc/convoy/*.env"
	on "$m" "cd ${prefix[$m]}/share; test -s man/man1/coordinator-job-submit.1.gz; . bash-completion/completions/coordinator"
	on "$m" "cd ${prefix[$m]}/share; test -s man/man5/coordinator-job-file.5.gz; grep -q optimizer.lr doc/convoy/job-file.md; test -s doc/convoy/commands.md"
	alone=$(on "$m" "coordinator train --out run --no-progress --output json" | digest)
	[ -n "$alone" ] && [ "$alone" = "${want:=$alone}" ] || die "digest '$alone' on $m, want ${want:-one}"
	say "$m: $(on "$m" "coordinator version") trains"
done

on tar "systemctl start $services"
on tar "! coordinator cluster status --addr 127.0.0.1 2>/dev/null"
on tar "runuser -u convoy -- coordinator token create --addr 127.0.0.1 --role admin --uses 1 |
	coordinator login 127.0.0.1 --token-file /dev/stdin" >/dev/null
await tar "coordinator cluster status --addr 127.0.0.1 --output json | grep '\"threads\":'"
on tar "systemctl stop $services; rm -r /var/lib/convoy/data; coordinator logout" >/dev/null
say "without settings the services are a cluster of one, which admits the admin after a login"

for m in "${machines[@]}"; do
	on "$m" "printf 'CONVOY_%s\\n' ID=$m PEERS=deb=deb,rpm=rpm,tar=tar TLS=/var/lib/convoy/key HTTP=:7075 >>/etc/convoy/coordinator.env
		printf 'CONVOY_%s\\n' {ADDR,NATS}=deb,rpm,tar TLS=/var/lib/convoy-worker/key PEER_LISTEN=:7072 THREADS=1 >>/etc/convoy/worker.env"
done
on deb "systemctl start convoy-coordinator"
await deb "systemctl is-failed convoy-coordinator"
[ "$(property deb ExecMainStatus) $(property deb NRestarts)" = "2 0" ] || die "without its key: want exit code 2 and no restart"
on deb "journalctl --unit convoy-coordinator | grep -F /var/lib/convoy/key" >/dev/null
say "a service without its key is not restarted"

on deb "coordinator keys init keys; coordinator keys add keys coordinator ${machines[*]}
	coordinator keys add keys worker lab; coordinator keys add keys user ada" >/dev/null
for m in "${machines[@]}"; do
	[ "$m" = deb ] || on deb "tar -c keys/$m keys/lab" | docker cp - "$project-$m:/root"
	on "$m" "install -D -m 600 -t /var/lib/convoy/key keys/$m/* && chown -R convoy: /var/lib/convoy
		install -D -m 600 -t /var/lib/convoy-worker/key keys/lab/* && chown -R convoy-worker: /var/lib/convoy-worker
		systemctl enable --now --quiet $services"
done
# A worker whose goodbye was lost in a restart stays in the list, with 0 threads.
whole="coordinator cluster status --tls keys/ada --output json | grep -cE '\"nats\": true|\"threads\": [1-9]' | grep -x 6"
await deb "$whole"
job=$(on deb "coordinator job submit run/job.yaml --tls keys/ada")
on deb "timeout 300 coordinator job watch $job --tls keys/ada" >/dev/null
has_job="coordinator job status $job --tls keys/ada --output json | grep $want"
await deb "$has_job"
say "three coordinators and three workers reach digest $want"
on deb "coordinator job web --link --tls keys/ada | grep -c ^https:// | grep -x 3" >/dev/null
say "each coordinator has a page with HTTPS"

on tar "systemctl kill --signal QUIT convoy-coordinator" # Go ends as after a panic
await tar "systemctl show convoy-coordinator | grep -x NRestarts=1"
await deb "$whole"
say "a service that crashes is restarted"

for m in "${machines[@]}"; do
	process=$(property "$m" MainPID)
	on "$m" "chmod 644 /etc/convoy/*.env; ${install[$m]}; grep -x CONVOY_ID=$m /etc/convoy/coordinator.env" >/dev/null
	private "$m" /etc/convoy /var/lib/convoy{,-worker}/key
	on "$m" "stat -c %a /var/lib/convoy{,-worker} | uniq | xargs | grep -x 700" >/dev/null
	[ "$(property "$m" MainPID)" = "$process" ] || die "an upgrade on $m stopped the service"
done
say "installing again keeps settings and processes; settings, keys and data are private"

for m in "${machines[@]}"; do
	on "$m" "cp -r /etc/convoy settings; ${remove[$m]}" >/dev/null
	on "$m" "! command -v coordinator worker && ! systemctl is-active --quiet $services"
done
for m in "${machines[@]}"; do
	on "$m" "${install[$m]}; cp settings/* /etc/convoy; systemctl start convoy-coordinator" >/dev/null
done
await deb "$has_job"
say "after a removal and a new installation the cluster has its keys and its job"

for m in "${machines[@]}"; do
	on "$m" "systemctl stop $services; rm -r /var/lib/convoy/*; sed -i /^CONVOY/d /etc/convoy/*.env"
done
authority=/var/lib/convoy/authority
on deb "coordinator keys init $authority && chown -R convoy: /var/lib/convoy
	printf '%s\\n' CONVOY_INIT=true CONVOY_AUTHORITY=$authority >>/etc/convoy/coordinator.env
	systemctl enable --now --quiet convoy-coordinator" >/dev/null
token() { on deb "coordinator token create --authority $authority --advertise deb --role $1" | grep -o 'cv1-[^ ]*'; }
join() { on "$1" "printf '%s\\n' CONVOY_JOIN=deb CONVOY_TOKEN=$(token "$2") ${3:-} >>/etc/convoy/$2.env; systemctl enable --now --quiet convoy-$2"; }
for m in "${machines[@]}"; do
	[ "$m" = deb ] || join "$m" coordinator
	join "$m" worker CONVOY_BACKGROUND=true
done
on deb "coordinator login deb --token $(token admin)" >/dev/null
logged_in="unset CONVOY_ADDR;"
await deb "$logged_in ${whole/ --tls keys\/ada/}"
for m in "${machines[@]}"; do
	on "$m" "sed -i /^CONVOY_TOKEN/d /etc/convoy/*.env; systemctl restart $services"
	await deb "$logged_in ${whole/ --tls keys\/ada/}"
	on "$m" "! journalctl | grep cv1-"
	on "$m" "cut -d ' ' -f 19 /proc/\$(systemctl show --value --property MainPID convoy-worker)/stat | grep -x 19" >/dev/null
done
on deb "$logged_in timeout 300 coordinator job submit run/job.yaml --watch --no-progress --output json | grep $want" >/dev/null
say "passed: services join by token and restart without it, and no token is in a journal"
