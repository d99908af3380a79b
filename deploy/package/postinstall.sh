#!/bin/sh
# Starts and restarts nothing. A new machine has no settings yet, and a cluster's
# coordinators must restart one at a time.
set -e
if command -v systemd-sysusers >/dev/null; then
	systemd-sysusers convoy.conf
fi
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
fi
