#!/bin/sh
# Stops the services, except in an upgrade. For a removal dpkg passes "remove", and rpm 0.
set -e
case $1 in
remove | 0)
	if [ -d /run/systemd/system ]; then
		systemctl disable --now convoy-worker.service convoy-coordinator.service
	fi
	;;
esac
