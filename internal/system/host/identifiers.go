package host

import (
	"os"
	"strings"
)

// Identifiers returns strings by which processes can recognise that they run on
// the same host: the host name, which outlasts a reboot, and on Linux the kernel's
// boot ID, which all containers of a host share. It omits what cannot be read.
func Identifiers() (ids []string) {
	if name, err := os.Hostname(); err == nil && name != "" {
		ids = append(ids, name)
	}
	if bootID, err := os.ReadFile("/proc/sys/kernel/random/boot_id"); err == nil {
		ids = append(ids, strings.TrimSpace(string(bootID)))
	}
	return ids
}
