package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"convoy/digest"
	"convoy/internal/cluster/compute"
	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/internal/numeric/tree"
	"convoy/internal/prepare/resolve"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
)

// TestDefaultsLearn trains each model with its own values for a few steps, on digits of
// about the smallest size that it takes. Of 300 test examples a network that guesses
// gets 16 % right once in a thousand times.
func TestDefaultsLearn(t *testing.T) {
	skip.Under(t, skip.Race|skip.Emulation, "trains for minutes there")
	const guessing = 0.16
	cases := []training{
		{"lenet", 28, 100},
		{"lenet-relu", 28, 100},
		{"lenet5", 28, 100},
		{"lenet5-codes", 28, 100},
		{"vgg11/8", 32, 40},
		{"lenet-bn", 28, 100},
		{"resnet20", 16, 50},
	}
	large := []training{
		{"alexnet", 65, 28},
		{"alexnet-2012", 67, 50},
		{"vgg13/8", 32, 48},
		{"vgg16/8", 32, 64},
		{"vgg19/8", 32, 100},
		{"nin", 67, 60},
		{"googlenet", 32, 48},
		{"vgg11-bn/8", 32, 100},
		{"vgg13-bn/8", 32, 100},
		{"vgg16-bn/8", 32, 100},
		{"vgg19-bn/8", 32, 100},
		{"resnet32", 16, 60},
		{"resnet56", 16, 100},
		{"resnet34", 28, 60},
		{"resnet50", 28, 120},
		{"resnet18-d2l", 28, 50},
		{"densenet-d2l", 32, 50},
		{"densenet121", 32, 50},
		{"convnext-atto", 32, 30},
		{"convnext-tiny", 32, 30},
		{"dinov2-small", 28, 30},
		{"dinov2-base", 28, 30},
		{"mobilenet-v2", 32, 150},
		{"mobilenet-v3-small", 32, 150},
		{"mobilenet-v3-large", 32, 150},
		{"efficientnet-b0", 32, 150},
		{"mobilenet-v4-small", 32, 150},
		{"mobilenet-v4-medium", 32, 150},
	}
	cases = append(cases, large...)
	if n := len(cases) + 1; n != len(models.All()) { // and TestResNet18Learns
		t.Errorf("%d models are trained, there are %d", n, len(models.All()))
	}
	for _, c := range cases {
		t.Run(c.model, func(t *testing.T) {
			if slices.Contains(large, c) {
				skip.Large(t)
			} else {
				skip.Case(t, c.side == 28)
			}
			c.reaches(t, guessing)
		})
	}
}

// ResNet-18 is the default for fine-tuning, so it must do much better than guessing.
func TestResNet18Learns(t *testing.T) {
	skip.Long(t)
	training{"resnet18", 28, 100}.reaches(t, 0.8)
}

// training is one epoch of a model with its own values, on digits of one size.
type training struct {
	model       string
	side, steps int
}

// reaches wants at least an accuracy on 300 test examples.
func (c training) reaches(t *testing.T, accuracy float64) {
	t.Parallel()
	const batch, test = 16, 300
	file := fmt.Sprintf("model: %s\ndata: digits\ninput: {resize: %d}\nbatch: %d\nepochs: 1\n", c.model, c.side, batch)
	f, err := job.Parse([]byte(file), "job.yaml")
	if err != nil {
		t.Fatal(err)
	}
	f = resolve.FillDefaultsUnchecked(f, job.Data{}) // the defaults for the whole set, of which the test draws a part
	got := trained(t, f, fewDigits(c.steps*batch, test))
	t.Logf("%.1f %% of the test examples are right after %d steps", 100*got, c.steps)
	if got < accuracy {
		t.Errorf("want at least %.0f %%", 100*accuracy)
	}
}

// TestBalancedRefused: networks that it cannot begin are refused before they train.
func TestBalancedRefused(t *testing.T) {
	for _, model := range []string{
		"{name: lenet5, init: balanced}",
		"{init: balanced, layers: [{type: conv, out: 3, kernel: 28, table: XXX}, {type: flatten}, {type: linear, out: 10}]}",
	} {
		f, err := job.Parse([]byte("model: "+model+"\ndata: digits\n"), "job.yaml")
		if err != nil {
			t.Fatal(err)
		}
		_, err = models.ForRecipe(f.Recipe(core.Digits().Manifest.ForRecipe()))
		if err == nil || !strings.Contains(err.Error(), "choose auto or lecun") {
			t.Errorf("%s: %v", model, err)
		}
	}
}

// fewDigits is the beginning of the built-in set.
func fewDigits(train, test int) *core.Set {
	all := core.Digits()
	m := all.Manifest
	sums := m.PixelSums[0]
	sums.Sum, sums.Squares = sums.Sum*uint64(train)/uint64(m.Train), sums.Squares*uint64(train)/uint64(m.Train)
	m.Train, m.Test, m.PixelSums = train, test, []core.PixelSums{sums}
	return &core.Set{Manifest: m, Train: beginning{all.Train, train}, Test: beginning{all.Test, test}}
}

type beginning struct {
	core.Split
	n int
}

func (b beginning) Len() int { return b.n }

// trained trains a job's network and returns the share of the test examples that it
// gets right after the last epoch.
func trained(t *testing.T, f job.File, set *core.Set) (accuracy float64) {
	t.Helper()
	recipe := f.Recipe(set.Manifest.ForRecipe())
	net, err := models.ForRecipe(recipe)
	if err != nil {
		t.Fatal(err)
	}
	initial, err := models.Initial(recipe)
	if err != nil {
		t.Fatal(err)
	}
	pool := kernels.NewPool(1) // threads that wait for each other waste a busy core
	defer pool.Close()
	j := state.NewJob("test", recipe)
	computer, err := compute.New(t.Context(), j, net, set, nil, pool)
	if err != nil {
		t.Fatal(err)
	}
	defer computer.StopDataLoader()
	trainState := state.NewTrainState(j, initial, 0, digest.Sum{})
	trainState.UseThreads(pool)
	root := tree.Node{Low: 0, High: recipe.MicroBatches}
	gradient := make([]float32, trainState.GradientLen(0))
	for step := range j.StepSequence.Len() {
		computer.Schedule(step, []tree.Node{root})
		if j.StepSequence.At(step).Evaluation {
			sums := computer.ComputeBlock(trainState.State(), step, root, nil, nil)
			accuracy = float64(sums.Correct) / float64(sums.Examples)
			trainState.Apply(&state.Gradient{LedgerRow: trainState.NewLedgerRow(nil, sums)})
			continue
		}
		g := gradient[:trainState.GradientLen(step)]
		row, finite := trainState.AverageGradient(g, nil, computer.ComputeBlock(trainState.State(), step, root, g, nil))
		if !finite {
			t.Fatalf("step %d is not finite", step)
		}
		trainState.Apply(&state.Gradient{LedgerRow: row, Data: g})
		trainState.DropLedgerRowsBefore(trainState.Step())
	}
	return accuracy
}
