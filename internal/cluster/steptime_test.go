package cluster

import (
	"slices"
	"testing"

	"convoy/internal/cluster/steptime"
	"convoy/job"
)

// An epoch of the recipe has ten batches and one evaluation.
var recipe = job.Recipe{Data: job.Data{Train: 640, Test: 64}, Epochs: 4, Batch: 64, MicroBatches: 16}

func TestLargestShare(t *testing.T) {
	rounded := recipe
	rounded.Wire, rounded.WireUnit = job.WireBFloat16, 4
	for _, c := range []struct {
		recipe        job.Recipe
		workers, want int
	}{{recipe, 1, 16}, {recipe, 4, 4}, {recipe, 5, 4}, {recipe, 40, 1}, {rounded, 1, 4}, {rounded, 3, 2}} {
		if got := steptime.MaxUnitsPerWorker(steptime.WorkUnitsPerStep(c.recipe), c.workers); got != c.want {
			t.Errorf("wire %q, %d workers: %d units, want %d", c.recipe.Wire, c.workers, got, c.want)
		}
	}
}

func TestTheLastRoundOfAnEpochIsShorter(t *testing.T) {
	rounds := recipe
	rounds.LocalSteps = 3
	if one, mean := steptime.MeanBatchesPerStep(recipe), steptime.MeanBatchesPerStep(rounds); one != 1 || mean != 2.5 {
		t.Errorf("%v batches in a step and %v in a round, want 1 and 2.5", one, mean)
	}
}

func TestStepTimeOfLink(t *testing.T) {
	const floats, gigabit = 125e6, 1e9
	for rounded, want := range map[bool]float64{false: 4, true: 2} {
		bytes := floats * float64(steptime.WireBytesPerFloat(rounded))
		if got := steptime.TransferSeconds(bytes, gigabit); got != want || steptime.BitsPerSecond(bytes, got) != gigabit {
			t.Errorf("rounded %v: %v s at %v bit/s, want %v s", rounded, got, steptime.BitsPerSecond(bytes, got), want)
		}
	}
}

func TestStepTimeOfStages(t *testing.T) {
	staged := recipe
	staged.Stages = []job.Stage{{Epochs: 0.5}, {Epochs: 2}, {}}
	var first []int
	for _, s := range steptime.TrainingStages(staged) {
		first = append(first, steptime.TrainingStepToJobStep(staged.Sequence(), s.First))
	}
	if want := []int{0, 5, 27}; !slices.Equal(first, want) {
		t.Errorf("stages begin at the steps %v, want %v", first, want)
	}
	if n := len(steptime.TrainingStages(recipe)); n != 1 {
		t.Errorf("a job without stages has %d, want 1", n)
	}
}
