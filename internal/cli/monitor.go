package cli

import (
	"os"
	"strings"
	"syscall"
)

// The runtime's variable, and the setting that keeps its monitor thread awake.
const (
	runtimeSettings = "GODEBUG"
	monitorAwake    = "schedtrace"
)

// CalmMonitor makes the monitor thread of Go's runtime poll every 10 ms. By default the
// monitor sleeps while a process is idle, and polls every 20 µs for some milliseconds
// after each wake-up. The processes of a cluster wait for one another in every step, so
// each would wake its monitor in every step, on the cores that compute. During a LeNet job
// that takes a sixth of the cores.
//
// The monitor stays awake if the runtime prints scheduler traces. At the longest interval
// that is one line on stderr in 24 days. The first line comes at the start if the machine
// has been up for longer.
//
// The runtime reads its settings when it starts, so CalmMonitor executes the program
// again, in the same process. Systems that cannot do that continue without the setting.
func CalmMonitor() {
	settings, changed := calm(os.Getenv(runtimeSettings))
	if !changed {
		return
	}
	path, err := os.Executable()
	if err == nil && os.Setenv(runtimeSettings, settings) == nil {
		_ = syscall.Exec(path, os.Args, os.Environ()) // returns only if it fails
	}
}

// calm adds the setting, unless the user has set it.
func calm(settings string) (_ string, changed bool) {
	if strings.Contains(settings, monitorAwake+"=") {
		return settings, false
	}
	if settings != "" {
		settings += ","
	}
	return settings + monitorAwake + "=2147483647", true
}
