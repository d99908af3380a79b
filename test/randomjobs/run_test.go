//go:build long

package randomjobs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"

	"convoy/checkpoint"
	"convoy/digest"
	"convoy/internal/cluster/compute"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
	"convoy/weights"
)

var (
	errNotFinite = errors.New("the loss or the gradient is not finite")
	errDiverged  = fmt.Errorf("an earlier step had an exploding gradient, and %w", errNotFinite)
)

// exploding is the size of a gradient after whose update SGD may overflow, however right the layers are.
const exploding = 1e12

// run trains an accepted job to its end, as workers and replicas do, and exports the result.
func (s *sample) run(net *nn.Net, dir string) error {
	loaded, err := weights.Load(s.file, s.set, nil)
	if err != nil {
		return err
	}
	r := loaded.Recipe
	initial, err := models.Initial(r)
	if err == nil && loaded.Initial != nil {
		err = state.LoadWarmStartState(r, loaded.Initial, initial)
	}
	if err != nil {
		return err
	}
	pool := kernels.NewPool(s.threads)
	defer pool.Close()
	if !s.extreme {
		if err := compareApart(r, net, initial.Params, pool); err != nil {
			return err
		}
	}
	trainState := state.NewTrainState(state.NewJob("", r), initial, 0, digest.Sum{})
	trainState.UseThreads(pool)
	if err := s.train(trainState, net, pool); err != nil {
		return err
	}
	path := filepath.Join(dir, "model.safetensors")
	meta := checkpoint.Meta{Recipe: r, Step: trainState.Step(), Chain: trainState.ChainHash(), Digest: trainState.State().Digest()}
	if _, err := checkpoint.Write(path, trainState.State(), meta); err != nil {
		return err
	}
	for _, format := range []string{weights.ONNX, weights.Safetensors} {
		file, _, err := weights.Export(path, format, &s.set.Manifest)
		if err != nil || len(file) < 4*net.NumParams() {
			return fmt.Errorf("%d bytes of %s for %d parameters: %v", len(file), format, net.NumParams(), err)
		}
	}
	return nil
}

// train computes each step twice, and compares the bits: whole on one thread, and in halves on
// the pool's threads.
func (s *sample) train(trainState *state.TrainState, net *nn.Net, pool *kernels.Pool) error {
	j := trainState.Job()
	alone, err := compute.New(context.Background(), j, net, s.set, nil, kernels.NewPool(1))
	if err != nil {
		return err
	}
	defer alone.StopDataLoader()
	shared, err := compute.New(context.Background(), j, net, s.set, nil, pool)
	if err != nil {
		return err
	}
	defer shared.StopDataLoader()
	root, overflow := tree.Node{High: j.Recipe.MicroBatches}, errNotFinite
	for t := range j.StepSequence.Len() {
		halves := []tree.Node{root}
		if root.High > j.Recipe.Unit() {
			left, right := root.Children()
			halves = slices.DeleteFunc([]tree.Node{left, right}, func(n tree.Node) bool { return state.ExampleCount(j.StepSequence, t, n.Low, n.High) == 0 })
		}
		grad, sums := gradientOf(alone, trainState, root)
		other, otherSums := gradientOf(shared, trainState, halves...)
		if math.IsNaN(sums.Loss-sums.Loss) || slices.ContainsFunc(grad, func(v float32) bool { return math.IsNaN(float64(v - v)) }) {
			return fmt.Errorf("step %d: %w", t, overflow)
		}
		if slices.ContainsFunc(grad, func(v float32) bool { return max(v, -v) > exploding }) {
			overflow = errDiverged
		}
		if sums != otherSums || !bytes.Equal(floats.Bytes(grad), floats.Bytes(other)) {
			return fmt.Errorf("step %d: the whole gives %+v, the halves %+v, and gradients %g apart", t, sums, otherSums, distance(grad, other))
		}
		row := trainState.NewLedgerRow(nil, sums)
		if len(grad) > 0 {
			row, _ = trainState.AverageGradient(grad, nil, sums) // it is finite
		}
		trainState.Apply(&state.Gradient{LedgerRow: row, Data: grad})
	}
	return nil
}

// gradientOf computes one or two nodes of the training state's step, and adds them. Like a worker, it
// takes each part of a gradient as soon as that is final.
func gradientOf(c *compute.Computer, trainState *state.TrainState, nodes ...tree.Node) (total []float32, sums digest.Sums) {
	t, form := trainState.Step(), trainState.GradientLayout()
	c.Schedule(t, nodes)
	for _, n := range nodes {
		grad := slices.Repeat([]float32{float32(math.NaN())}, c.GradientLen(t, n))
		sent, end := make([]float32, len(grad)), len(grad)
		send := func(from int) {
			from = min(from, end)
			copy(sent[from:end], grad[from:])
			end = from
		}
		s := c.ComputeBlock(trainState.State(), t, n, grad, send)
		send(0)
		sums = digest.Sums{Loss: sums.Loss + s.Loss, Correct: sums.Correct + s.Correct, Top5: sums.Top5 + s.Top5, Examples: sums.Examples + s.Examples}
		if len(total) == 0 {
			total = sent
			continue
		}
		tree.Add(total[:form.Sums], sent[:form.Sums])
		if total = append(total, form.Rows(sent)...); trainState.Job().Recipe.BFloat16() {
			form.RoundBF16(total, 0)
		}
	}
	return total, sums
}
