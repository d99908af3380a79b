package compute

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"testing"

	"convoy/digest"
	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/internal/numeric/tree"
	"convoy/internal/test/golden"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
)

// goldenRounds is what test/bench/torch/golden_rounds.py writes. Its examples are in the epoch's order.
type goldenRounds struct {
	Pixels  [][]byte
	Labels  []int
	Initial map[string][]float32
	Cases   []struct {
		Optimizer string
		Rounds    []struct {
			Loss  float32
			State map[string][]float32
		}
	}
	positions []int // by index
}

func (g *goldenRounds) Len() int { return len(g.Labels) }

func (g *goldenRounds) Example(i int, pixels []byte) int {
	copy(pixels, g.Pixels[g.positions[i]])
	return g.Labels[g.positions[i]]
}

// roundsOf returns the network and a Computer for a job file's lines.
func roundsOf(t *testing.T, lines string, train core.Split) (*nn.Net, *Computer) {
	f, err := job.Parse([]byte("data: {dir: set}\ninput: {normalize: unit}\nepochs: 1\nshare_last: false\n"+lines), "job.yaml")
	if err != nil {
		t.Fatal(err)
	}
	r := f.Recipe(job.Data{Train: train.Len(), Test: 1, Classes: 3, Channels: 1, Height: 4, Width: 4})
	net, err := models.ForRecipe(r)
	if err != nil {
		t.Fatal(err)
	}
	set := &core.Set{Manifest: core.Manifest{Train: train.Len(), Channels: 1, Height: 4, Width: 4}, Train: train, Test: noisy(1)}
	c, err := New(t.Context(), state.NewJob("rounds", r), net, set, nil, kernels.NewPool(1))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return net, c
}

// The second round has an outer velocity, and replicas of 10 and 11 examples.
func TestRoundsAgreeWithPyTorch(t *testing.T) {
	const lines = `model:
  layers: [{type: conv, out: 4, kernel: 3, padding: 1, bias: false}, {type: batchnorm}, {type: relu}, {type: gap}, {type: flatten}, {type: linear, out: 3}]
batch: 8
micro_batches: 2
local_steps: 3
outer: {lr: 0.8, momentum: 0.6}
schedule: cosine
optimizer: `
	var g goldenRounds
	text, err := os.ReadFile("testdata/rounds.json")
	if err == nil {
		err = json.Unmarshal(text, &g)
	}
	if err != nil || len(g.Cases) != 2 {
		t.Fatalf("%d cases: %v", len(g.Cases), err)
	}
	for _, want := range g.Cases {
		net, c := roundsOf(t, lines+want.Optimizer, &g)
		g.positions = make([]int, g.Len())
		order := c.loader.orderCache.forEpoch(0)
		for position := range g.positions {
			g.positions[order.At(position)] = position
		}
		s := models.Zeros(net, c.job.UpdateRule)
		for _, tensor := range net.Tensors() {
			copy(s.Params[tensor.Offset:], g.Initial[tensor.Name])
		}
		trainState, root := state.NewTrainState(c.job, s, 0, digest.Sum{}), tree.Node{High: 2}
		for step, round := range want.Rounds {
			change := make([]float32, c.GradientLen(step, root))
			c.Schedule(step, []tree.Node{root})
			sums := c.ComputeBlock(trainState.State(), step, root, change, nil)
			row, _ := trainState.AverageGradient(change, nil, sums)
			trainState.Apply(&state.Gradient{LedgerRow: row, Data: change})
			where := fmt.Sprintf("%s, round %d: ", want.Optimizer, step)
			golden.Near(t, where+"loss", []float32{float32(sums.Loss / float64(sums.Examples))}, []float32{round.Loss}, 1e-6)
			for _, tensor := range net.Tensors() {
				golden.Near(t, where+tensor.Name, trainState.State().Params[tensor.Offset:][:tensor.Len], round.State[tensor.Name], 1e-5)
			}
		}
	}
}

// same is examples that do not differ.
type same int

func (s same) Len() int { return int(s) }

func (same) Example(_ int, pixels []byte) int { return noisy(1).Example(1, pixels) }

// With equal examples and a rate that moves nothing, only dropout tells local steps apart.
func TestLocalStepsHaveTheirOwnRandomNumbers(t *testing.T) {
	losses := func(localSteps int) (all []float64) {
		net, c := roundsOf(t, fmt.Sprintf(`model:
  layers: [{type: flatten}, {type: dropout, rate: 0.5}, {type: linear, out: 3}]
optimizer: {lr: 1e-30}
batch: 2
micro_batches: 2
local_steps: %d`, localSteps), same(8))
		params := make([]float32, net.NumParams())
		net.Init(1, params)
		for step := range c.job.StepSequence.TrainingPerEpoch() {
			for m := range 2 {
				_, loss := inNodes(c, params, step, tree.Node{Low: m, High: m + 1}, 1)
				all = append(all, loss)
			}
		}
		return all
	}
	single, rounds := losses(1), losses(2)
	if single[0] == single[1] || rounds[0] != single[0]+single[1] { // both have positions 0 and 1 of step 0
		t.Errorf("two local steps have the loss %v, two examples of a step %v", rounds[0], single[:2])
	}
	if slices.Sort(rounds); len(slices.Compact(slices.Clone(rounds))) != 4 {
		t.Errorf("two replicas in two rounds have the losses %v", rounds)
	}
}
