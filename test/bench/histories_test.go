//go:build long

package main

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"convoy/api"
)

func TestTenHistoriesHaveEveryKindOfChange(t *testing.T) {
	kinds := map[string]bool{}
	for seed := 1; seed <= 10; seed++ {
		h := drawHistory(seed)
		now := maps.Clone(h.first)
		for _, c := range h.changes {
			kinds[fmt.Sprintf("%.1s: %s to %s", c.machine, now[c.machine], c.to)] = true
			now[c.machine] = c.to
		}
		if !maps.Equal(now, h.last) || len(h.workersThatEnd(healthy)) == 0 {
			t.Errorf("seed %d: %v ends with %v", seed, h, h.last)
		}
	}
	if len(kinds) != 8 {
		t.Errorf("%v, want three faults of workers and one of coordinators, each with its recovery", kinds)
	}
}

func TestCandidates(t *testing.T) {
	h := history{workers: numbered("w", 5), example: 10 * time.Millisecond, slowdown: 2, slowRate: 8e6, last: map[string]condition{
		"r1": onSlowLink, "r2": healthy, "w1": healthy, "w2": healthy, "w3": onSlowCPU, "w4": onSlowLink, "w5": absent,
	}}
	var got string
	for _, set := range h.candidates(func(worker string) string { return map[string]string{"w1": "r1", "w2": "r2"}[worker] }) {
		got += fmt.Sprintln(set, h.minStep(set))
	}
	if want := "[w2 w1 w3] 280ms\n[w2 w1] 320ms\n[w2] 640ms\n[w2 w1 w4] 1s\n[w2 w1 w3 w4] 1s\n"; got != want {
		t.Errorf("%swant\n%s", got, want)
	}
}

func TestRecoveryEndsWithTheLaterLimit(t *testing.T) {
	for step, want := range map[time.Duration]uint64{time.Second: 130, 10 * time.Second: 40} {
		var rows []*api.LedgerRow
		for i := range int64(200) {
			rows = append(rows, &api.LedgerRow{Step: uint64(i), UnixNanos: i * step.Nanoseconds()})
		}
		if got := afterRecovery(rows, time.Unix(0, rows[10].UnixNanos))[0].Step; got != want {
			t.Errorf("steps of %v: recovery from a change at step 10 ends with step %d, want %d", step, got, want)
		}
	}
}
