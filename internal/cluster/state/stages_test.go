package state

import (
	"path/filepath"
	"slices"
	"testing"

	"convoy/api"
	"convoy/checkpoint"
	"convoy/digest"
	"convoy/gradient"
	"convoy/job"
	"convoy/optim"
)

// stagedLayout has whole leaves that a stage freezes, statistics, and a layer with factors.
var stagedLayout = []gradient.Tensor{
	{Name: "conv.weight", Dims: []int{300, 120}, Role: gradient.Weight},
	{Name: "bn.bias", Dims: []int{7}, Role: gradient.Bias},
	{Name: "bn.running_mean", Dims: []int{7}, Role: gradient.Statistic, Momentum: 0.1},
	{Name: "fc.weight", Dims: []int{256, 256}, Role: gradient.Weight, Factors: true},
	{Name: "fc.bias", Dims: []int{256}, Role: gradient.Bias},
	{Name: "head.weight", Dims: []int{3, 5}, Role: gradient.Weight},
}

// stagedTrainState is at the start of a job whose stages have 2, 1, 2 and 3 training steps.
func stagedTrainState(clip float32) *TrainState {
	f := job.FileOf(testJob().Recipe)
	f.Input.Normalize = job.NormalizeAuto
	f.Optimizer = job.Optimizer{Type: job.OptimizerAdamW, LR: 0.1, WeightDecay: 0.1, ClipNorm: clip, Average: job.Average{Decay: 0.5, Ramp: 1}}
	f.Stages = []job.Stage{
		{Epochs: 0.5, Freeze: []string{gradient.Backbone}},
		{Epochs: 0.01},
		{Epochs: 0.75, Freeze: []string{"c*"}},
		{Statistics: job.StatisticsGiven, BackboneLRFactor: [2]float32{0.01, 0.1}},
	}
	j, n := NewJob("job-1", f.Recipe(testJob().Recipe.Data)), 0
	for _, t := range stagedLayout {
		n += t.Len()
	}
	params := make([]float32, n)
	for i := range params {
		params[i] = float32(i%13) - 6
	}
	s := optim.StateFor(j.Recipe, stagedLayout, params)
	return NewTrainState(j, s, 0, digest.Chain0(j.RecipeHash, s.Digest()))
}

// Each stage does what a new optimizer does to a network with those layers frozen.
func TestStagesBeginAgain(t *testing.T) {
	const want = "2ba1bd970a8193752b125ea31dfa2ad761fbc3006405db6455969b8c6e3e949f"
	ts := stagedTrainState(2)
	r, plain := ts.Job().Recipe, &optim.State{Params: slices.Clone(ts.State().Params)}
	for ts.Step() < ts.Job().StepSequence.Len() {
		step, g := ts.Step(), nextGradient(ts)
		stage := r.StageAt(step)
		n := r.Sequence().TrainingBefore(step) - stage.First
		if n == 0 {
			layout, err := stage.Layout(ts.State().Layout)
			if err != nil {
				t.Fatal(err)
			}
			plain = optim.StateOf(ts.Job().UpdateRule, layout, plain.Params)
		}
		if len(g.Data) > 0 {
			at := optim.Step{Before: n, Steps: stage.End - stage.First, LR: g.LedgerRow.LearningRate, Clip: g.LedgerRow.ClipFactor}
			optim.New(ts.Job().UpdateRule, nil).Apply(plain, ts.gradientVector(g.Data), at, false)
		}
		ts.Apply(g)
		model := plain.Model()
		if r.BetweenStages(ts.Step()) && stage.Index < 3 {
			model = plain.Params // only the last average outlasts its stage
		}
		if !slices.Equal(ts.State().Model(), model) {
			t.Fatalf("state %d has another model than a new optimizer gives", ts.Step())
		}
		if sum := ts.StateDigest(); !sum.IsZero() && sum != ts.State().Digest() {
			t.Fatalf("state %d has another digest than the training state says", ts.Step())
		}
	}
	if got := ts.StateDigest().String(); got != want {
		t.Errorf("digest %s, want %s", got, want)
	}
}

// States travel with slots for just the trained tensors, and with none between stages.
func TestStagedStatesTravel(t *testing.T) {
	ts, path := stagedTrainState(0), filepath.Join(t.TempDir(), "state")
	params := len(ts.State().Params)
	var snapshots []*optim.Snapshot
	var digests []digest.Sum
	for _, trained := range []int{0, 15, 0, 0, params - 36000, params - 36000, 0, params - 7, params - 7, 0} {
		s, step := ts.State(), ts.Step()
		if got, want := ts.StateBytes(), int64(4*(params+3*trained)); got != want {
			t.Errorf("state %d has %d bytes, want %d", step, got, want)
		}
		snapshots, digests = append(snapshots, s.Snapshot()), append(digests, s.Digest())
		fetched, err := FetchState(t.Context(), &fakeReplica{states: sent(t, ts)}, &api.FetchStateRequest{Job: "job-1"}, ts.NewEmptyState)
		if err != nil {
			t.Fatalf("state %d: %v", step, err)
		}
		if _, err := checkpoint.Write(path, fetched.State, checkpoint.Meta{Recipe: ts.Job().Recipe, Step: step, Digest: s.Digest()}); err != nil {
			t.Fatal(err)
		}
		loaded := optim.StateOf(ts.Job().UpdateRule, stagedLayout, make([]float32, params))
		if _, err := checkpoint.Load(path, loaded); err != nil {
			t.Fatal(err)
		}
		other, g := NewTrainState(ts.Job(), loaded, step, ts.ChainHash()), nextGradient(ts)
		other.Apply(g)
		if ts.Apply(g); other.State().Digest() != ts.State().Digest() {
			t.Fatalf("state %d continues differently after a transfer and a checkpoint", step)
		}
	}
	for step, c := range snapshots {
		if c.State().Digest() != digests[step] {
			t.Errorf("the snapshot of state %d has changed", step)
		}
	}
}

// An update that begins early is undone, or finished, as without stages.
func TestStagesUpdateAhead(t *testing.T) {
	ts, plain := stagedTrainState(0), stagedTrainState(0)
	for ts.Step() < ts.Job().StepSequence.Len() {
		g, chain := nextGradient(plain), ts.ChainHash()
		if len(g.Data) > 0 {
			if err := ts.AddReducedChunk(&api.Part{RecipeHash: ts.Job().RecipeHash[:], Step: uint64(ts.Step()), Chain: chain[:]}, g.Data); err != nil {
				t.Fatal(err)
			}
			if ts.RunOptimizerOnArrivedChunks(); ts.State().Digest() != plain.State().Digest() {
				t.Fatalf("the update of state %d was not undone", ts.Step())
			}
			ts.RunOptimizerOnArrivedChunks()
			parts := ts.TakeReducedGradient()
			parts.LedgerRow = g.LedgerRow
			ts.Apply(parts)
		} else {
			ts.Apply(g)
		}
		plain.Apply(g)
	}
	if ts.State().Digest() != plain.State().Digest() {
		t.Error("early updates give another state")
	}
}
