//go:build long

package main

import (
	"slices"
	"testing"
	"time"

	"convoy/api"
	"convoy/internal/lists"
)

func TestFleetsAreUnequal(t *testing.T) {
	kinds := map[string]bool{}
	for seed := 1; seed <= 30; seed++ {
		f := drawFleet(seed)
		times := lists.Map(f.workers, func(w unequalWorker) time.Duration { return w.example })
		if n, span := len(times), float64(slices.Max(times))/float64(slices.Min(times)); n < 3 || n > 8 || span < 9.5 || span > 10.5 {
			t.Errorf("seed %d: %v, want 3 to 8 workers whose speeds differ tenfold", seed, f)
		}
		for _, w := range f.workers {
			if min(w.link.Up, w.link.Down) < slowLink || max(w.link.Up, w.link.Down) > fastLink {
				t.Errorf("seed %d has the link %+v", seed, w.link)
			}
		}
		last := f.workers[len(f.workers)-1]
		for kind, is := range map[string]bool{"firewall": last.link.Firewall, "off": last.deaf, "asymmetric": last.link.Up != last.link.Down, "slow": last.link.Up == slowLink} {
			if is {
				kinds[kind] = true
			}
		}
	}
	if len(kinds) != 4 {
		t.Errorf("the machines that join are only %v", kinds)
	}
}

func TestPace(t *testing.T) {
	// stepsOf continues rows with n steps.
	stepsOf := func(rows []*api.LedgerRow, n int, each time.Duration, worker string) []*api.LedgerRow {
		for range n {
			row := &api.LedgerRow{Workers: []string{worker}, Shares: []*api.Share{{High: 16}}}
			if len(rows) > 0 {
				row.UnixNanos = rows[len(rows)-1].UnixNanos + each.Nanoseconds()
			}
			rows = append(rows, row)
		}
		return rows
	}
	slow := slices.Clip(stepsOf(nil, 20, 2*time.Second, "w1"))
	for name, c := range map[string]struct {
		rows []*api.LedgerRow
		want pace
	}{
		"too few":       {slow[:windowSteps], pace{}},
		"settled":       {stepsOf(slow, 8, time.Second, "w2"), pace{ms: 1000, steady: true, shares: "w2×16"}},
		"faster":        {stepsOf(slow, 4, time.Second, "w1"), pace{ms: 1500, shares: "w1×16"}},
		"other workers": {stepsOf(slow, 4, 2*time.Second, "w2"), pace{ms: 2000, shares: "w2×16"}},
	} {
		if got := paceOf(c.rows, windowSteps); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

func TestSeeds(t *testing.T) {
	if seeds, err := parseSeeds("2-4,9"); err != nil || !slices.Equal(seeds, []int{2, 3, 4, 9}) {
		t.Errorf("%v (%v)", seeds, err)
	}
	for _, list := range []string{"", "4-2", "-1", "1,", "a", "1-99999999999"} {
		if seeds, err := parseSeeds(list); err == nil {
			t.Errorf("%q gives %v", list, seeds)
		}
	}
}
