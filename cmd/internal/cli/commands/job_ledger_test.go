package commands

import (
	"fmt"
	"strings"
	"testing"

	"convoy/api"
	"convoy/cmd/internal/cli/commands/jobcmd"
)

// TestTimed: rows know when they went out, as far as that is recorded, and how long
// after the one before.
func TestTimed(t *testing.T) {
	row := func(step uint64, at int64, ago uint32) *api.LedgerRow {
		return &api.LedgerRow{Step: step, UnixNanos: at * 1e6, PublishedUs: 1000 * ago}
	}
	all := []*api.LedgerRow{row(0, 1100, 50), row(1, 1100, 20), row(2, 1350, 200), row(3, 1350, 0), row(4, 1500, 0)}
	for name, c := range map[string]struct {
		from   int // the first of the rows at hand
		start  int64
		wanted jobcmd.Steps
		want   string
	}{
		"a job":            {0, 1000, jobcmd.Steps{From: 0, To: -1}, "0 0.05 took 0.05, 1 0.08 took 0.03, 2 0.15 took 0.07, 3 0.35 took 0.2, 4 0.5 took 0.15"},
		"a folder":         {0, 0, jobcmd.Steps{From: 0, To: -1}, "0 0 took 0, 1 0.03 took 0.03, 2 0.1 took 0.07, 3 0.3 took 0.2, 4 0.45 took 0.15"},
		"some":             {1, 1000, jobcmd.Steps{From: 2, To: 4}, "2 0.15 took 0.07, 3 0.35 took 0.2"},
		"the first":        {3, 1000, jobcmd.Steps{From: 3, To: 4}, "3 0.35"},
		"of a folder":      {0, 0, jobcmd.Steps{From: 4, To: 9}, "4 0.45 took 0.15"},
		"beyond the steps": {4, 1000, jobcmd.Steps{From: 5, To: -1}, ""},
	} {
		rows := func(yield func(*api.LedgerRow, error) bool) {
			for _, r := range all[c.from:] {
				if !yield(r, nil) {
					return
				}
			}
		}
		var got []string
		for r, err := range jobcmd.Timed(rows, c.start*1e6, c.wanted) {
			if err != nil {
				t.Fatal(err)
			}
			text := fmt.Sprint(r.GetStep(), " ", r.Since)
			if r.Took != nil {
				text += fmt.Sprint(" took ", *r.Took)
			}
			got = append(got, text)
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: %q, want %q", name, strings.Join(got, ", "), c.want)
		}
	}
}

func TestSteps(t *testing.T) {
	for text, want := range map[string]jobcmd.Steps{"3:7": {From: 3, To: 7}, ":7": {From: 0, To: 7}, "3:": {From: 3, To: -1}, ":": {From: 0, To: -1}, "3": {From: 3, To: 4}} {
		var s jobcmd.Steps
		if err := s.Set(text); err != nil || s != want {
			t.Errorf("%q: %v, %v, want %v", text, s, err, want)
		}
	}
	for _, text := range []string{"", "x", "3:3", "7:3", "-1:3", "3:x", "3:4:5", "99999999999999"} {
		if err := new(jobcmd.Steps).Set(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
