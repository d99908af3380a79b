#!/bin/bash
# tools/node.sh COMMAND... runs a command beside a Kubernetes of one node: etcd, the control
# plane, a kubelet with containerd, cluster DNS and eight local volumes. Pods must meet the
# `restricted` level. There is no kube-proxy, so only headless services and that of the API work,
# and no registry: the command imports its images with `ctr`, among them convoy-pause for the pods'
# sandboxes.
#
# Node and command have their own namespaces, without a route out, and their own control
# group. Both are gone afterwards. Needs root, and the programs that `make kubernetes-test`
# installs; KUBERNETES names the folder of those from conda-forge.
set -euo pipefail

net=10.199.1 services=10.199.2
PATIENCE=${PATIENCE:-300} # seconds for what must happen next
PATH=$(realpath "${KUBERNETES:-bin/kubernetes}")/bin:$PATH

die() {
	echo "node: $*" >&2
	exit 1
}

# groups prints the folder of the node's control group in each hierarchy. Version 2 gives no
# controllers to the children of a group that has processes, so there it is a child of the root.
groups() {
	local controllers path
	if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
		echo "/sys/fs/cgroup/$name"
		return
	fi
	while IFS=: read -r _ controllers path; do
		controllers=${controllers:-unified}
		path=/sys/fs/cgroup/${controllers#name=}${path%/}
		[ ! -d "$path" ] || echo "$path/$name"
	done </proc/self/cgroup
}

finish() {
	local code=$? group end=$((SECONDS + 60))
	trap '' INT TERM HUP
	[ -z "${inside:-}" ] || kill -KILL "$inside" 2>/dev/null || true
	wait 2>/dev/null
	for group in $(groups); do # busy until the kernel has ended the last process
		until [ ! -d "$group" ] || find "$group" -depth -type d -delete 2>/dev/null; do
			[ "$SECONDS" -lt "$end" ] || die "processes are left in $group"
			sleep 0.2
		done
	done
	rm -rf "$work"
	exit "$code"
}

# enter moves this process into the new control group.
enter() {
	local group file
	for group in $(groups); do
		mkdir "$group"
		for file in cpuset.{cpus,mems}; do # version 1 leaves them empty
			[ ! -e "$group/tasks" ] || [ ! -e "$group/$file" ] || cat "$group/../$file" >"$group/$file"
		done
		echo $$ >"$group/cgroup.procs"
	done
}

# isolate shows the node its own control group as the root, and keeps its writes from the machine.
isolate() {
	local point kind options setting
	mount --no-mtab -t tmpfs tmpfs /run
	findmnt --raw --noheadings --types cgroup,cgroup2 --output TARGET,FSTYPE,FS-OPTIONS >"$work/hierarchies"
	mount -t sysfs -o ro sysfs /sys
	mount -t tmpfs tmpfs /sys/fs/cgroup
	while read -r point kind options; do
		mkdir -p "$point"
		mount -t "$kind" -o "${options%%,release_agent=*}" "$kind" "$point"
	done < <(grep ^/sys/fs/cgroup "$work/hierarchies")
	if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
		mkdir /sys/fs/cgroup/node
		echo $$ >/sys/fs/cgroup/node/cgroup.procs
		sed 's/[a-z_]\+/+&/g' /sys/fs/cgroup/cgroup.controllers >/sys/fs/cgroup/cgroup.subtree_control
	fi

	for point in /var/lib /var/log; do
		mkdir -p "/run/overlay$point"/{upper,work}
		mount -t overlay -o "lowerdir=$point,upperdir=/run/overlay$point/upper,workdir=/run/overlay$point/work" overlay "$point"
	done

	# A kubelet changes these settings, which no namespace separates. It gets files instead.
	for point in /proc/sys/{kernel,vm,fs}; do mount --bind -o ro "$point" "$point"; done
	for setting in vm/{overcommit_memory,panic_on_oom} kernel/{panic,panic_on_oops,keys/root_maxkeys,keys/root_maxbytes}; do
		cat "/proc/sys/$setting" >"/run/${setting##*/}"
		mount --bind "/run/${setting##*/}" "/proc/sys/$setting"
	done
	mount --make-rshared / # among the node's own mount namespaces

	hostname node
	ip link set lo up
	ip link add pods type bridge
	ip address add "$net.1/24" dev pods
	ip address add "$services.1/32" dev pods # the API's service
	ip link set pods up
	unset {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
}

# start PROGRAM ARGUMENT... runs one of the node's programs in the background.
declare -A running
start() {
	"$@" >"$work/$1.log" 2>&1 </dev/null &
	running[$1]=$!
}

# await WHAT COMMAND... repeats the command until it succeeds.
await() {
	local what=$1 end=$((SECONDS + PATIENCE)) program
	shift
	until "$@" >"$work/error" 2>&1; do
		for program in "${!running[@]}"; do
			kill -0 "${running[$program]}" 2>/dev/null || die "$program has ended: $(tail -n 10 "$work/$program.log")"
		done
		[ "$SECONDS" -lt "$end" ] || die "no $what within $PATIENCE s: $(tail -n 10 "$work/error" "$work"/*.log)"
		sleep 1
	done
}

control_plane() {
	local token
	token=$(openssl rand -hex 16)
	echo "$token,admin,admin,system:masters" >"$work/tokens"
	openssl ecparam -name prime256v1 -genkey -noout -out "$work/accounts.key"
	cat >"$KUBECONFIG" <<-YAML
		---
		{apiVersion: v1, kind: Config, current-context: node,
		 clusters: [{name: node, cluster: {server: "https://$net.1", certificate-authority: $work/apiserver.crt}}],
		 users: [{name: admin, user: {token: "$token"}}],
		 contexts: [{name: node, context: {cluster: node, user: admin}}]}
	YAML
	cat >"$work/admission.yaml" <<-YAML
		---
		{apiVersion: apiserver.config.k8s.io/v1, kind: AdmissionConfiguration, plugins: [{name: PodSecurity, configuration:
		  {apiVersion: pod-security.admission.config.k8s.io/v1, kind: PodSecurityConfiguration, defaults: {enforce: restricted}}}]}
	YAML
	start etcd --data-dir "$work/etcd"
	start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address "$net.1" --secure-port 443 --cert-dir "$work" \
		--service-cluster-ip-range "$services.0/24" --token-auth-file "$work/tokens" --authorization-mode RBAC \
		--admission-control-config-file "$work/admission.yaml" --kubelet-preferred-address-types InternalIP \
		--service-account-issuer node --service-account-{signing-,}key-file="$work/accounts.key"
	await "API server" kubectl get --raw /readyz
	start kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 --flex-volume-plugin-dir "$work/plugins" \
		--root-ca-file "$work/apiserver.crt"
	start kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0
}

node() {
	mkdir "$work/cni"
	cat >"$work/cni/pods.conf" <<-JSON
		{"cniVersion": "1.0.0", "name": "pods", "type": "bridge", "bridge": "pods",
		 "ipam": {"type": "host-local", "ranges": [[{"subnet": "$net.0/24"}]], "routes": [{"dst": "$services.1/32", "gw": "$net.1"}]}}
	JSON
	cat >"$work/containerd.toml" <<-TOML
		version = 2
		root = "$work/containerd"
		disabled_plugins = ["io.containerd.internal.v1.opt"]
		[plugins."io.containerd.grpc.v1.cri"]
		sandbox_image = "convoy-pause"
		disable_apparmor = true
		restrict_oom_score_adj = true
		cni = {bin_dir = "/usr/lib/cni", conf_dir = "$work/cni"}
	TOML
	cat >"$work/kubelet.yaml" <<-YAML
		---
		{apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration,
		 authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}, authorization: {mode: AlwaysAllow},
		 clusterDNS: [$net.1], clusterDomain: cluster.local, resolvConf: "", makeIPTablesUtilChains: false,
		 failSwapOn: false, oomScoreAdj: $(cat /proc/self/oom_score_adj), volumePluginDir: $work/plugins,
		 evictionHard: {memory.available: 100Mi}, imageGCHighThresholdPercent: 100}
	YAML
	# Names are cached as long as kubeadm has them cached.
	cat >"$work/Corefile" <<-CONF
		cluster.local {
		  bind $net.1
		  kubernetes {
		    kubeconfig $KUBECONFIG node
		    ttl 30
		  }
		  cache 30
		}
	CONF
	start containerd --config "$work/containerd.toml"
	start coredns -conf "$work/Corefile"
	await containerd ctr version
	start kubelet --kubeconfig "$KUBECONFIG" --config "$work/kubelet.yaml" --root-dir "$work/kubelet" --node-ip "$net.1"
	await "ready node" kubectl wait --for condition=Ready --timeout 5s node/node
}

volumes() {
	local volume
	kubectl create --filename - <<-YAML
		{"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "kubernetes.io/no-provisioner",
		 "metadata": {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}}
	YAML
	for volume in volume-{1..16}; do # a released volume is not bound again
		mkdir "$work/$volume"
		cat <<-YAML
			---
			{apiVersion: v1, kind: PersistentVolume, metadata: {name: $volume}, spec: {
			  storageClassName: local, capacity: {storage: 1Ti}, accessModes: [ReadWriteOnce, ReadWriteMany], local: {path: $work/$volume},
			  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}}}
		YAML
	done | kubectl create --filename -
}

case ${1:-} in
"") echo "usage: tools/node.sh COMMAND..." >&2 && exit 2 ;;
--enter)
	name=${2##*/}
	enter
	exec unshare --cgroup "$0" --inside "${@:2}"
	;;
--inside)
	work=$2
	export KUBECONFIG=$work/kubeconfig KUBECACHEDIR=$work/cache CONTAINERD_NAMESPACE=k8s.io
	isolate
	control_plane
	node
	volumes >/dev/null
	echo "node: $(kubelet --version) is ready after $SECONDS s"
	"${@:3}"
	;;
*)
	[ "$(id -u)" -eq 0 ] || die "only root can start one"
	work=$(mktemp -d -t convoy-node-XXXXXX)
	name=${work##*/}
	trap finish EXIT
	trap 'exit 130' INT TERM HUP
	setpriv --pdeathsig KILL unshare --net --mount --uts --ipc --pid --fork --kill-child --mount-proc "$0" --enter "$work" "$@" &
	inside=$!
	wait "$inside"
	;;
esac
