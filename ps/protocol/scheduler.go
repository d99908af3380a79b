package protocol

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/state"
	"convoy/gradient"
	"convoy/internal/lists"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/logs"
	"convoy/job"
	"convoy/ps/division"
	"convoy/ps/selection"
	"convoy/ps/wire"
)

const (
	retuneEvery = time.Second // between two looks at the workers' speeds
	retuneGain  = 0.9         // a new plan must shorten a step to at most this fraction
	// New workers wait admitEvery for each worker that is there. After a second they would report
	// that the others do not accept their connections.
	admitEvery, admitWithin = 2 * time.Millisecond, 500 * time.Millisecond
)

// scheduler decides which worker computes which micro-batches. It owns the current plan
// and what is known of the workers' progress with the step.
type scheduler struct {
	out        *wire.Outbox
	job        *state.Job
	submit     *api.JobSubmit // holds the job's minimum and maximum number of workers
	measuring  api.Measuring
	workers    Workers
	quarantine Quarantine
	live       failureDetector
	members    *members
	profiles   *Profiles
	versions   *uint64              // the highest plan version issued here; shared by all jobs, and only grows
	lastSent   func() time.Duration // when the last gradient was sent, which workers wait for
	forms      func() *state.Forms

	version     uint64 // stamped on outgoing plans, also invitations before the first; at most *versions
	plan        plan
	roles       selection.Selector
	noted       map[string]selection.Reason // the spares that the log has named
	leaderSums  bool                        // the job cannot all-reduce, whichever workers compute
	summed      int                         // most workers that may compute, because the leader adds their gradients; 0: any
	speeds      stageSpeeds
	prober      prober
	reach       reach
	stage       *gradient.Form // that of the steps that are planned
	opened      *gradient.Form // that of the step that was published last
	collect     *collection    // the current step's results; nil before the first step
	step        progress
	reassigned  map[string]string        // by departed worker: a status text that says where its blocks went
	waited      map[string]time.Duration // how long workers' results have waited for those of others
	interval    time.Duration            // smoothed time between two publications
	lastStep    time.Duration            // how long the last training step took until its gradient was complete
	startedAt   time.Duration            // when the first step was published; 0 before
	publishedAt time.Duration
}

// plan says which worker computes which micro-batches of every step, until another plan
// replaces it.
type plan struct {
	version  uint64 // 0: there is none
	revised  bool   // workers have not been sent this version
	assigned division.Plan
	begun    division.Plan  // the round's original assignment, if assigned was mended mid-round; else nil
	sampled  []string       // workers whose share only serves to measure their speed, sorted
	standby  []string       // workers that take no gradients, sorted
	exchange *api.Exchange  // the layout of the all-reduce; nil if the leader sums the partials
	place    map[string]int // by worker: its index in exchange
	workers  []string       // the eligible workers when the plan was made, sorted
	step     int            // the first step to which this version applies
	at       time.Duration  // when it was made
	divided  time.Duration  // when assigned last changed
	admitted time.Duration  // when its workers last changed
	retuned  time.Duration  // when it was last compared with the workers' speeds
	waiting  string         // why too few workers are ready, or ""
	lacking  time.Duration  // when waiting became non-empty
	unready  time.Duration  // before the first plan: the last time at which no worker was ready
}

// owns reports whether a worker is an owner in the standing exchange.
func (p *plan) owns(id string) bool {
	i, is := p.place[id]
	return is && i < int(p.exchange.Owners)
}

// isHealthy reports whether a worker follows the job and can compute.
func (s *scheduler) isHealthy(id string) bool {
	w := s.workers[id]
	return s.isFit(id) && w.Heartbeat.Ready && w.HeartbeatAt-w.caughtUp <= max(behindAfter, 4*s.interval)
}

// isFit reports whether a worker is heard, has the job, and could compute it with a state.
func (s *scheduler) isFit(id string) bool {
	w := s.workers[id]
	if w == nil || s.live.gone(w) {
		return false
	}
	_, quarantined := s.quarantine.Has(id, w)
	return w.Job == s.job.ID && w.UnfitReason() == "" && !w.tooOld(s.measuring) && !quarantined
}

// eligible are the workers that may be given blocks and chunks, in order.
func (s *scheduler) eligible() (ids []string) {
	for id, w := range s.workers {
		if s.roles.Computes(id) && s.isHealthy(id) && !w.Heartbeat.Reserve {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// catchingUp are the workers that own nothing yet, but need the gradients.
func (s *scheduler) catchingUp(eligible []string) (ids []string) {
	for id := range sorted(s.workers) {
		w := s.workers[id]
		if inOrder(eligible, id) || w.Job != s.job.ID || w.UnfitReason() != "" {
			continue
		}
		if !s.live.gone(w) && !s.standsBy(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (s *scheduler) hasSlowLink(id string) bool { return s.prober.links.of(id).Slow() }

// inOrder reports whether a sorted list has a name.
func inOrder(ids []string, id string) bool {
	_, is := slices.BinarySearch(ids, id)
	return is
}

// replan replaces the plan if the eligible workers have changed. If there are none, the old
// plan stands: they may only be silent for a moment. step is the next one to compute, and
// committed is the number of committed steps.
func (s *scheduler) replan(step, committed int) {
	s.updateRoles(step)
	s.setStandby(step)
	ids := s.eligible()
	least := 1
	if s.plan.version == 0 && committed == 0 && step == 0 { // a job that has begun goes on with the workers that are left
		least = max(least, int(s.submit.WorkersMin), s.gathering(len(ids)))
	}
	if len(ids) < least {
		if s.plan.waiting == "" {
			s.plan.lacking = s.out.Now
		}
		s.plan.waiting = fmt.Sprintf("waiting for workers: %d of %d are ready%s", len(ids), least, s.unable())
		return
	}
	s.plan.waiting = ""
	if slices.Equal(ids, s.plan.workers) || s.admitsLater(ids) {
		return
	}
	s.plan.admitted = s.out.Now
	if text := job.Uneven(s.job.Recipe.MicroBatches, len(ids)); text != "" && len(ids) != len(s.plan.workers) {
		s.out.Log(logs.Event("shares are uneven", zap.Int("step", step)), "%s", text)
	}
	if s.inRound(step) && len(s.plan.assigned) > 0 {
		s.mend(ids, step)
	} else {
		s.divide(ids, step)
	}
}

// admitsLater reports whether new workers should wait, so that one plan admits many. Every worker
// gets a plan that names all others, and the step's all-reduce begins again.
func (s *scheduler) admitsLater(ids []string) bool {
	before := s.plan.workers
	return len(ids) < 2*len(before) && s.out.Now-s.plan.admitted < min(time.Duration(len(before))*admitEvery, admitWithin) &&
		!slices.ContainsFunc(before, func(id string) bool { return !inOrder(ids, id) })
}

// divide makes a plan from a step on that does not depend on the current one.
func (s *scheduler) divide(ids []string, step int) {
	workers, _ := s.rate(ids, step)
	s.plan.begun, s.plan.sampled = nil, s.toSample(ids)
	if len(s.plan.sampled) > 0 {
		s.setPlan(ids, s.batchAt(step).SamplingPlan(workers, func(w division.Worker) bool { return inOrder(s.plan.sampled, w.ID) }), step)
		return
	}
	s.setPlan(ids, s.faster(ids, s.batch().EvenPlan(workers), step), step)
}

func (s *scheduler) batch() division.Batch {
	return division.Batch{MicroBatches: s.job.Recipe.MicroBatches, Unit: s.job.Recipe.Unit()}
}

// batchAt is batch with the sizes and times of a step's gradient.
func (s *scheduler) batchAt(step int) division.Batch {
	b, form := s.batch(), s.forms().ForStep(step)
	b.FastLink, b.Replicas = s.prober.links.bestSeconds(s.bytesOfSums(step)), len(s.members.voters)+len(s.members.joining)
	b.LeaderLink = slowSeconds(s.prober.links.leader(), s.bytesOfSums(step))
	b.FactorRatio = float64(form.Len(s.job.Recipe.Batch)-form.Sums) / float64(max(1, form.Sums))
	if s.collect != nil {
		b.PartialSeconds = s.transferTimeOfSums()
	}
	if s.prober.links.measured() { // the transfers so far may have waited for a slow link
		b.PartialSeconds = min(b.PartialSeconds, b.FastLink.Up)
	}
	return b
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
			why = w.UnfitReason()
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
	first := s.opened != s.collect.form
	s.opened, s.startedAt = s.collect.form, cmp.Or(s.startedAt, s.out.Now)
	if next == s.job.Sequence.Len() {
		return
	}
	if !s.enter(s.forms().ForStep(next)) && !first && !s.evaluates() && s.step.arithmetic > 0 {
		s.stepped(next)
	}
	if s.plan.begun != nil || len(s.plan.sampled)+len(s.toSample(s.eligible())) > 0 {
		s.plan.workers = nil // so that the batch is divided again
	}
	s.replan(next, 0)
	if s.out.Now-s.plan.retuned >= retuneEvery && slices.Equal(s.eligible(), s.plan.workers) {
		s.setPlan(s.plan.workers, s.faster(s.plan.workers, s.plan.assigned, next), next)
	}
	s.noteSpares()
}

// stepped reports the training step that is being published. next is the step after it.
func (s *scheduler) stepped(next int) {
	step := selection.StepTiming{Total: s.out.Now - s.publishedAt, Compute: s.step.arithmetic, Workers: len(s.plan.assigned)}
	if s.step.held {
		step.Total = s.lastStep
	}
	whole := 10*s.collect.examples(s.collect.root()) >= 7*s.job.Sequence.At(0).Examples
	typical := whole && !s.step.held && len(s.plan.sampled) == 0 && step.Total > 0
	if typical && s.publishedAt > s.plan.divided {
		s.prober.stepped(step, s.plan.workers)
	}
	s.profiles.setSpeeds(s.out.Now, s.workers, &s.speeds)
	s.updateRoles(next)
	if s.roles.ObserveStep(step, typical) {
		s.out.Log(logs.Event("scaling measured", zap.Int("step", s.collect.step)), "step %d: %s", s.collect.step, s.roles.Summary(s.job.Recipe.Batch))
	}
}

// timeLeft estimates how long the job goes on, from its last training step.
func (s *scheduler) timeLeft() time.Duration {
	if s.collect == nil {
		return 0
	}
	return s.lastStep * time.Duration(min(s.job.Sequence.Len()-s.collect.step, 1e6))
}

// published measures the time between two publications. One long pause does not count much.
func (s *scheduler) published() {
	if s.publishedAt > 0 {
		s.interval += (min(s.out.Now-s.publishedAt, 2*s.interval+time.Second) - s.interval) / 8
	}
	s.publishedAt = s.out.Now
}

// faster returns the given plan, or another one if that makes a step shorter by enough.
func (s *scheduler) faster(ids []string, given division.Plan, step int) division.Plan {
	workers, known := s.rate(ids, step)
	if !known || s.collect == nil {
		return given
	}
	b := s.batchAt(step)
	if better := b.FastestPlan(workers); b.StepSeconds(better, workers) <= retuneGain*b.StepSeconds(given, workers) {
		return better
	}
	return given
}

// setPlan makes assigned the current plan from a step on.
func (s *scheduler) setPlan(ids []string, assigned division.Plan, step int) {
	s.plan.workers, s.plan.retuned = ids, s.out.Now
	if assigned.Equal(s.plan.assigned) {
		return
	}
	s.revise(step)
	s.noteReassigned(assigned)
	s.plan.assigned, s.plan.divided = assigned, s.out.Now
	s.out.Log(logs.Event("new plan", zap.Int("step", step), zap.Int("count", len(assigned))),
		"step %d: plan %d: %s", step, s.plan.version, assigned)
}

// setExchange sets the layout of the all-reduce, or nil for none, from a step on.
func (s *scheduler) setExchange(x *api.Exchange, step int) {
	s.revise(step)
	s.plan.exchange, s.plan.place = x, places(x)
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
	return w != nil && w.Term == s.out.Term && w.Heartbeat.Plan > s.version && w.Heartbeat.Plan <= *s.versions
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
func (s *scheduler) noteReassigned(next division.Plan) {
	if len(s.reassigned) >= maxWorkers {
		clear(s.reassigned)
	}
	for _, old := range s.plan.assigned {
		if next.BlocksOf(old.Worker) != nil {
			continue
		}
		var heirs []string
		for _, a := range next {
			if slices.ContainsFunc(a.Blocks, func(n tree.Node) bool { return slices.ContainsFunc(old.Blocks, n.Overlaps) }) {
				heirs = append(heirs, a.Worker)
			}
		}
		s.reassigned[old.Worker] = fmt.Sprintf("its micro-batches %s went to %s", spans(old.Blocks), strings.Join(heirs, ", "))
	}
}

// reassignedTo says who has the micro-batches of a worker that is lost.
func (s *scheduler) reassignedTo(id string) string {
	if blocks := s.plan.assigned.BlocksOf(id); blocks != nil {
		return fmt.Sprintf("its micro-batches %s wait for another worker", spans(blocks))
	}
	return cmp.Or(s.reassigned[id], "it had no share of the job")
}

// spans lists micro-batches for people.
func spans(blocks []tree.Node) string {
	all := lists.Map(division.Ranges(blocks), func(r tree.Node) string { return fmt.Sprintf("%d-%d", r.Low, r.High-1) })
	return strings.Join(all, ",")
}

// listeners are the workers that take the job's gradients.
func (s *scheduler) listeners() (all []listener) {
	for id, w := range s.workers {
		if w.Job == s.job.ID && w.Heartbeat.Ready && !s.live.gone(w) && !s.standsBy(id) && !s.takesRows(id) {
			all = append(all, listener{id, w.Heartbeat.Step})
		}
	}
	return all
}

// greet sends the plan to a worker whose hello shows that it does not know the job or the
// plan.
func (s *scheduler) greet(id string, step int) {
	if w := s.workers[id]; w != nil && (w.Job != s.job.ID || (s.plan.version > 0 || w.Heartbeat.Reserve) && (w.Heartbeat.Plan != s.version || w.Term != s.out.Term)) {
		s.sendPlan(id, step)
	}
}

func (s *scheduler) sendPlan(id string, step int) {
	p := &api.Plan{
		Version: s.version, Leader: s.out.From, Answers: s.measuring != api.Measuring_MEASURING_NEVER,
		RecipeHash: s.job.Hash[:], Step: uint64(max(s.plan.step, step)),
		Ranges: wire.BlocksToProto(division.Ranges(s.plan.assigned.BlocksOf(id))), Reserve: s.standsBy(id), Alone: s.alone(id),
	}
	if w := s.workers[id]; w != nil {
		p.Incarnation = w.Heartbeat.Incarnation
	}
	if len(p.Ranges) > 0 {
		p.Low, p.High, p.EvenShare = p.Ranges[0].Low, p.Ranges[0].High, uint32(s.batch().EvenShare(max(int(s.submit.WorkersMin), len(s.plan.workers), len(s.plan.assigned))))
	}
	if i, takesPart := s.plan.place[id]; takesPart && !p.Reserve {
		p.Exchange = s.plan.exchange
		if s.workers[id] != nil && s.workers[id].Heartbeat.Relays {
			p.Exchange = wire.ExchangeForWorker(p.Exchange, i)
		}
	}
	s.out.Send(bus.WorkerInbox(s.out.Cluster, id), &api.Envelope{Body: &api.Envelope_Plan{Plan: p}})
}
