package platform

import (
	"errors"
	"os"
	"strconv"
	"syscall"
)

// LowerPriority gives this process the lowest CPU priority for good. On Linux each thread has
// its own nice value, and a new thread inherits that of its creator. So it lowers threads until
// it finds no new one.
//
// SCHED_IDLE would leave other programs one more percent of a core, but make this process wait
// five times as long to send a heartbeat.
func LowerPriority() error {
	lowered := map[int]bool{}
	for before := -1; len(lowered) > before; {
		before = len(lowered)
		threads, err := os.ReadDir("/proc/self/task")
		if err != nil {
			return err
		}
		for _, thread := range threads {
			id, err := strconv.Atoi(thread.Name())
			if err == nil {
				err = syscall.Setpriority(syscall.PRIO_PROCESS, id, 19)
			}
			if err != nil && !errors.Is(err, syscall.ESRCH) { // the thread has ended
				return err
			}
			lowered[id] = true
		}
	}
	return nil
}
