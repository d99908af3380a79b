package control

import (
	"fmt"
	"strings"
	"testing"

	"convoy/api"
)

func drainEntry(drained bool, reason string, turns map[string]uint64) *api.Entry {
	return &api.Entry{By: "admin root", Body: &api.Entry_DrainChange{DrainChange: &api.DrainChange{Turns: turns, Drained: drained, Reason: reason}}}
}

func TestDrains(t *testing.T) {
	type turns = map[string]uint64
	c := sweepFSM()
	for i, step := range []struct {
		what  string
		entry *api.Entry
		want  string // each drain's machine, reason and time
	}{
		{"two machines", drainEntry(true, "fan", turns{"m": 0, "b": 0}), "b fan 0, m fan 0"},
		{"no new reason", drainEntry(true, "", turns{"m": 1, "c": 0}), "b fan 0, c  1, m fan 0"},
		{"the same reason", drainEntry(true, "fan", turns{"m": 2}), "b fan 0, c  1, m fan 0"},
		{"another reason", drainEntry(true, "disk", turns{"m": 3}), "b fan 0, c  1, m disk 3"},
		{"back in service", drainEntry(false, "", turns{"b": 1, "c": 1, "z": 0}), "m disk 3"},
		{"a late drain", drainEntry(true, "fan", turns{"b": 0, "z": 0}), "m disk 3"},
		{"a late return", drainEntry(false, "", turns{"m": 1}), "m disk 3"},
	} {
		step.entry.UnixNanos = int64(i)
		give(c, step.entry)
		c = throughSnapshot(t, c)
		var got []string
		for _, d := range c.Drains() {
			got = append(got, fmt.Sprintf("%s %s %d", d.Machine, d.Reason, d.UnixNanos))
			if c.DrainOf(d.Machine) != d || d.By != "admin root" {
				t.Errorf("%s: the list has %v, and the machine %v", step.what, d, c.DrainOf(d.Machine))
			}
		}
		if got := strings.Join(got, ", "); got != step.want {
			t.Errorf("%s: %q, want %q", step.what, got, step.want)
		}
	}
	if d := c.DrainOf("b"); d != nil {
		t.Errorf("a machine in service has the drain %v", d)
	}
}

func TestDrainsOfRelease8OutlastTheNewNames(t *testing.T) {
	type turns = map[string]uint64
	c := sweepFSM()
	c.state.Version = exactDrainsLogVersion - 1
	give(c, drainEntry(true, "fan", turns{"a-lab": 0}))
	c.state.Version = exactDrainsLogVersion
	give(c, drainEntry(true, "disk", turns{"a-lab": 1, "b-lab": 0}))
	c = throughSnapshot(t, c)
	if name := c.NameInDrains("a-lab-1234", "a-lab"); name != "a-lab" {
		t.Errorf("the upgraded host a.lab has left its drain, as %s", name)
	}
	if name := c.NameInDrains("b-lab-1234", "b-lab"); name != "b-lab-1234" {
		t.Errorf("the drain of the host b-lab applies to b.lab, as %s", name)
	}
	give(c, drainEntry(false, "", turns{"a-lab": 2}))
	give(c, drainEntry(true, "", turns{"a-lab": 3}))
	if name := c.NameInDrains("a-lab-1234", "a-lab"); name != "a-lab-1234" {
		t.Errorf("after its return to service, the host a.lab is still %s", name)
	}
}
