// Package pace estimates the time that a job has left, from the rows of its ledger. Coordinators and
// readers of a run's folder put the estimate into the job's status, from which all views take it.
//
// Steps differ by orders of magnitude: a head trains on cached features in microseconds, and the next
// stage trains all layers. So a model counts the work of each step, and measurements turn work into
// time, separately for each kind of step. A kind that has not run yet gets the speed of the others.
// Progress bars show the counted work itself; see Work.
package pace

import (
	"cmp"
	"math"
	"time"

	"convoy/api"
	"convoy/cluster/ledger"
	"convoy/cluster/steptime"
	"convoy/internal/numeric/fmath"
	"convoy/job"
)

// Least is the least time to measure before there is an estimate.
const Least = time.Second

// A Pace follows one job.
type Pace struct {
	model
	shared bool // all workers use one feature cache
	watch  ledger.Stopwatch
	next   int // the first step that is not done
	took   time.Duration
	rates  map[kind]rate
	usual  rate // of all steps that are not warm
	broken bool // the job has stood still since its last training step
}

// New returns the Pace of a job before its first step. costs has an element for each stage, or none if
// all layers train all the time. oneProcess says that the workers share their feature cache.
func New(r job.Recipe, costs []steptime.Cost, oneProcess bool) *Pace {
	return &Pace{model: newModel(r, costs), shared: oneProcess, rates: map[kind]rate{}}
}

// shortestBreak is more than the times of a row may disagree by.
const shortestBreak = 100 * time.Millisecond

// Add takes the row of a later step.
func (p *Pace) Add(row *api.LedgerRow) {
	if row.Step < uint64(p.next) || row.Step >= uint64(p.seq.Len()) {
		return
	}
	t := int(row.Step)
	took, idle := p.watch.Time(row, p.recipe.StageAt(t).Index)
	p.next, p.took, p.broken = t+1, p.took+took, p.broken || idle > shortestBreak
	if row.Final { // it may have stopped early
		p.next = p.seq.Len()
	}
	if took == 0 || row.Final {
		return
	}
	if !row.Evaluation {
		p.noteCaches(row, took)
	}
	l := p.step(t)
	p.rates[l.kind] = p.rates[l.kind].with(l.work, took)
	if !l.warm {
		p.usual = p.usual.with(l.work, took)
	}
}

// noteCaches learns from a training step how many feature caches there are, and whether a break has
// emptied them. A pause does, and a new leader does not, so the step's time has to tell.
func (p *Pace) noteCaches(row *api.LedgerRow, took time.Duration) {
	if !p.shared {
		p.caches = max(1, len(row.Workers))
	}
	if p.broken {
		empty := p.model
		empty.emptied = p.seq.TrainingBefore(int(row.Step))
		if took.Seconds() > p.seconds(empty.step(int(row.Step)))/4 {
			p.model = empty
		}
	}
	p.broken = false
}

// Left returns the time to the end of the job's last step, 0 if it is not known. A job may stop early.
func (p *Pace) Left() time.Duration {
	if p.took < Least {
		return 0
	}
	var seconds float64
	for _, l := range p.from(p.next) {
		seconds += p.seconds(l)
	}
	return time.Duration(min(seconds, 1e9) * float64(time.Second))
}

// LeftDuring is Left while the next step waits for its extraction, which has gone from one share
// of its work to another in some time. teacher says that it is the pass of the job's teacher.
func (p *Pace) LeftDuring(teacher bool, from, to float64, took time.Duration) time.Duration {
	work, before := p.pass(p.recipe.StageAt(p.next), teacher)
	if to <= from || work == 0 || took < Least {
		return p.Left()
	}
	during := *p
	during.usual, during.took = rate{work: (to - from) * work, seconds: took.Seconds()}, took
	return max(0, during.Left()-time.Duration((before/work+to)/(to-from)*float64(took)))
}

func (p *Pace) seconds(l load) float64 {
	if r := cmp.Or(p.rates[l.kind], p.usual); r.work > 0 {
		return l.work * r.seconds / r.work
	}
	return 0
}

// A rate has the sums of some steps, in which older ones count less.
type rate struct {
	work, seconds float64
	steps         int
}

// A step's weight halves in halfLife, but not faster than in halfSteps steps.
const halfLife, halfSteps = 10 * time.Second, 3.0

// with returns the rate after one more step.
func (r rate) with(work float64, took time.Duration) rate {
	kept := fmath.Exp(-math.Ln2 * min(took.Seconds()/halfLife.Seconds(), 1/halfSteps))
	if r.steps == 1 { // the first step also allocates memory
		kept = 0
	}
	return rate{float64(kept*r.work) + work, float64(kept*r.seconds) + took.Seconds(), r.steps + 1}
}
