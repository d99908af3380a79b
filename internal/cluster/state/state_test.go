package state

import (
	"errors"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"convoy/api"
	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/cluster/bus"
	"convoy/job"
	"convoy/optim"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testFloats is the length of the test's parameter vector.
const testFloats = 11

// testJob has 4 training steps and an evaluation an epoch, two epochs.
func testJob() *Job {
	return NewJob("job-1", job.Recipe{
		Model: "toy",
		Data: job.Data{
			Name: "toy", Manifest: strings.Repeat("ab", 32), Train: 37, Test: 5,
			Classes: 2, Channels: 1, Height: 1, Width: 1,
		},
		Epochs: 2, Batch: 10, MicroBatches: 4, Seed: 1, Algorithm: job.AlgorithmAuto, Loss: job.LossAuto,
		Optimizer: job.Optimizer{LR: 0.5, Momentum: 0.5, ClipNorm: 2}, Schedule: job.Schedule{Type: job.ScheduleStep, Every: 1, Gamma: 0.5}, Wire: job.WireFloat32, ArithmeticVersion: job.ArithmeticVersion,
	})
}

// trainStateAt returns a TrainState that has made the first steps itself.
func trainStateAt(t testing.TB, steps int) *TrainState {
	t.Helper()
	j := testJob()
	params := make([]float32, testFloats)
	for i := range params {
		params[i] = float32(i)
	}
	s := optim.StateOf(j.UpdateRule, []gradient.Tensor{{Name: "w", Dims: []int{testFloats}}}, params)
	ts := NewTrainState(j, s, 0, digest.Chain0(j.RecipeHash, s.Digest()))
	for range steps {
		ts.Apply(nextGradient(ts))
	}
	return ts
}

// nextGradient is the gradient of the TrainState's step, in three chunks.
func nextGradient(ts *TrainState) *Gradient {
	data := make([]float32, ts.GradientLen(ts.Step()))
	for i := range data {
		data[i] = float32(i+1) / float32(ts.Step()+1)
	}
	g := &Gradient{LedgerRow: ts.NewLedgerRow(data, digest.Sums{Loss: 1.5, Correct: 2, Top5: 3, Examples: ts.Job().StepSequence.At(ts.Step()).Examples}), Data: data}
	if len(data) > 0 {
		g.LedgerRow.Chunks = testChunks
	}
	return g
}

const testChunks = 3

// chunk is chunk i of a gradient as it comes off the stream.
func chunk(g *Gradient, i int) (*api.Gradient, []float32) {
	low, high := ChunkRange(len(g.Data), testChunks, i)
	return &api.Gradient{RecipeHash: g.LedgerRow.RecipeHash, Step: g.LedgerRow.Step, Chunk: uint32(i), Chunks: testChunks}, g.Data[low:high]
}

// feed gives a TrainState a whole gradient off the stream.
func feed(t testing.TB, ts *TrainState, g *Gradient) {
	t.Helper()
	for i := range testChunks {
		if len(g.Data) == 0 {
			break
		}
		c, data := chunk(g, i)
		if _, err := ts.AddChunk(c, data); err != nil && !errors.Is(err, bus.DuplicateOrUnneeded) {
			t.Fatal(err)
		}
	}
	if err := ts.AddLedgerRow(g.LedgerRow); err != nil {
		t.Fatal(err)
	}
}
