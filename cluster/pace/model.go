package pace

import (
	"slices"

	"convoy/cluster/steptime"
	"convoy/internal/numeric/fmath"
	"convoy/job"
)

// Steps of one kind are equally fast for their work.
type kind struct {
	stage      int
	evaluation bool
	warm       bool // the feature cache has their examples
}

// A load is the work of some steps of one kind.
type load struct {
	kind
	work float64
}

// A model counts the work of a job's steps. It numbers training steps and epochs from the beginning of
// the whole training, as job.StageSpan does.
type model struct {
	recipe  job.Recipe
	seq     job.Sequence
	per     int // training steps in an epoch
	stages  []job.StageSpan
	costs   []steptime.Cost
	caches  int // each of which gets only its worker's examples
	emptied int // the training step before which they were last empty
}

func newModel(r job.Recipe, costs []steptime.Cost) model {
	seq := r.Sequence()
	m := model{recipe: r, seq: seq, per: seq.TrainingPerEpoch(), stages: steptime.Stages(r), costs: costs, caches: 1}
	if len(costs) == 0 { // a backward pass takes two forward passes
		m.costs = slices.Repeat([]steptime.Cost{{Training: steptime.Pass{Always: 3}, Evaluation: steptime.Pass{Always: 1}}}, len(m.stages))
	}
	return m
}

// step returns the work of step t, which is not the final test.
func (m model) step(t int) load {
	s, n := m.recipe.StageAt(t), m.seq.TrainingBefore(t)
	if step := m.seq.At(t); step.Evaluation {
		return m.evaluations(s, step.Epoch, step.Epoch+1)
	}
	l := m.training(s, n, n+1)
	if first := m.extraction(s); n == s.First && first.work > 0 {
		return load{first.kind, first.work + l.work}
	}
	return l
}

// extraction returns the work before a stage's first step.
func (m model) extraction(s job.StageSpan) load {
	return load{kind{stage: s.Index}, m.costs[s.Index].Teacher + m.costs[s.Index].Extraction}
}

// pass returns the work of the teacher's pass or else of the frozen layers' pass, which together are a
// stage's extraction. It also returns the work of the pass before that one.
func (m model) pass(s job.StageSpan, teacher bool) (work, before float64) {
	c := m.costs[s.Index]
	if teacher {
		return c.Teacher, 0
	}
	return c.Extraction, c.Teacher
}

// from returns the work of step t and all later ones. It takes equal epochs together.
func (m model) from(t int) (all []load) {
	if t >= m.seq.Len() {
		return nil
	}
	for _, s := range m.stages {
		if s.First >= m.seq.TrainingBefore(t) {
			all = append(all, m.extraction(s))
		}
		for n := max(s.First, m.seq.TrainingBefore(t)); n < s.End; {
			end := s.End
			if m.costs[s.Index].Training.Frozen > 0 && m.missing(s, n) > 0 {
				end = min(end, (n/m.per+1)*m.per)
			}
			all, n = append(all, m.training(s, n, end)), end
		}
		// The first evaluation may fill the cache, and the last one may have more views.
		epoch, after := max(s.First/m.per, m.seq.Before+t/m.seq.PerEpoch()), s.End/m.per
		for _, end := range []int{epoch + 1, after - 1, after} {
			if epoch < end && end <= after {
				all, epoch = append(all, m.evaluations(s, epoch, end)), end
			}
		}
	}
	if m.seq.Val > 0 {
		last := len(m.stages) - 1
		pass, views := m.costs[last].Evaluation, m.recipe.Views(m.seq.ModelStep()).Len()
		if pass.Shared {
			pass.Frozen = 0
		}
		all = append(all, load{kind{last, true, pass.Shared}, float64(m.seq.Test*views) * (pass.Always + pass.Frozen)})
	}
	return all
}

// training returns the work of training steps [first, end), which miss the cache equally often.
func (m model) training(s job.StageSpan, first, end int) load {
	before := func(n int) int64 { return int64(n/m.per)*int64(m.seq.Trained()) + int64(m.seq.First(n%m.per)) }
	examples := float64(before(end) - before(first))
	c, missing, updates := m.costs[s.Index], m.missing(s, first), end-first
	if m.recipe.Local() { // each replica has its optimizer
		_, batches := m.recipe.BatchesOf(job.StageSpan{First: first, End: end})
		updates += batches * m.seq.MicroBatches
	}
	each := c.Training.Always + float64(missing*c.Training.Frozen)
	return load{kind{stage: s.Index, warm: missing == 0}, float64(examples*each) + float64(float64(updates)*c.Update)}
}

// missing returns the share of training step n's examples that their worker's cache lacks. An epoch
// gives each example to one of the caches, in one of its mirror images.
func (m model) missing(s job.StageSpan, n int) float64 {
	const negligible = 0.01
	pass := m.costs[s.Index].Training
	if pass.Shared {
		return 0
	}
	since := m.filling(pass)
	epochs := n/m.per - since/m.per
	if pass.Frozen == 0 || epochs <= 0 {
		return 1
	}
	hit := 1 / float64(m.caches)
	if s.Augmentation(m.recipe.Augment).Flip {
		hit /= 2
	}
	first := 1 - float64(since%m.per)/float64(m.per) // the part of an epoch with which they began to fill
	if share := (1 - float64(first*hit)) * fmath.Power(1-hit, epochs-1); share > negligible {
		return share
	}
	return 0
}

// filling returns the training step since which the caches collect the features of a pass.
func (m model) filling(p steptime.Pass) int { return max(m.stages[p.Since].First, m.emptied) }

// evaluations returns the work of the evaluations of epochs [first, end), which are alike. A worker
// evaluates the same examples each time.
func (m model) evaluations(s job.StageSpan, first, end int) load {
	pass, t := m.costs[s.Index].Evaluation, steptime.StepOf(m.seq, (first+1)*m.per)-1
	views := m.recipe.Views(t)
	warm := pass.Shared || pass.Frozen > 0 && first > m.filling(pass)/m.per && views == m.recipe.Views(t-m.seq.PerEpoch())
	each := pass.Always
	if !warm {
		each += pass.Frozen
	}
	return load{kind{s.Index, true, warm}, float64(end-first) * float64(m.seq.At(t).Examples*views.Len()) * each}
}
