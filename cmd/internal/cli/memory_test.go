package cli

import (
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"convoy/internal/system/host"
	"convoy/internal/test/testenv"
)

func TestGarbageIsBounded(t *testing.T) {
	for live, want := range map[uint64]int{0: 600, 1 << 20: 600, 8 << 20: 300, 24 << 20: 100, 96 << 20: 25, 1 << 40: 10} {
		if got := percentFor(live); got != want {
			t.Errorf("%d bytes in use: %d %%, want %d", live, got, want)
		}
	}
}

func TestCoresFitTheMemory(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "off") // so that only the cores change
	t.Setenv("GOGC", "100")
	defer runtime.SetDefaultGOMAXPROCS()
	defer func(before func() int64) { host.Memory = before }(host.Memory)
	for memory, want := range map[int64]int{1 << 20: 2, 96 << 20: 6, 1 << 30: 16} {
		runtime.GOMAXPROCS(16)
		host.Memory = func() int64 { return memory }
		TendMemory()
		if got := runtime.GOMAXPROCS(0); got != want {
			t.Errorf("%d bytes: %d cores of 16, want %d", memory, got, want)
		}
	}
}

func TestTendMemory(t *testing.T) {
	t.Setenv("GOGC", "")
	t.Setenv("GOMEMLIMIT", "")
	before := debug.SetGCPercent(100)
	defer debug.SetGCPercent(before)
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	neighbours := make([]*int, 64)
	for i := range neighbours {
		if i == len(neighbours)/2 {
			TendMemory()
		}
		neighbours[i] = new(int)
	}
	defer runtime.KeepAlive(neighbours)
	// TendMemory changes the percentage in a finalizer, which Go runs some time after a
	// collection.
	now := 100
	ctx, _ := testenv.PatientContext(t)
	for ctx.Err() == nil {
		runtime.GC()
		if now = debug.SetGCPercent(100); now != 100 {
			break
		}
		time.Sleep(time.Millisecond)
	}
	if live := uint64(64 << 20); now < percentFor(live) || now > percentFor(0) || now == 100 {
		t.Errorf("garbage is collected at %d %%, want what %d bytes in use or fewer call for", now, live)
	}
}
