package crossval

import (
	"context"
	"errors"

	"convoy/digest"
	"convoy/internal/cluster/compute"
	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
	"convoy/optim"
)

// This file trains the model of a fold in the calling goroutine, with the arithmetic of a job but without a cluster.

// InitialState returns state 0 of a recipe. weights is the blob that it starts from, or nil.
func InitialState(net *nn.Net, r job.Recipe, weights *core.Blob) (*optim.State, error) {
	if weights == nil {
		return models.Initial(r)
	}
	s := models.ZerosOf(net, r)
	state.MarkWeightsAbsent(s.Params)
	if err := state.LoadWarmStartState(r, weights, s); err != nil {
		return nil, err
	}
	return s, models.Complete(r, s.Params)
}

// train computes all training steps of a job. It calls stepped, unless that is nil, with the share that is done.
func train(ctx context.Context, c *compute.Computer, k *state.TrainState, stepped func(share float64)) error {
	var grad []float32
	root, steps := tree.Node{High: k.Job().Recipe.MicroBatches}, k.Job().StepSequence.Len()
	for t := 0; t < steps && ctx.Err() == nil; t++ {
		g := &state.Gradient{}
		if length := k.GradientLen(t); length == 0 {
			g.LedgerRow = k.NewLedgerRow(nil, digest.Sums{})
		} else {
			grad = floats.Grown(grad, length)
			c.Schedule(t, []tree.Node{root})
			row, finite := k.AverageGradient(grad, nil, c.ComputeBlock(k.State(), t, root, grad, nil))
			if !finite && ctx.Err() == nil {
				return ErrDiverged
			}
			g.LedgerRow, g.Data = row, grad
		}
		k.Apply(g)
		k.DropLedgerRowsBefore(k.Step())
		if stepped != nil {
			stepped(float64(t+1) / float64(steps))
		}
	}
	return ctx.Err()
}

// A FoldJob is the job that trains one fold. Its set is one of core.FoldSets.
type FoldJob struct {
	Recipe  job.Recipe
	Set     *core.Set
	Initial *core.Blob
}

// Jobs are the FoldModels of small jobs, which it trains in this process. Its models give no features.
type Jobs struct {
	Set   *core.Set
	Folds []FoldJob
	Pool  *kernels.Pool
	// Device and DeviceNote are the arguments of nn.Net.On.
	Device     nn.Device
	DeviceNote func(message string)
	// Progress receives the share of a fold's training that is done.
	Progress func(fold int, share float64)
}

// foldCacheBytes limits the cached outputs of the frozen layers in a fold. A sample's features need far less.
const foldCacheBytes = 256 << 20

func (j Jobs) fold(ctx context.Context, fold int) (model, error) {
	r, set := j.Folds[fold].Recipe, j.Folds[fold].Set
	net, err := models.ForRecipe(r)
	if err != nil {
		return nil, err
	}
	net = net.On(j.Device, j.DeviceNote)
	initial, err := InitialState(net, r, j.Folds[fold].Initial)
	if err != nil {
		return nil, err
	}
	trainState := state.NewTrainStateWithoutLedger(state.NewJob("", r), initial)
	c, err := compute.New(ctx, trainState.Job(), net, set, nil, j.Pool)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	c.SetCancelChannel(ctx.Done())
	c.UseFeatureCache(compute.NewFeatureCache(foldCacheBytes), foldCacheBytes)
	if err := errors.Join(train(ctx, c, trainState, func(share float64) { j.Progress(fold, share) }), set.Err()); err != nil {
		return nil, err
	}
	trained, err := j.predictor(r, set.Manifest, net.NewInference(trainState.State().Model(), r.Views(trainState.Step())), net.Classes())
	return trained.rescaled(r.OutputScales(set.Manifest.Scales), j.Set.Manifest.Scales), err
}

// predictor returns the model of a network that was trained by a recipe, on the set with the manifest m.
func (j Jobs) predictor(r job.Recipe, m core.Manifest, trained *nn.Inference, outputs int) (model, error) {
	in, err := models.InputOf(r)
	if err != nil {
		return nil, err
	}
	inputs, err := core.NewPreparation(m, in, job.Augment{}, r.Seed)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, examples []int, see func(int, []float32, []float32)) error {
		run := trained.NewRun(j.Pool)
		image, label, logits := make([]float32, inputs.Len()), make([]int32, 1), make([]float32, outputs)
		for k := 0; k < len(examples) && ctx.Err() == nil; k++ {
			inputs.Evaluate(j.Set.Train, examples[k:k+1], image, label)
			run.Scores(image, logits)
			see(k, logits, nil)
		}
		return errors.Join(ctx.Err(), j.Set.Err())
	}, nil
}
