package protocol

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
	"convoy/internal/system/logs"
	"convoy/job"
	"convoy/ps/wire"
)

const (
	retuneEvery = time.Second // between two looks at the workers' speeds
	retuneGain  = 0.9         // a plan is replaced if steps get that much shorter
)

// scheduler decides which worker computes which micro-batches. It owns the standing plan
// and what is known of the workers' progress with the step.
type scheduler struct {
	out        *wire.Outbox
	job        *state.Job
	submit     *api.JobSubmit // its limits on workers
	measuring  api.Measuring
	workers    Workers
	quarantine Quarantine
	live       *liveness
	versions   *uint64              // of the newest plan of any job here
	lastSent   func() time.Duration // when the last gradient was sent, which workers wait for

	version     uint64 // of the plans that are sent; workers join by it before the first plan is made
	plan        plan
	reserve     reserve
	collect     *collection // of the step, nil before the first one
	step        progress
	reassigned  map[string]string        // who got the blocks of workers that are gone, for people
	waited      map[string]time.Duration // how long workers' results have waited for those of others
	interval    time.Duration            // smoothed time between two publications
	publishedAt time.Duration
}

// plan says which worker computes which micro-batches of every step, until another plan
// replaces it.
type plan struct {
	version  uint64 // 0: there is none
	revised  bool   // workers have not been sent this version
	assigned []assignment
	exchange *api.Exchange // who adds the sums; nil: the leader
	workers  []string      // for whom it was made
	step     int           // the first one
	at       time.Duration // when it was made
	retuned  time.Duration // when it was last compared with the workers' speeds
	waiting  string        // why there are no workers, or ""
	lacking  time.Duration // since when
}

// assignment gives micro-batches [low, high) to a worker.
type assignment struct {
	worker    string
	low, high int
}

// isHealthy reports whether a worker follows the job and can compute.
func (s *scheduler) isHealthy(id string) bool {
	w := s.workers[id]
	if w == nil || s.live.gone(w) || w.At-w.caughtUp > max(behindAfter, 4*s.interval) {
		return false
	}
	_, quarantined := s.quarantine.Has(id, w)
	return w.Job == s.job.ID && w.Hello.Ready && w.Unfit() == "" && !w.tooOld(s.measuring) && !quarantined
}

// healthy are those workers, in order.
func (s *scheduler) healthy() (ids []string) {
	for id := range s.workers {
		if s.isHealthy(id) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// eligible are the workers that may be given blocks, in order.
func (s *scheduler) eligible() []string {
	ids := s.healthy()
	if most := int(s.submit.WorkersMax); most > 0 && len(ids) > most {
		ids = ids[:most]
	}
	return s.reserve.active(ids)
}

// replan replaces the plan if the eligible workers have changed. If there are none, the old
// plan stands: they may only be silent for a moment. step is the next one to compute,
// committed the number of steps that are.
func (s *scheduler) replan(step, committed int) {
	ids := s.eligible()
	least := 1
	if s.plan.version == 0 && committed == 0 && step == 0 { // a job that has begun goes on with the workers that are left
		least = max(least, int(s.submit.WorkersMin))
	}
	if len(ids) < least {
		if s.plan.waiting == "" {
			s.plan.lacking = s.out.Now
		}
		s.plan.waiting = fmt.Sprintf("waiting for workers: %d of %d are ready%s", len(ids), least, s.unable())
		return
	}
	s.plan.waiting = ""
	if slices.Equal(ids, s.plan.workers) {
		return
	}
	if text := job.Uneven(s.job.Recipe.MicroBatches, len(ids)); text != "" && len(ids) != len(s.plan.workers) {
		s.out.Note(logs.Event("shares are uneven", zap.Int("step", step)), "%s", text)
	}
	even, _ := s.rate(ids)
	s.setPlan(ids, s.faster(ids, evenly(even, s.job.Recipe.MicroBatches, s.job.Recipe.Unit())), step)
}

// unable says what keeps the first worker that has a problem from the job, or "".
func (s *scheduler) unable() string {
	for id := range sorted(s.workers) {
		why, is := s.quarantine.Has(id, s.workers[id])
		switch w := s.workers[id]; {
		case is:
			why = "quarantined: " + why
		case w.tooOld(s.measuring):
			why = upgradeWorker
		default:
			why = w.Unfit()
		}
		if why != "" {
			return fmt.Sprintf("; %s cannot work on it: %s", id, why)
		}
	}
	return ""
}

// retune adapts the plan to what was measured as a step is published, where that is worth
// it. next is the step after it. The plan goes out before the gradient that the workers wait
// for: in the middle of a step they would compute what others have begun.
func (s *scheduler) retune(next int) {
	switch {
	case next == s.job.Sequence.Len():
	case s.resize():
		s.replan(next, 0)
	case s.out.Now-s.plan.retuned >= retuneEvery && slices.Equal(s.eligible(), s.plan.workers):
		s.setPlan(s.plan.workers, s.faster(s.plan.workers, s.plan.assigned), next)
	}
}

// published measures the time between two publications. One long pause does not count much.
func (s *scheduler) published() {
	if s.publishedAt > 0 {
		s.interval += (min(s.out.Now-s.publishedAt, 2*s.interval+time.Second) - s.interval) / 8
	}
	s.publishedAt = s.out.Now
}

// faster returns the given plan, or another one if that makes a step shorter by enough.
func (s *scheduler) faster(ids []string, given []assignment) []assignment {
	workers, known := s.rate(ids)
	if !known || s.collect == nil {
		return given
	}
	node := s.transferTimeOfSums()
	if better := divide(workers, s.job.Recipe.MicroBatches, s.job.Recipe.Unit(), node); slowest(better, workers, node) <= retuneGain*slowest(given, workers, node) {
		return better
	}
	return given
}

// setPlan makes assigned the standing plan from a step on.
func (s *scheduler) setPlan(ids []string, assigned []assignment, step int) {
	s.plan.workers, s.plan.retuned = ids, s.out.Now
	if slices.Equal(assigned, s.plan.assigned) {
		return
	}
	s.revise(step)
	s.noteReassigned(assigned)
	s.plan.assigned = assigned
	s.out.Note(logs.Event("new plan", zap.Int("step", step), zap.Int("count", len(assigned))),
		"step %d: plan %d: %s", step, s.plan.version, describe(assigned))
}

// setExchange changes who adds the sums from a step on.
func (s *scheduler) setExchange(x *api.Exchange, step int) {
	s.revise(step)
	s.plan.exchange = x
}

// revise begins a new version of the plan, which announce sends.
func (s *scheduler) revise(step int) {
	if !s.plan.revised {
		s.renumber()
	}
	s.plan.version, s.plan.revised, s.plan.at, s.plan.step = s.version, true, s.out.Now, step
}

// renumber takes a version above those of all plans so far, of any job.
func (s *scheduler) renumber() {
	*s.versions++
	s.version = *s.versions
}

// outdated reports whether a worker would refuse the plan, because it has a newer one of another
// job.
func (s *scheduler) outdated(id string) bool {
	w := s.workers[id]
	return w != nil && w.Term == s.out.Term && w.Hello.Plan > s.version && w.Hello.Plan <= *s.versions
}

// announce sends a revised plan to all workers.
func (s *scheduler) announce() {
	if s.plan.revised {
		s.plan.revised = false
		for id := range sorted(s.workers) {
			s.sendPlan(id, s.plan.step)
		}
	}
}

// noteReassigned notes who gets the blocks of workers that the next plan leaves out.
func (s *scheduler) noteReassigned(next []assignment) {
	if len(s.reassigned) >= maxWorkers {
		clear(s.reassigned)
	}
	for _, old := range s.plan.assigned {
		if slices.ContainsFunc(next, func(a assignment) bool { return a.worker == old.worker }) {
			continue
		}
		var heirs []string
		for _, a := range next {
			if a.low < old.high && old.low < a.high {
				heirs = append(heirs, a.worker)
			}
		}
		s.reassigned[old.worker] = fmt.Sprintf("its micro-batches %d-%d went to %s", old.low, old.high-1, strings.Join(heirs, ", "))
	}
}

// reassignedTo says who has the micro-batches of a worker that is lost.
func (s *scheduler) reassignedTo(id string) string {
	for _, a := range s.plan.assigned {
		if a.worker == id {
			return fmt.Sprintf("its micro-batches %d-%d wait for another worker", a.low, a.high-1)
		}
	}
	return cmp.Or(s.reassigned[id], "it had no share of the job")
}

// listeners are the workers that take the job's gradients.
func (s *scheduler) listeners() (all []listener) {
	for id, w := range s.workers {
		if w.Job == s.job.ID && w.Hello.Ready && !s.live.gone(w) {
			all = append(all, listener{id, w.Hello.Step})
		}
	}
	return all
}

func describe(assigned []assignment) string {
	var b strings.Builder
	for i, a := range assigned {
		if i > 0 {
			b.WriteString(", ")
		}
		fmt.Fprintf(&b, "%s [%d,%d)", a.worker, a.low, a.high)
	}
	return b.String()
}

// greet sends the plan to a worker whose hello shows that it does not know the job or the
// plan.
func (s *scheduler) greet(id string, step int) {
	if w := s.workers[id]; w != nil && (w.Job != s.job.ID || s.plan.version > 0 && (w.Hello.Plan != s.plan.version || w.Term != s.out.Term)) {
		s.sendPlan(id, step)
	}
}

func (s *scheduler) sendPlan(id string, step int) {
	p := &api.Plan{
		Version: s.version, Leader: s.out.From, Exchange: s.plan.exchange, Answers: s.measuring != api.Measuring_MEASURING_NEVER,
		RecipeHash: s.job.Hash[:], Step: uint64(max(s.plan.step, step)),
	}
	if w := s.workers[id]; w != nil {
		p.Incarnation = w.Hello.Incarnation
	}
	for _, a := range s.plan.assigned {
		if a.worker == id {
			p.Low, p.High = uint32(a.low), uint32(a.high)
		}
	}
	s.out.Send(bus.WorkerIn(s.out.Cluster, id), &api.Envelope{Body: &api.Envelope_Plan{Plan: p}})
}
