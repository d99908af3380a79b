package apitext

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"convoy/api"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

// These are the states of a machine's conditions. The first three are the values of WorkerHealth.State.
const (
	Hung      = "hung"
	BackedOff = "backed_off"
	OnTrial   = "on_trial"
	Draining  = "draining"
	Drained   = "drained"
)

// A Condition is something that operators should know about a machine: its faults, or that it is drained.
type Condition struct {
	State string
	// Detail has the reason, and the next trial or who drained the machine. It may be "". It has no control
	// characters, although a drain's reason is any text that a user typed.
	Detail string
}

// Words returns the state as people write it: "backed off" for backed_off.
func (c *Condition) Words() string { return strings.ReplaceAll(c.State, "_", " ") }

func (c *Condition) String() string { return c.Words() + text.If(c.Detail != "", ": "+c.Detail) }

// HealthOf describes the faults of a worker's machine. It returns nil for a healthy machine.
func HealthOf(w *api.WorkerStatus) *Condition {
	h := w.GetHealth()
	if h == nil {
		return nil
	}
	trial := "; next trial in " + text.Roughly(time.Duration(h.RetrySeconds*float64(time.Second)))
	// Other workers of the same host may be healthy.
	worker := text.If(MachineOf(w) != w.GetId(), "worker "+w.GetId()+" ")
	return &Condition{h.State, printable.Text(worker+h.Reason) + text.If(h.RetrySeconds > 0, trial)}
}

// DrainOf describes the drain of a worker's machine, or returns nil if it has none. The machine is draining
// while the worker still has a job.
func DrainOf(w *api.WorkerStatus) *Condition {
	d := w.GetDrain()
	if d == nil {
		return nil
	}
	detail := strings.TrimSpace(d.Reason + text.If(d.By != "", " (by "+d.By+")"))
	if w.Job != "" {
		return &Condition{Draining, printable.Text(detail)}
	}
	return &Condition{Drained, printable.Text(detail)}
}

// ConditionsOf returns the drain and the faults of a worker's machine, as far as it has them.
func ConditionsOf(w *api.WorkerStatus) []*Condition {
	return slices.DeleteFunc([]*Condition{DrainOf(w), HealthOf(w)}, func(c *Condition) bool { return c == nil })
}

// WhyOutOfService returns the condition because of which a worker's machine gets no jobs, or nil.
func WhyOutOfService(w *api.WorkerStatus) *Condition {
	if w.GetDrain() == nil && w.GetHealth().GetState() == OnTrial {
		return nil
	}
	return cmp.Or(DrainOf(w), HealthOf(w))
}

// IsConnected reports whether the leader receives a worker's heartbeats. The status also lists workers that
// are lost or cannot reach the message bus, but it does not know their threads.
func IsConnected(w *api.WorkerStatus) bool { return w.GetThreads() > 0 }

// InService reports whether a worker is connected, and its machine is not drained, backed off or hung.
func InService(w *api.WorkerStatus) bool { return IsConnected(w) && WhyOutOfService(w) == nil }

// MachineOf returns the name of a worker's machine. If the status names none, that is the worker's ID.
func MachineOf(w *api.WorkerStatus) string { return cmp.Or(w.GetMachine(), w.GetId()) }

// OnePerMachine returns one worker of each machine that has a condition. A machine has several workers if it
// runs more than one, or if its worker has restarted with another generated ID. The worker with the most urgent
// condition stands for its machine, so a machine is draining until all its workers are idle.
func OnePerMachine(workers []*api.WorkerStatus) (all []*api.WorkerStatus) {
	indexByMachine := map[string]int{}
	for _, w := range workers {
		switch i, seen := indexByMachine[MachineOf(w)]; {
		case w.GetHealth() == nil && w.GetDrain() == nil:
		case !seen:
			indexByMachine[MachineOf(w)] = len(all)
			all = append(all, w)
		case urgency(w) > urgency(all[i]):
			all[i] = w
		}
	}
	return all
}

func urgency(w *api.WorkerStatus) int {
	switch {
	case WhyOutOfService(w) == nil:
		return 0
	case w.GetJob() == "":
		return 1
	}
	return 2
}
