package protocol

import (
	"slices"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/gradient"
	"convoy/internal/system/logs"
	"convoy/ps/wire"
)

const (
	// A measurement lasts for lastsTimes as long as that of all links takes, and at least lastsAtLeast.
	// A thin link is tested for an improvement more often.
	lastsAtLeast, lastsTimes = time.Minute, 200
	checkAtLeast, checkTimes = 15 * time.Second, 40

	// A train that takes longer is given up: beside gradients, and while the step waits.
	trainLimit, quietLimit = time.Second, 3 * time.Second
	// A step waits for further measurements only within holdEach, and all steps wait for at most
	// holdShare of the job.
	holdEach, holdShare = time.Second, 0.05

	// quietAfterChunks is more than the time between two hellos, which show whether chunks arrive.
	quietAfterChunks = 100 * time.Millisecond

	// A quick measurement that came out low is repeated beside the gradients, before a step waits for it.
	maxRetries, retryEvery = 3, 700 * time.Millisecond

	busyFrom = 0.3 // of a step in which no worker computes: beyond it, the links are hardly ever quiet
	// Steps are slower if they take slowerBy of the usual step more for other things than arithmetic.
	// The links are measured again once that has cost as much as measuring, and at least lossAtLeast.
	slowerBy, lossAtLeast = 0.2, 500 * time.Millisecond
)

// survey decides when the leader measures which link. A measurement beside the gradients costs
// nothing, but may come out too low. So a link counts as thin only after a measurement for which a
// finished step has waited.
type survey struct {
	m        *Machine
	schedule *scheduler
	links    *links

	gauge  *gauge // under way, or nil
	trains uint64 // the number of the last one
	since  time.Duration

	holding   bool
	quiet     bool          // the workers have received what was on its way
	heldSince time.Duration // in this step
	held      time.Duration // in all

	workers []string // for which usual was measured
	usual   cost
	loss    time.Duration // by consecutive slower steps
}

// matters reports whether the job has gradients that a link could hold up.
func (v *survey) matters() bool {
	return v.m.keeper.Forms().Any(func(f *gradient.Form) bool { return f.Len(v.m.job.Recipe.Batch) >= v.messageFloats()/16 })
}

func (v *survey) messageFloats() int { return min(v.m.cfg.ChunkFloats, wire.GaugeFloats) }

// tick gives up a train that is overdue, or measures a link beside the gradients.
func (v *survey) tick() {
	g, now := v.gauge, v.m.out.Now
	switch {
	case g == nil && v.holding:
	case g == nil:
		v.begin(false)
	case !v.schedule.isFit(g.worker):
		v.abandon()
	case !g.quiet && now-g.sentAt > trainLimit, g.quiet && now-g.sentAt > quietLimit, now-g.begun > 4*quietLimit:
		g.found = bandwidth{}
		v.end()
	default:
		g.tick()
	}
}

// holds reports whether the finished step must wait for a measurement.
func (v *survey) holds() bool {
	now := v.m.out.Now
	if v.gauge != nil && v.gauge.quiet {
		return true
	}
	if !v.holding {
		v.heldSince = now
	}
	if v.quiet && now-v.heldSince >= holdEach || !v.affordable() || v.next(true) == "" {
		v.holding, v.quiet, v.held = false, false, v.held+now-v.heldSince
		return false
	}
	if !v.holding {
		v.holding, v.schedule.step.held = true, true
		v.abandon()
	}
	if v.quiet = v.quiet || now-v.schedule.live.movedAt > quietAfterChunks || now-v.heldSince > holdEach; v.quiet {
		v.begin(true)
	}
	return true
}

// affordable reports whether the job is long enough to wait for another measurement.
func (v *survey) affordable() bool {
	s := v.schedule
	if s.evaluates() || s.publishedAt == 0 || !s.linksMatter(s.collect.step) {
		return false
	}
	left := float64((v.heldSince - s.publishedAt).Seconds() * float64(s.job.Sequence.Len()-s.collect.step))
	return (v.held + v.m.out.Now - v.heldSince + longTrain).Seconds() < holdShare*(left+(v.m.out.Now-v.since).Seconds())
}

// abandon ends the measurement that is under way, if any.
func (v *survey) abandon() {
	if v.gauge != nil {
		v.gauge, v.trains = nil, v.gauge.train
	}
}

// begin measures the link that is due first, if any.
func (v *survey) begin(quiet bool) {
	id := v.next(quiet)
	if id == "" {
		return
	}
	size := v.messageFloats()
	most := min(wire.GaugeMessages*size, max(4*usualTrain*size, v.m.keeper.Form().Len(v.m.job.Recipe.Batch)))
	v.gauge = &gauge{out: &v.m.out, worker: id, quiet: quiet, size: size, most: most, begun: v.m.out.Now, train: v.trains}
	v.gauge.send()
}

// covers reports whether a worker's link can be measured now. A worker that still loads the job has no
// quiet link.
func (v *survey) covers(id string, w *Worker) bool {
	return v.links.measurable(w) && (w.Hello.Ready || w.standsBy()) && v.schedule.isFit(id)
}

// unsettled reports whether a link that matters is unknown or in doubt. Routine checks do not count.
func (v *survey) unsettled() bool {
	for id, w := range v.m.workers {
		if link := v.links.of(id); v.covers(id, w) && (link == nil || link.outdated || v.links.doubted(id)) {
			return v.matters() && v.schedule.linksMatter(v.m.keeper.Step())
		}
	}
	return false
}

// next returns the worker whose link is due first, or "".
func (v *survey) next(quiet bool) (first string) {
	if !v.matters() {
		return ""
	}
	now, lasts := v.m.out.Now, max(lastsAtLeast, lastsTimes*v.cost())
	busy := v.usual.step > 0 && v.schedule.linksMatter(v.m.keeper.Step()) && 1-v.usual.share() > busyFrom
	urgency := 0
	for id, w := range v.m.workers {
		if !v.covers(id, w) {
			continue
		}
		own, link := 0, v.links.of(id)
		switch {
		case link == nil || link.outdated || now-link.at > lasts:
			if quiet == (busy && w.Hello.Ready) {
				own = 2
			}
		case v.links.doubted(id) && !busy && link.tries < maxRetries && link.took < longTrain: // a busy moment is likelier
			if !quiet && now-link.checkedAt > retryEvery {
				own = 2
			}
		case v.links.doubted(id):
			if quiet {
				own = 2
			}
		case !quiet && v.links.thin(id) && now-link.checkedAt > max(checkAtLeast, checkTimes*link.took):
			own = 1
		}
		if own > urgency || own > 0 && own == urgency && id < first {
			first, urgency = id, own
		}
	}
	return first
}

// cost is how long the measurement of all links has taken.
func (v *survey) cost() (all time.Duration) {
	for id := range v.m.workers {
		if link := v.links.of(id); link != nil {
			all += link.took
		}
	}
	return all
}

// answered takes a message of a worker's train, which has some floats.
func (v *survey) answered(worker string, a *api.Gauge, floats int) {
	if g := v.gauge; g == nil || g.worker != worker || v.m.workers[worker] == nil {
		return
	}
	if floats > 0 {
		v.schedule.live.moved(v.m.workers[worker])
	}
	if a.Last && v.gauge.answered(a) {
		v.end()
	}
}

// end stores what the gauge has found, which is zero if it was given up.
func (v *survey) end() {
	g, now := v.gauge, v.m.out.Now
	v.abandon()
	before := v.links.of(g.worker)
	link := &Link{bandwidth: g.found, sure: g.quiet, at: now, checkedAt: now, took: now - g.begun}
	switch {
	case before == nil || before.up == 0:
		link.suspect = !g.quiet && g.found.up == 0
	case g.quiet && g.found.up == 0: // a message may have been lost
		link.bandwidth = before.bandwidth
	case g.quiet && !before.sure:
	case g.quiet && (g.found.below(before.bandwidth) || before.below(g.found)):
		v.schedule.linkChanged()
	case g.quiet: // the same as before, which keeps the chunks as they are
		link.bandwidth = before.bandwidth
	case v.links.doubted(g.worker) && !before.outdated:
		link.bandwidth, link.tries, link.suspect = before.max(g.found), before.tries+1, before.suspect && g.found.below(before.bandwidth)
		link.sure = before.sure
	case before.below(g.found) && before.below(v.links.best):
		link.bandwidth = before.max(g.found)
	case before.outdated || now-before.at > lastsAtLeast && !v.links.thin(g.worker):
		link.bandwidth, link.sure, link.took, link.suspect = before.bandwidth, before.sure, before.took, g.found.below(before.bandwidth)
	default: // a thin link has not improved; if it has become thinner, its steps show that
		before.at, before.checkedAt = now, now
		return
	}
	wasThin := v.links.thin(g.worker)
	if v.links.set(g.worker, link); v.links.thin(g.worker) && (!wasThin || link.bandwidth != before.bandwidth) {
		v.m.out.Note(logs.Event("a link is slow", zap.String("worker", g.worker)), "%s %s, and the best link %s", g.worker, link.bandwidth, v.links.best)
	}
}

// stepped takes the cost of a training step, and notices if the links may have changed.
func (v *survey) stepped(c cost) {
	if workers := v.schedule.plan.workers; v.usual.step == 0 || !slices.Equal(workers, v.workers) {
		v.workers, v.usual, v.loss = workers, c, 0
		return
	}
	more := c.step - c.arithmetic - (v.usual.step - v.usual.arithmetic)
	if more.Seconds() < slowerBy*v.usual.step.Seconds() {
		v.usual.step += (c.step - v.usual.step) / 8
		v.usual.arithmetic += (c.arithmetic - v.usual.arithmetic) / 8
		v.loss = 0
		return
	}
	if v.loss += more; v.loss < max(lossAtLeast, v.cost()) {
		return
	}
	v.usual, v.loss = c, 0
	for id, w := range v.m.workers {
		if link := v.links.of(id); link != nil && w.Hello.Ready {
			link.outdated = true
		}
	}
}
