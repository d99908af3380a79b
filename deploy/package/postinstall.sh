#!/bin/sh
# Starts and restarts nothing. A new machine has no settings yet, and a cluster's
# coordinators must restart one at a time.
set -e
# An upgrade keeps the mode of the settings, which may have tokens. A group's rights are
# intended only if others have none.
find -L /etc/convoy -maxdepth 1 -type f -name '*.env*' -perm /o=rwx -exec chmod go= {} +
if command -v systemd-sysusers >/dev/null; then
	systemd-sysusers convoy.conf
fi
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
fi
