package control

import (
	"cmp"
	"slices"

	"convoy/api"
)

// A drained machine is one that an operator has taken out of service. The FSM
// only records which machines are drained. The leader's dispatcher gives their
// workers no job. Like job records, drains are immutable once published.

// DrainOf returns the drain of the named machine, or nil if the machine is in
// service. The caller must not change the result.
func (c *FSM) DrainOf(machine string) *api.Drain {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i, found := c.searchDrains(machine); found {
		return c.state.Drains[i]
	}
	return nil
}

// NameInDrains returns the name under which a machine is drained and undrained. That is its own name,
// except while a drain from release 8 has its former name. So an upgrade returns no machine to service.
func (c *FSM) NameInDrains(machine, formerName string) string {
	if formerName == "" || c.DrainOf(machine) != nil {
		return machine
	}
	if d := c.DrainOf(formerName); d != nil && !d.Exact {
		return formerName
	}
	return machine
}

// Drains returns the drains of all machines that are out of service, sorted by
// the machine's name. The caller must not change the drains.
func (c *FSM) Drains() []*api.Drain {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.state.Drains)
}

// DrainTurn returns how many DrainChange entries have applied to the named
// machine. It is 0 for a machine that no operator has ever named.
func (c *FSM) DrainTurn(machine string) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.DrainTurns[machine]
}

func (c *FSM) searchDrains(machine string) (i int, found bool) {
	return slices.BinarySearchFunc(c.state.Drains, machine, func(d *api.Drain, name string) int { return cmp.Compare(d.Machine, name) })
}

// changeDrains applies a DrainChange entry that the caller named by has asked
// for. A machine that is already drained keeps its drain, unless the entry
// gives another reason.
func (c *FSM) changeDrains(change *api.DrainChange, by string, nowUnixNanos int64) {
	if c.state.DrainTurns == nil {
		c.state.DrainTurns = map[string]uint64{}
	}
	// Go's random map order is safe here, because the machines are independent
	// of each other and the drains stay sorted.
	for machine, turn := range change.Turns {
		if turn != c.state.DrainTurns[machine] {
			continue
		}
		c.state.DrainTurns[machine]++
		drain := &api.Drain{Machine: machine, Reason: change.Reason, By: by, UnixNanos: nowUnixNanos, Exact: c.state.Version >= exactDrainsLogVersion}
		switch i, found := c.searchDrains(machine); {
		case found && !change.Drained:
			c.state.Drains = slices.Delete(c.state.Drains, i, i+1)
		case !found && change.Drained:
			c.state.Drains = slices.Insert(c.state.Drains, i, drain)
		case found && change.Reason != "" && change.Reason != c.state.Drains[i].Reason:
			drain.Exact = c.state.Drains[i].Exact // a new reason returns no machine to service
			c.state.Drains[i] = drain
		}
	}
}
