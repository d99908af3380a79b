#!/bin/bash
# deploy/manifests.sh FOLDER writes coordinators.yaml and workers.yaml for kubectl: the chart with
# an autoscaler, and without the hooks that make keys. `make kubernetes-manifests` updates
# deploy/kubernetes with it, and `make manifests` fails if that is stale.
set -euo pipefail
top=$(dirname "$0")/..
out=${1:?usage: deploy/manifests.sh FOLDER}

for file in coordinators.yaml workers.yaml; do
	text=$("$top/bin/helm/bin/helm" template "$top/deploy/chart" --show-only "templates/$file" \
		--set keys.create=false,workers.autoscaling.enabled=true)
	{
		echo "# Generated from deploy/chart by \`make kubernetes-manifests\`."
		sed '1d; /^# Source: /d; /^$/d' <<<"$text"
	} >"$out/$file"
done
