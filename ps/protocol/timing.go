package protocol

import (
	"slices"
	"strings"
	"time"

	"convoy/api"
	"convoy/cluster/steptime"
	"convoy/ps/division"
)

// A stopwatch keeps at least timedSteps, and more until they cover timedSpan.
const (
	timedSteps = 8
	timedSpan  = 2 * time.Second
)

// stopwatch has the last training steps under the standing plan. No decision reads it.
type stopwatch struct {
	assigned division.Plan
	steps    []timedStep
	spent    time.Duration
	data     map[string]time.Duration // by worker: how long it has waited for examples in this step
	readyAt  time.Duration            // when the step's gradient was complete
	heldBy   []string                 // coordinators that lacked the gradient before it then
}

type timedStep struct {
	took, held time.Duration
	last       int           // the worker whose result came last
	workers    []timedWorker // like assigned
}

type timedWorker struct{ computed, waited, data time.Duration }

// waitedForData notes what a worker's result says of the step so far.
func (w *stopwatch) waitedForData(worker string, took time.Duration) {
	if took > w.data[worker] {
		if w.data == nil {
			w.data = map[string]time.Duration{}
		}
		w.data[worker] = took
	}
}

// timeReady notes that the step's gradient is complete.
func (l *leader) timeReady() {
	l.watch.readyAt, l.watch.heldBy = l.m.out.Now, nil
	if t := l.collect.step; l.receipts.held(t) < t {
		l.watch.heldBy = l.receipts.lacking(t)
	}
}

// timeStep takes the step that is being published.
func (l *leader) timeStep() {
	s, w, now := &l.schedule, &l.watch, l.m.out.Now
	defer clear(w.data)
	if s.evaluates() || s.step.held || s.publishedAt == 0 || s.plan.at > s.step.begun || w.readyAt < s.step.begun || len(s.plan.assigned) == 0 {
		return
	}
	if !w.assigned.Equal(s.plan.assigned) {
		w.assigned, w.steps, w.spent = s.plan.assigned, nil, 0
	}
	step := timedStep{took: now - s.publishedAt, held: now - w.readyAt, workers: make([]timedWorker, len(w.assigned))}
	arrived := func(i int) time.Duration {
		if id := w.assigned[i].Worker; s.step.done[id] || !s.step.helped[id] {
			return max(s.step.heard[id], s.step.begun)
		}
		return w.readyAt // a helper was faster
	}
	for i := range w.assigned {
		if arrived(i) > arrived(step.last) {
			step.last = i
		}
	}
	for i, a := range w.assigned {
		step.workers[i] = timedWorker{s.step.computed[a.Worker], arrived(step.last) - arrived(i) + step.held, w.data[a.Worker]}
		if s.step.helped[a.Worker] && !s.step.done[a.Worker] {
			step.workers[i].computed = w.readyAt - s.step.begun
		}
	}
	w.steps, w.spent = append(w.steps, step), w.spent+step.took
	for len(w.steps) > timedSteps && w.spent-w.steps[0].took > timedSpan {
		w.spent, w.steps = w.spent-w.steps[0].took, w.steps[1:]
	}
}

// Timing returns the figures of the last steps, without their cause. It is nil unless this
// replica leads and has measured some.
func (m *Machine) Timing() *api.Timing {
	if m.lead == nil || len(m.lead.watch.steps) == 0 || len(m.workers) == 0 {
		return nil
	}
	w, n := &m.lead.watch, float64(len(m.lead.watch.steps))
	t := &api.Timing{Steps: uint32(n), StepSeconds: w.spent.Seconds() / n, HeldBy: strings.Join(w.heldBy, ", "), LinkBytes: m.lead.linkBytes()}
	if enough := m.lead.schedule.helps(); enough < len(m.workers) {
		t.EnoughWorkers = uint32(enough)
	}
	t.Leader, t.LeaderSums = m.cfg.Self, m.lead.schedule.plan.exchange.GetOwners() == 0
	if link := m.lead.schedule.prober.links.leader(); link.Slow() {
		t.SlowLeaderBandwidth = 8 * slowerRate(link)
	}
	lasts := make([]int, len(w.assigned))
	for _, step := range w.steps {
		t.HoldSeconds += step.held.Seconds() / n
		lasts[step.last]++
	}
	slowest := w.assigned[slices.Index(lasts, slices.Max(lasts))].Worker
	for id := range sorted(m.workers) {
		own := &api.WorkerTiming{Worker: id, ExampleSeconds: m.workers[id].speed.train}
		m.lead.schedule.describeRole(own)
		t.Workers = append(t.Workers, own)
		i := slices.IndexFunc(w.assigned, func(a division.Share) bool { return a.Worker == id })
		if i < 0 {
			continue
		}
		for _, step := range w.steps {
			own.ComputeSeconds += step.workers[i].computed.Seconds() / n
			own.DataSeconds += step.workers[i].data.Seconds() / n
			own.WaitSeconds += step.workers[i].waited.Seconds() / n
		}
		own.SendSeconds, own.MicroBatches = max(0, t.StepSeconds-own.ComputeSeconds-own.WaitSeconds), uint32(w.assigned[i].Len())
		if id != slowest {
			own.WaitsFor = slowest
		}
	}
	return t
}

// linkBytes estimates what the busiest link carries in a step, one way after the other.
func (l *leader) linkBytes() uint64 {
	remote, results := false, 0
	for _, a := range l.watch.assigned {
		if l.m.workers[a.Worker] != nil {
			remote = remote || !l.schedule.prober.links.local(a.Worker)
		}
		results += len(a.Blocks)
	}
	if !remote {
		return 0
	}
	form, width := l.m.keeper.Form(), steptime.FloatBytes(l.m.job.Recipe.BFloat16())
	whole, others := form.Len(l.m.job.Recipe.Batch), len(l.m.members.voters)-1
	if l.schedule.plan.exchange.GetOwners() > 0 {
		return uint64(width * 2 * whole)
	}
	// The gradient leaves once for each other NATS server, and for each worker at the leader's.
	return uint64(width * ((results-1)*form.Sums + whole*(1+others+(len(l.schedule.listeners())+others)/(others+1))))
}
