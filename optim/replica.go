package optim

import (
	"convoy/gradient"
	"convoy/internal/numeric/floats"
	"convoy/job"
	"convoy/kernels"
)

// RuleFor returns the update rule that advances a job's training state by one
// step. That is the rule of the job's optimizer or, if the job uses local SGD,
// the rule of the outer optimizer. r.Optimizer must have passed Check.
func RuleFor(r job.Recipe) Rule {
	if !r.Local() {
		return withEMA(recipeRuleWithoutEMA(r), r.Optimizer.Average)
	}
	momentum := r.Outer.Momentum.Or(0)
	return withEMA(localSGDOuterRule{SGD{Momentum: momentum, Nesterov: momentum != 0}, r.Outer.LR.Or(1)}, r.Optimizer.Average)
}

// localSGDOuterRule is the outer optimizer of local SGD, which runs once per
// round. Its gradient is the mean change of the replicas' parameters. That
// change already includes the scheduled learning rates of the local steps, so
// the outer optimizer uses the constant rate lr.
type localSGDOuterRule struct {
	SGD
	lr float32
}

// Slots returns the name of the outer optimizer's momentum buffer, if it has
// momentum. The name differs from plain SGD's, so that a synchronous job that
// continues a local SGD job never inherits this buffer.
func (o localSGDOuterRule) Slots() []string {
	if o.Momentum == 0 {
		return nil
	}
	return []string{"outer_velocity"}
}

func (o localSGDOuterRule) At(Step, gradient.Role) kernels.Scalars {
	return kernels.Scalars{Scale: 1, LR: o.lr}
}

// A Replica is a model replica in local SGD: it takes the local optimizer steps
// of a round on its own copy of the parameters. A Replica carries no state from
// one round to the next, so one Replica can be reused for all micro-batches and
// rounds of a training stage. It is not safe for concurrent use.
type Replica struct {
	optimizer      *Optimizer
	state          *State
	gradientLayout *gradient.Form
	// numLocalStepsDone counts the optimizer steps that the Replica has taken in
	// the current round of local SGD.
	numLocalStepsDone int

	minBatchNormMomentum float32
}

// ReplicaRule returns the inner update rule of local SGD, which replicas use
// for their local steps. The rule has no exponential moving average of the
// parameters, because the outer optimizer maintains that average.
func ReplicaRule(r job.Recipe) Rule { return recipeRuleWithoutEMA(r) }

// NewReplica returns a model replica for a job that uses local SGD. layout
// describes the tensors in the current training stage. NewReplica copies
// params; later rounds refresh only the trainable parameters. runner is the
// thread pool, and may be nil.
func NewReplica(r job.Recipe, layout []gradient.Tensor, params []float32, runner Runner) *Replica {
	rule, trained := ReplicaRule(r), &trainingStageLayout{gradientLayout: r.Form(layout), tensors: layout}
	s := &State{Layout: trained.tensors, Params: floats.Make(len(params)), Names: rule.Slots(), currentTrainingStage: trained}
	copy(s.Params, params)
	for range s.Names {
		s.Slots = append(s.Slots, floats.Make(trained.gradientLayout.Sums))
	}
	return &Replica{optimizer: New(rule, runner), state: s, gradientLayout: trained.gradientLayout, minBatchNormMomentum: r.Optimizer.BatchNormMomentum}
}

// Begin starts a round of local SGD: it copies the trainable parameters from
// roundStartParams, and resets the replica's optimizer state to zero.
func (r *Replica) Begin(roundStartParams []float32) {
	r.forEachTrainableTensor(func(_ gradient.Tensor, low, high, _ int) { copy(r.state.Params[low:high], roundStartParams[low:]) })
	for _, slot := range r.state.Slots {
		clear(slot)
	}
	r.numLocalStepsDone = 0
}

// FollowSchedule gives the replica's local steps the reductions of the plateau
// schedule in s, the training state before the round.
func (r *Replica) FollowSchedule(s *State) { r.state.Plateau = s.Plateau }

// Params returns the replica's current parameters, with which the next local
// step's gradient must be computed. The caller must not modify them.
func (r *Replica) Params() []float32 { return r.state.Params }

// Step takes one local SGD step. gradientSum is the gradient summed over
// numExamples examples, in the job's gradient layout (job.Recipe.Form). Step
// overwrites gradientSum.
func (r *Replica) Step(gradientSum []float32, numExamples int, lr float32) {
	// Only the running statistics are divided by the number of examples here.
	// For all other elements, the division is folded into the clip factor,
	// which saves a pass over memory.
	n, g := float32(numExamples), gradient.Vector{Form: r.gradientLayout, Data: gradientSum}
	for _, s := range r.gradientLayout.Statistics {
		kernels.Divide(gradientSum[s.First:s.End], gradientSum[s.First:s.End], n)
	}
	r.optimizer.Apply(r.state, g, Step{Before: r.numLocalStepsDone, LR: lr, Clip: r.optimizer.clipNormFactor(g, numExamples) / n, BatchNormMomentum: r.minBatchNormMomentum}, false)
	r.numLocalStepsDone++
}

// Change writes the pseudo-gradient of the current local SGD round, scaled like
// a gradient that is summed over the round's examples: numExamples × (start
// value − current value) for each trainable parameter. For a running mean or
// variance, Change writes numExamples × the current value instead.
func (r *Replica) Change(pseudoGradient, roundStartParams []float32, numExamples int) {
	n := float32(numExamples)
	r.forEachTrainableTensor(func(t gradient.Tensor, low, high, at int) {
		into, from := pseudoGradient[at:][:high-low], roundStartParams[low:high]
		for i, p := range r.state.Params[low:high] {
			if t.Role != gradient.Statistic {
				p = from[i] - p
			}
			into[i] = n * p
		}
	})
}

// forEachTrainableTensor calls f for each tensor that is not frozen. [low,
// high) is the tensor's range in the parameter vector, and at is the tensor's
// offset in the gradient vector, which omits frozen tensors.
func (r *Replica) forEachTrainableTensor(f func(t gradient.Tensor, low, high, at int)) {
	low, at := 0, 0
	for _, t := range r.state.Layout {
		if !t.Frozen {
			f(t, low, low+t.Len(), at)
			at += t.Len()
		}
		low += t.Len()
	}
}
