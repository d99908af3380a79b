package protocol

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"go.uber.org/zap"

	"convoy/cluster/steptime"
	"convoy/internal/lists"
	"convoy/internal/system/logs"
	"convoy/ps/division"
)

const (
	chooseEvery = 5 * time.Second // and whenever links or ports change
	chooseGain  = 0.93            // another team must shorten the estimated step to at most this fraction
	// Links that take less than noticeable in the rest of a stage change nothing. slowLink is 1 Mbit/s.
	noticeable, slowLink = time.Second, 125e3
	// excludedFor is how long a worker is left out for anything but its link or port.
	excludedFor = trialEvery * sizingTime
	// A worker with a thin link is tried if it would help at mayBeFaster times the usual speed, and
	// triesFrom steps remain.
	mayBeFaster, triesFrom = 8, 50
	// Once a job has run for measuresAfter, a new worker waits up to measuresFor until its link is known.
	measuresAfter, measuresFor = 2 * time.Second, 5 * time.Second
)

// team decides which workers are left out because they would make the steps longer. They are spares,
// like those in reserve. The reserve asks how many equal workers help, and the team which unequal ones.
type team struct {
	excluded map[string]*exclusion
	drafted  []string // excluded workers that the job cannot do without
	central  bool     // the leader adds, which is faster than the few workers with open ports
	forced   bool     // the job cannot all-reduce, whatever its workers are
	chosenAt time.Duration
	firstAt  time.Duration // when the first step was published; 0 before
}

// exclusion says why a worker is left out.
type exclusion struct {
	cause       cause
	since       time.Duration
	why         string // for people; "" for unmeasured
	handicapped bool   // its link was thin, or it was cut off
	follows     bool   // it keeps its state
}

// The causes are in the order in which workers are drafted.
type cause int

const (
	unmeasured cause = iota // its link is not known yet
	slower                  // steps were longer with it: see probation
	estimated               // steps would be longer with its link or port
)

// leavesOut reports whether a worker is left out.
func (t *team) leavesOut(id string) bool {
	return t.excluded[id] != nil && !slices.Contains(t.drafted, id)
}

// without returns a fleet without the workers that are left out, but with at least least of them.
func (t *team) without(fleet []string, least int) []string {
	out := lists.Where(fleet, func(id string) bool { return t.excluded[id] != nil })
	slices.SortStableFunc(out, func(a, b string) int { return cmp.Compare(t.excluded[a].cause, t.excluded[b].cause) })
	t.drafted = out[:min(len(out), max(0, least-(len(fleet)-len(out))))]
	return slices.DeleteFunc(fleet, t.leavesOut)
}

// lift ends the exclusions for a cause.
func (t *team) lift(c cause) {
	maps.DeleteFunc(t.excluded, func(_ string, e *exclusion) bool { return e.cause == c })
}

// String names the first worker that is left out for good, and why.
func (t *team) String() string {
	out := lists.Where(slices.Sorted(maps.Keys(t.excluded)), func(id string) bool { return t.leavesOut(id) && t.excluded[id].why != "" })
	switch len(out) {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("%s is a spare, because %s", out[0], t.excluded[out[0]].why)
	}
	return fmt.Sprintf("%s are spares, the first because %s", lists.First(out, 3), t.excluded[out[0]].why)
}

// exclude leaves a worker out.
func (s *scheduler) exclude(id string, c cause, why string) {
	before := s.team.excluded[id]
	if !s.workers[id].Hello.Ranges || before != nil && before.cause == c { // the first release has no spares
		return
	}
	s.workers[id].screened = true
	s.team.excluded[id] = &exclusion{cause: c, since: s.out.Now, why: why, handicapped: s.links.thin(id) || s.reach.port(id) == division.CutOff}
	s.out.Note(logs.Event("worker left out", zap.String("worker", id)), "%s is a spare, because %s", id, why)
}

// screen keeps new workers waiting until their links are known: over a thin link, their first step
// could take minutes. Those that join a running job do not fetch the state before that.
func (s *scheduler) screen(measures bool) {
	t, now := &s.team, s.out.Now
	running := t.firstAt > 0 && now-t.firstAt > measuresAfter
	for id, w := range s.workers {
		known := s.links.of(id) != nil && !s.links.doubted(id)
		switch e := t.excluded[id]; {
		case e == nil && !w.screened && (w.Hello.Ready || w.Hello.Reserve || w.Job != s.job.ID):
			w.screened = w.Hello.Ready || w.Hello.Reserve
			if measures && (running || w.Hello.Reserve) && !known && s.links.measurable(w) && !inOrder(s.plan.workers, id) {
				t.excluded[id], w.screened = &exclusion{since: now, follows: w.Hello.Ready}, true
			}
		case e == nil:
		case e.cause == slower && now-e.since > excludedFor:
			delete(t.excluded, id)
		case e.cause != unmeasured:
		case !w.Hello.Ready && !w.standsBy(): // it still loads the job
			e.since = now
		case known && s.links.thin(id):
			s.exclude(id, estimated, s.blame(id))
			t.excluded[id].follows, s.links.changed = e.follows, true
		case known || now-e.since > max(measuresFor, 3*min(s.interval, measuresFor)):
			delete(t.excluded, id)
		}
	}
	maps.DeleteFunc(t.excluded, func(id string, _ *exclusion) bool { return s.workers[id] == nil || !s.workers[id].screened })
}

// blame says why the estimate leaves a worker out.
func (s *scheduler) blame(id string) string {
	switch {
	case s.reach.port(id) == division.CutOff:
		return s.reach.why(id)
	case s.links.thin(id):
		return fmt.Sprintf("its link %s, which is too slow for what it computes", s.links.of(id).bandwidth)
	}
	return "exchanging gradients with it would take longer than its share saves"
}

// linksMatter reports whether the slowest link would take a noticeable time for the gradients that
// remain of a step's stage. An unknown link may be slow.
func (s *scheduler) linksMatter(step int) bool {
	slowest := math.Inf(1)
	for id, w := range s.workers {
		if link := s.links.of(id); link != nil && link.up > 0 {
			slowest = min(slowest, link.up, link.down)
		} else if s.links.measurable(w) {
			slowest = min(slowest, slowLink)
		}
	}
	form := s.forms().At(step)
	left := s.job.Recipe.StageAt(step).End - s.job.Sequence.TrainingBefore(step)
	bytes := steptime.FloatBytes(s.job.Recipe.BFloat16()) * form.Len(s.job.Recipe.Batch)
	return float64(left)*float64(bytes)/slowest > noticeable.Seconds()
}

// linkChanged forgets what was measured with the former bandwidth.
func (s *scheduler) linkChanged() {
	s.team.lift(slower)
	s.reserve.forget()
	s.probation = probation{}
}

// choose compares the team with the best one by the estimate, and reports whether it has changed.
func (s *scheduler) choose(step int) (changed bool) {
	t := &s.team
	s.links.compare()
	ids := s.candidates()
	workers, hoped, known := s.appraise(ids, step)
	limits := division.Limits{
		Least: s.reserve.sizing.least, Summed: int(s.submit.Needs.GetSummed()), Central: t.forced,
		OnlyLocal: s.links.best.up > 0 && s.job.Recipe.StageAt(step).Index == s.job.Recipe.LastStage().Index,
	}
	if !known && !slices.ContainsFunc(workers, isCutOff) {
		return false
	}
	t.chosenAt, s.links.changed = s.out.Now, false
	changed = s.readmit(workers)
	unequalLink := func(w division.Worker) bool { return w.Thin() || w.Local && limits.OnlyLocal }
	if len(t.excluded) == 0 && division.AllOpen(workers) && !(slices.ContainsFunc(workers, unequalLink) && s.linksMatter(step)) {
		t.central = false
		return changed
	}
	b := s.batchAt(step)
	best, seconds := b.Choose(workers, limits)
	if now := lists.Where(workers, func(w division.Worker) bool { return t.excluded[w.ID] == nil }); len(now) > 0 {
		if now, before := b.Estimate(division.Team{Workers: now, Central: t.central}, limits); seconds > chooseGain*before {
			best, seconds = now, before
		}
	}
	members := lists.Map(best.Workers, func(w division.Worker) string { return w.ID })
	members = append(members, s.tried(b, hoped, limits, seconds)...)
	slices.Sort(members)
	central := best.Central && len(best.Workers) > 1 && !t.forced && !slices.ContainsFunc(best.Workers, isCutOff) && !division.AllOpen(best.Workers)
	return len(members) > 0 && s.field(ids, members, central) || changed
}

func isCutOff(w division.Worker) bool { return w.Port == division.CutOff }

// appraise describes workers for the estimate, twice. One whose speed was never measured counts as
// the slowest, so that it displaces nobody. In hoped it counts as very fast. known is false while
// no speed was measured.
func (s *scheduler) appraise(ids []string, step int) (workers, hoped []division.Worker, known bool) {
	measured := lists.Where(lists.Map(ids, func(id string) float64 { return s.workers[id].speed.last() }), func(each float64) bool { return each > 0 })
	if known = len(measured) > 0; !known {
		measured = []float64{1}
	}
	slices.Sort(measured)
	perBatch := float64(s.job.Recipe.Batch) / float64(s.job.Recipe.MicroBatches)
	for _, id := range ids {
		w, each := s.describe(id, step), s.workers[id].speed.last()
		w.Each = cmp.Or(each, measured[len(measured)-1]) * perBatch
		workers = append(workers, w)
		w.Each = cmp.Or(each, measured[len(measured)/2]/mayBeFaster) * perBatch
		hoped = append(hoped, w)
	}
	return workers, hoped, known
}

// tried returns the workers of unknown speed that take part until it is known. Those with a thin link
// do if they may shorten a step of some seconds.
func (s *scheduler) tried(b division.Batch, hoped []division.Worker, limits division.Limits, seconds float64) []string {
	unknown := func(w division.Worker) bool { return s.workers[w.ID].speed.last() == 0 && w.Port != division.CutOff }
	all := lists.Where(hoped, func(w division.Worker) bool { return unknown(w) && !w.Thin() && s.team.excluded[w.ID] == nil })
	if s.reserve.sizing.left > triesFrom && slices.ContainsFunc(hoped, unknown) {
		if best, shortest := b.Choose(hoped, limits); shortest < chooseGain*seconds {
			all = append(all, lists.Where(best.Workers, unknown)...)
		}
	}
	return lists.Map(all, func(w division.Worker) string { return w.ID })
}

// candidates are the workers among which the estimate chooses, in order.
func (s *scheduler) candidates() []string {
	fleet := s.fleet()
	return lists.Where(slices.Sorted(maps.Keys(s.workers)), func(id string) bool {
		e := s.team.excluded[id]
		return (e == nil || e.cause == estimated) && (inOrder(fleet, id) || s.isFit(id) && s.reach.port(id) == division.CutOff)
	})
}

// readmit ends the exclusions of workers whose links or ports have become good, and of those that
// were too slow a while ago.
func (s *scheduler) readmit(workers []division.Worker) (changed bool) {
	for _, w := range workers {
		e := s.team.excluded[w.ID]
		if e != nil && !w.Thin() && w.Port != division.CutOff && !s.links.doubted(w.ID) && (e.handicapped || s.out.Now-e.since > excludedFor) {
			delete(s.team.excluded, w.ID)
			s.workers[w.ID].speed, changed = speed{}, true
		}
	}
	return changed
}

// field makes some of the candidates the team, and reports whether that is another one. The others
// are left out only once its members have the state, unless they are cut off.
func (s *scheduler) field(candidates, members []string, central bool) (changed bool) {
	t := &s.team
	changed, t.central = central != t.central, central
	waits := slices.ContainsFunc(members, func(id string) bool { return t.excluded[id] != nil || s.workers[id].Hello.Reserve && !s.standsBy(id) })
	for _, id := range candidates {
		switch e := t.excluded[id]; {
		case inOrder(members, id) && e != nil:
			delete(t.excluded, id)
			changed = true
		case inOrder(members, id):
		case e != nil:
			e.follows = false
		case waits && s.reach.port(id) != division.CutOff:
			s.links.changed = true
		default:
			s.exclude(id, estimated, s.blame(id))
			s.reserve.forget() // its link may be why few workers were as fast
			changed = true
		}
	}
	return changed
}
