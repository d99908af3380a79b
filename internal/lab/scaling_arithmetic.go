package lab

import (
	"cmp"
	"context"
	"math"
	"time"

	"convoy/gradient"
	"convoy/internal/cluster/compute"
	"convoy/internal/cluster/state"
	"convoy/internal/cluster/steptime"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/host"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
	"convoy/optim"
)

// A workload is a recipe whose steps are timed, with its network.
type workload struct {
	recipe job.Recipe
	net    *nn.Net
}

// workloadOf returns a recipe's workload. If model is not empty, that network takes the place of
// the recipe's, with images of its usual size.
func workloadOf(r job.Recipe, model string) (workload, error) {
	if err := CheckRecipe(r); err != nil {
		return workload{}, err
	}
	r.Weights = job.Weights{} // their values do not change the times
	if model != "" {
		m, err := models.Lookup(model)
		if err != nil {
			return workload{}, err
		}
		r.Model, r.Layers, r.Auxiliary, r.Init, r.Loss = model, nil, false, "", job.LossAuto
		r.Input.Height, r.Input.Width, r.Input.Pad = m.Input.H, m.Input.W, 0
	}
	net, err := models.ForRecipe(r)
	if err != nil {
		return workload{}, err
	}
	return workload{r.WithFactors(net.Layout()), net}, nil
}

// busy returns how many of some workers can share a step.
func (w workload) busy(workers int) int { return min(workers, steptime.WorkUnitsPerStep(w.recipe)) }

// share returns the most micro-batches that one of some equal workers computes.
func (w workload) share(workers int) int {
	return steptime.MaxUnitsPerWorker(steptime.WorkUnitsPerStep(w.recipe), workers) * w.recipe.Unit()
}

// evaluated is the number of examples in a micro-batch of the evaluation that is timed.
const evaluated = 32

// measureArithmetic returns what the busiest worker computes, for each number of workers. That includes
// the update, which each of them repeats. It times real steps
// on the run's data, each kind for about length.
func (w workload) measureArithmetic(ctx context.Context, c LearningCurve, workers []int, threads int, length time.Duration) (map[int]cost, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	r := w.recipe // shortened: the time for an example stays
	r.LocalSteps = min(r.LocalSteps, 2)
	r.Data.Val, r.Data.Test = min(r.Data.Val, evaluated*r.MicroBatches), min(r.Data.Test, evaluated*r.MicroBatches)
	if err := w.afford(r.Unit()); err != nil {
		return nil, err
	}
	set, lazy, err := c.Data(ctx, fail)
	if err != nil {
		return nil, err
	}
	defer func() { _ = set.Close() }() // it was only read
	pool := kernels.NewPool(threads)
	defer pool.Close()
	s := workload{r, w.net}.newStopwatch(ctx, threads, length)
	if s.computer, err = compute.New(ctx, state.NewJob("bench", r), w.net, set, lazy, pool); err != nil {
		return nil, err
	}
	defer s.computer.StopDataLoader()
	s.computer.LimitEvaluationBatchSize(evaluated)

	whole, costs := w.recipe.Sequence(), map[int]cost{}
	least := s.narrowest(0, r.Unit())
	training := map[int]float64{least: s.time(least, false)} // by the width of a node
	evaluation := s.time(s.narrowest(s.steps.TrainingPerEpoch(), 1), true)
	update := s.timeUpdate(w, pool)
	for _, n := range workers {
		// Wider nodes are more efficient, so the widest is timed that fits into length.
		width, share := least, w.share(n)
		for 2*width <= share && seconds(training[least]*float64(state.ExampleCount(s.steps, 0, 0, 2*width))) <= length && w.afford(2*width) == nil {
			width *= 2
		}
		if _, known := training[width]; !known {
			training[width] = s.time(width, false)
		}
		part := float64(share) / float64(r.MicroBatches)
		costs[n] = cost{
			update:     update,
			step:       update + part*training[width]*float64(whole.Trained())/float64(whole.TrainingPerEpoch()),
			evaluation: part * evaluation * float64(cmp.Or(whole.Val, whole.Test)),
		}
	}
	return costs, context.Cause(ctx)
}

// afford returns an error if a node of that many micro-batches does not fit into memory.
func (w workload) afford(width int) error {
	m := w.net.Memory(max(evaluated, width*w.recipe.Batch/w.recipe.MicroBatches), width)
	return host.Afford("computing a worker's share", int64(m.Total()+3*m.Parameters)/5*6, "take a smaller batch or model")
}

// A stopwatch times the nodes of a job.
type stopwatch struct {
	ctx      context.Context
	clock    func(do func()) time.Duration
	length   time.Duration
	steps    job.Sequence
	computer *compute.Computer
	state    *optim.State
}

// newStopwatch returns a stopwatch with the network's initial parameters, and without a computer.
func (w workload) newStopwatch(ctx context.Context, threads int, length time.Duration) stopwatch {
	s := stopwatch{ctx: ctx, clock: wallTime, length: length, steps: w.recipe.Sequence(), state: models.ZerosOf(w.net, w.recipe)}
	if threads == 1 {
		s.clock = host.OwnTime
	}
	w.net.Init(seed, s.state.Params)
	return s
}

// narrowest doubles the width of step t's first node until it has examples.
func (s stopwatch) narrowest(t, width int) int {
	for state.ExampleCount(s.steps, t, 0, width) == 0 {
		width *= 2
	}
	return width
}

// time returns the seconds for an example in a node of some width. It takes the fastest of at least
// two repetitions, because the first one allocates and other programs may disturb any.
func (s stopwatch) time(width int, evaluation bool) float64 {
	node, fastest := tree.Node{High: width}, math.Inf(1)
	var grad []float32
	for i := range repetitions(s.ctx, 2, s.length) {
		t := s.steps.TrainingPerEpoch()
		if !evaluation {
			t = i % max(1, t-1) // the last step may be short
		}
		if n := s.computer.GradientLen(t, node); n != len(grad) {
			grad = make([]float32, n)
		}
		took := s.clock(func() {
			s.computer.Schedule(t, []tree.Node{node})
			s.computer.ComputeBlock(s.state, t, node, grad, nil)
		})
		if took > 0 { // a clock may be too coarse
			fastest = min(fastest, took.Seconds()/float64(state.ExampleCount(s.steps, t, 0, width)))
		}
	}
	return fastest
}

// timeUpdate returns the seconds of the optimizer's step, likewise. The initial parameters stand for a gradient.
func (s stopwatch) timeUpdate(w workload, pool *kernels.Pool) float64 {
	r, fastest := w.recipe, math.Inf(1)
	rule := optim.RuleFor(r)
	optimizer, changed := optim.New(rule, pool), models.Zeros(w.net, rule)
	g := gradient.Vector{Form: r.Form(w.net.Layout()), Cuts: []int{0, r.Batch}}
	g.Data = make([]float32, g.Len(r.Batch))
	copy(g.Data, s.state.Params)
	for i := range repetitions(s.ctx, 2, s.length/4) {
		took := s.clock(func() { optimizer.Apply(changed, g, optim.Step{Before: i, LR: r.Optimizer.LR, Clip: 1}, false) })
		fastest = min(fastest, took.Seconds())
	}
	return fastest
}
