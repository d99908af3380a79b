#!/bin/sh
# Data, keys and the users that own them stay, even after a purge.
set -e
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
fi
