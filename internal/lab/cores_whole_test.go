//go:build long

package lab

import (
	"slices"
	"strings"
	"testing"
	"time"

	"convoy/internal/numeric/threads"
	"convoy/internal/system/host"
)

// spin computes for some CPU time.
//
//go:noinline
func spin(length time.Duration) {
	for spent, x := time.Duration(0), 1.0; spent < length; {
		spent += host.OwnTime(func() {
			for range 100_000 {
				x = x/3 + 1
			}
		})
	}
}

func TestWholeSeparatesTasksFromSerialWork(t *testing.T) {
	if !threads.CanSimulate {
		t.Skip("needs Linux")
	}
	const task, serial = 25 * time.Millisecond, 200 * time.Millisecond
	p, s, err := timeWhole(16, func(string) error {
		threads.Split(32, 1, func(int, int) { spin(task) })
		spin(serial)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if tasks := p.Seconds - p.Serial - p.Idle; p.Serial < serial.Seconds() || p.Serial > 3*serial.Seconds() || tasks < 2*task.Seconds() || tasks > 6*task.Seconds() {
		t.Errorf("%.3f s serial and %.3f s of tasks, want %v and %v", p.Serial, tasks, serial, 2*task)
	}
	if s.Work < 32*task+serial {
		t.Errorf("work of %v", s.Work)
	}
	i := slices.IndexFunc(p.SerialParts, func(p SerialPart) bool { return strings.HasPrefix(p.Name, "lab.spin") })
	if i < 0 || p.SerialParts[i].Seconds > 3*serial.Seconds() {
		t.Errorf("serial parts %v", p.SerialParts)
	}
}
