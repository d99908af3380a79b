// Package toyjob is a training job for tests of the protocol. Its network is a few
// dozen parameters and plain Go, so that a step takes microseconds. As with a real
// network, the result is a pure function of state, step and micro-batches, and float32
// rounds: another order of additions gives another digest.
package toyjob

import (
	"math"
	"strings"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
	"convoy/internal/target"
	"convoy/job"
	"convoy/optim"
)

const (
	// ID is the job's name.
	ID = "job-1"
	// Floats is the number of parameters of the network.
	Floats = 40
	// Wide is a model with one more layer, whose gradient travels as its factors.
	Wide = "wide toy"
	// Deep is a model for stages whose backbone is large, and must stay frozen.
	Deep = "deep toy"
)

// backbone is the number of parameters that the first of Stages freezes.
const backbone = 28

// Stages suit a recipe of at least four epochs whose model is not Wide.
var Stages = []job.Stage{{Epochs: 3.5, Freeze: []string{gradient.Backbone}}, {LRFactor: 0.5}}

func layout(r job.Recipe) []gradient.Tensor {
	tensors := []gradient.Tensor{{Name: "0.weight", Dims: []int{Floats}}}
	if len(r.Stages) > 0 {
		tensors = []gradient.Tensor{{Name: "0.weight", Dims: []int{1, backbone}}, {Name: "1.weight", Dims: []int{1, Floats - backbone}}}
	}
	if r.Model == Deep {
		tensors[0].Dims[0] = 100
	}
	if r.Model == Wide {
		tensors = append(tensors,
			gradient.Tensor{Name: "1.weight", Dims: []int{256, 256}, Role: gradient.Weight, Factors: true},
			gradient.Tensor{Name: "1.bias", Dims: []int{256}, Role: gradient.Bias})
	}
	return tensors
}

// Initial is state 0.
func Initial(j *state.Job) *optim.State {
	tensors, n := layout(j.Recipe), 0
	for _, t := range tensors {
		n += t.Len()
	}
	params := make([]float32, n)
	for i := range params {
		params[i] = float32(i%Floats) / Floats
	}
	return optim.StateFor(j.Recipe, tensors, params)
}

// factors returns the row that the example at a position adds to the gradient of the
// layer of Wide.
func factors(t, position int, params []float32) []float32 {
	row := make([]float32, 2*256)
	for i := range row {
		row[i] = float32(params[(position*131+i*127)%len(params)]*0.01) + 1/float32(1+i%256+7*position+3*t)
	}
	return row
}

// TestLoss is the mean loss in the evaluation of an epoch, from 0. It falls and rises.
func TestLoss(epoch int) float64 { return [...]float64{9, 7, 8, 6.5, 6.5, 8, 5, 6}[epoch%8] }

// Partial returns what a worker computes for the micro-batches of n at step t: the sum
// of their gradients, nil for an evaluation, and their figures.
func Partial(j *state.Job, t int, n tree.Node, params []float32) (data []float32, sums digest.Sums) {
	sums.Examples = state.ExampleCount(j.StepSequence, t, n.Low, n.High)
	for m := n.Low; m < n.High; m++ {
		examples := state.ExampleCount(j.StepSequence, t, m, m+1)
		sums.Loss += float64(examples*(t+m)) / 8
		sums.Correct += examples / 2
		sums.Top5 += examples/2 + m%2*(examples-examples/2)
	}
	if step := j.StepSequence.At(t); step.Final { // it would be the best evaluation, if it counted
		sums.Loss = float64(sums.Examples)
		return nil, sums
	} else if step.Evaluation {
		sums.Loss = float64(sums.Examples) * TestLoss(step.Epoch)
		return nil, sums
	}
	data = make([]float32, Floats)
	scratch := make([][]float32, 10)
	for i := range scratch {
		scratch[i] = make([]float32, Floats)
	}
	leaf := func(m int, dst []float32) bool {
		examples := state.ExampleCount(j.StepSequence, t, m, m+1)
		for i, x := range params[:Floats] {
			dst[i] = float32(examples) * (float32(x*0.3) + 1/float32(1+i+7*m+3*t))
			if i%8 == 7 { // the gradient of a unit that is off: −0 + 0 would change its sign
				dst[i] = float32(math.Copysign(0, -1))
			}
		}
		return examples > 0
	}
	if j.Recipe.BFloat16() {
		roundedSum(j.Recipe.Unit(), n, data, scratch, leaf)
	} else {
		tree.Sum(n, data, scratch, leaf)
	}
	if len(j.Recipe.StageAt(t).Freeze) > 0 {
		return data[backbone:], sums
	}
	if j.Recipe.Model != Wide {
		return data, sums
	}
	first, _ := j.StepSequence.Positions(t, n.Low)
	for e := range sums.Examples {
		data = append(data, factors(t, first+e, params)...)
	}
	if j.Recipe.BFloat16() {
		floats.RoundBF16(data[Floats:])
	}
	return data, sums
}

// Answers returns the answers for the examples of n in the evaluation at step t. With several labels
// all examples have class 0, whose best threshold is another one in each epoch.
func Answers(j *state.Job, t int, n tree.Node, params []float32) []float32 {
	form := j.Recipe.Data.Answers()
	first, _ := j.StepSequence.Positions(t, n.Low)
	answers := make([]float32, form.Row()*state.ExampleCount(j.StepSequence, t, n.Low, n.High))
	for i := range len(answers) / form.Row() {
		position := first + i
		classes := []int32{int32(position % 2)}
		if j.Recipe.Data.Several() {
			classes = []int32{0, 1}[:1+position%2]
		}
		target.Decoder{Kind: j.Recipe.Data.Kind()}.Put(answers[i*form.Row():], target.Value{Classes: classes}, []float32{params[position] - float32((position+t)%3), -1 / float32(1+position)})
	}
	return answers
}

// SeveralLabels makes a recipe one whose examples have several labels.
func SeveralLabels(r *job.Recipe) { r.Data.Target, r.Loss = job.TargetSeveral, job.LossBinary }

// LocalSteps makes a recipe one with rounds of that many steps. Its model must not be Wide.
func LocalSteps(r *job.Recipe, steps int) {
	r.LocalSteps, r.Outer = steps, job.Outer{LR: job.Given(0.1), Momentum: job.Given(0.5)}
}

// roundedSum is tree.Sum, with each sum of a unit or more rounded for the wire.
func roundedSum(unit int, n tree.Node, dst []float32, scratch [][]float32, leaf func(int, []float32) bool) bool {
	if n.High-n.Low == unit {
		there := tree.Sum(n, dst, scratch, leaf)
		floats.RoundBF16(dst)
		return there
	}
	left, right := n.Children()
	if !roundedSum(unit, left, dst, scratch[1:], leaf) {
		return roundedSum(unit, right, dst, scratch[1:], leaf)
	}
	if roundedSum(unit, right, scratch[0], scratch[1:], leaf) {
		tree.Add(dst, scratch[0])
		floats.RoundBF16(dst)
	}
	return true
}

// Recipe is a job of four epochs: 37 training examples and 5 for tests.
func Recipe(microBatches int) job.Recipe {
	f := job.Default()
	f.Model, f.Epochs, f.Batch, f.MicroBatches = "toy", 4, 10, microBatches
	f.Optimizer = job.Optimizer{LR: 0.1, Momentum: 0.9, WeightDecay: 0.01, ClipNorm: 0.5}
	f.Schedule.Type, f.Schedule.WarmupSteps = job.ScheduleCosine, 3
	return f.Recipe(job.Data{
		Name: "toy", Manifest: strings.Repeat("ab", 32), Train: 37, Test: 5,
		Classes: 2, Channels: 1, Height: 1, Width: 1,
	})
}
