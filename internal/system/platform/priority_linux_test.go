package platform

import (
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"sync"
	"syscall"
	"testing"
)

// TestLowerPriorityHoldsForAllThreads runs in its own process, because it cannot be undone.
func TestLowerPriorityHoldsForAllThreads(t *testing.T) {
	const child = "CONVOY_TEST_PRIORITY"
	if os.Getenv(child) == "" {
		c := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		c.Env = append(os.Environ(), child+"=1")
		if out, err := c.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return
	}
	addThreads := func() {
		var started sync.WaitGroup
		for range 16 {
			started.Add(1)
			go func() {
				runtime.LockOSThread()
				started.Done()
				<-t.Context().Done()
			}()
		}
		started.Wait()
	}
	addThreads()
	if err := LowerPriority(); err != nil {
		t.Fatal(err)
	}
	addThreads()
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		t.Fatal(err)
	}
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		if got, err := syscall.Getpriority(syscall.PRIO_PROCESS, id); err != nil || 20-got != 19 { // the system call returns 20 − nice
			t.Errorf("thread %d has nice %d, %v; want 19", id, 20-got, err)
		}
	}
}
