package host

import (
	"fmt"
	"os"
	"strings"
	"time"
)

// Busy is the time that the first cpus have not been idle since the machine was
// started, time stolen by a hypervisor included; ok is false where the system does
// not tell.
func Busy(cpus int) (sum time.Duration, ok bool) {
	b, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, false
	}
	return parseBusy(string(b), cpus)
}

func parseBusy(text string, cpus int) (sum time.Duration, ok bool) {
	const tick = 10 * time.Millisecond // what Linux shows to programs, on every architecture of ours
	for line := range strings.Lines(text) {
		var cpu int
		var user, nice, system, idle, wait, irq, softirq, steal int64
		n, err := fmt.Sscanf(line, "cpu%d %d %d %d %d %d %d %d %d", &cpu, &user, &nice, &system, &idle, &wait, &irq, &softirq, &steal)
		if n == 9 && err == nil && cpu < cpus {
			sum += time.Duration(user+nice+system+irq+softirq+steal) * tick
			ok = true
		}
	}
	return sum, ok
}
