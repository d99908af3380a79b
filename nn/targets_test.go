package nn

import (
	"encoding/json"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"convoy/internal/test/testenv"
)

// test/bench/torch/golden_labels.py has written the cases.
func TestLossesWithTargetsArePyTorchs(t *testing.T) {
	var cases []struct {
		Name string
		Targets
		Smoothing        float32
		Logits           []float32
		Labels           []int32
		Second           []SecondLabel
		Losses, Gradient []float64
	}
	text, err := os.ReadFile("testdata/losses.json")
	if err == nil {
		err = json.Unmarshal(text, &cases)
	}
	if err != nil || len(cases) == 0 {
		t.Fatal(len(cases), err)
	}
	for _, c := range cases {
		loss := Loss(CrossEntropy{c.Smoothing})
		if c.Sets != nil {
			loss = BinaryCrossEntropy{c.Smoothing}
		}
		for _, l := range []Regression{SquaredError, AbsoluteError, Huber} {
			if c.Name == l.String() {
				loss = l
			}
		}
		p, params := passingOn(t, loss, 4)
		p.SetTargets(c.Targets)
		grad := make([]float32, len(params))
		for i, want := range c.Losses {
			b := Batch{Images: c.Logits, Labels: c.Labels, Second: c.Second, Cuts: []int{0, 1}}.Slice(i, i+1)
			if got := p.Gradient(params, b, grad).Loss; !(math.Abs(got-want) <= 1e-12*max(1, want)) {
				t.Errorf("%s: loss %d is %v, want %v", c.Name, i, got, want)
			}
			for class, got := range grad[len(grad)-4:] { // of the biases, and so of the logits
				if want := c.Gradient[4*i+class]; !(math.Abs(float64(got)-want) <= 2e-7*max(1, math.Abs(want))) {
					t.Errorf("%s: gradient %d of example %d is %v, want %v", c.Name, class, i, got, want)
				}
			}
		}
	}
}

// passingOn returns a Pass and parameters with which the logits are the inputs.
func passingOn(t *testing.T, loss Loss, classes int) (*Pass, []float32) {
	net, err := Build(Chain{Flatten{}, Linear{Out: classes}}, Shape{classes, 1, 1}, Options{Loss: loss})
	if err != nil {
		t.Fatal(err)
	}
	params := make([]float32, net.NumParams())
	for class := range classes {
		params[class*classes+class] = 1
	}
	return net.NewPass(pool(t, 1)), params
}

func TestSeveralLabelsAreCorrectWithoutAnyMistake(t *testing.T) {
	p, params := passingOn(t, BinaryCrossEntropy{}, 2)
	sets := [][]int32{{}, {0}, {0, 1}}
	b := Batch{Images: []float32{-1, 0, 1, -1, 1, 1, 1, 1, 1, 0}, Labels: []int32{0, 1, 2, 1, 2}, Cuts: []int{0, 5}}
	p.SetTargets(Targets{Sets: sets})
	plain := p.Evaluate(params, b)
	if plain.Correct != 3 || plain.Top5 != 3 {
		t.Errorf("%+v, want 3 correct", plain)
	}
	if p.SetTargets(Targets{Sets: sets, Weights: []float32{3, 5}}); p.Evaluate(params, b) != plain {
		t.Error("weights change an evaluation")
	}
	grad := make([]float32, len(params))
	if n := testenv.SteadyAllocs(func() { p.Gradient(params, b, grad) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// An auxiliary classifier has the network's targets, also in the passes of other threads.
func TestTargetsReachAllClassifiersAndThreads(t *testing.T) {
	head := Chain{Flatten{}, Linear{Out: 3}}
	targets := Targets{Sets: [][]int32{{}, {0, 2}, {1}}, Weights: []float32{2, 0.5, 7}}
	gradientOf := func(model Chain, threads int) (Sums, []float32) {
		net, err := Build(model, Shape{2, 2, 2}, Options{Loss: BinaryCrossEntropy{}})
		if err != nil {
			t.Fatal(err)
		}
		one := uniform(27, 1)
		p, params := net.NewPass(pool(t, threads)), slices.Repeat(one, net.NumParams()/len(one))
		b, grad := batchOf(net, 20, 4), make([]float32, len(params))
		p.Gradient(params, b, grad) // the threads' passes exist before the targets
		p.SetTargets(targets)
		return p.Gradient(params, b, grad), grad
	}
	sums, want := gradientOf(head, 1)
	for _, threads := range []int{1, 3} {
		twice, got := gradientOf(Chain{Auxiliary{head, 1}, head}, threads)
		if twice.Loss != 2*sums.Loss || !sameBits(got, slices.Repeat(want, 2)) {
			t.Errorf("%d threads: loss %v, want twice %v, or another gradient", threads, twice.Loss, sums.Loss)
		}
	}
}

func TestScoredGetsTheScoresOfExamine(t *testing.T) {
	for _, last := range []Layer{Linear{Out: 3}, RBF{Out: 3, Codes: codes(3, 4)}} {
		net := build(t, Chain{Flatten{}, Linear{Out: 4}, last}, Shape{1, 3, 3})
		params, b := initial(net), batchOf(net, maxEvalSubBatchExamples+9, 2)
		for _, views := range []Views{{}, {Flip: true}} {
			for _, threads := range []int{1, 3} {
				v, want, got := net.NewPass(pool(t, threads)).Viewer(views), make([]float32, 3*len(b.Labels)), make([]float32, 3*len(b.Labels))
				v.Examine(params, b.Images, nil, nil, want)
				b.Scored = func(position int, scores []float32) { copy(got[3*position:], scores) }
				v.EvaluateBlocks(params, b.Cuts, slices.Values([]Batch{b.Slice(0, 2), b.Slice(2, len(b.Labels))}))
				if !sameBits(got, want) {
					t.Errorf("%v with %+v on %d threads: other scores", last, views, threads)
				}
			}
		}
	}
}

func TestSeveralLabelsRejectPenalties(t *testing.T) {
	_, err := Build(Chain{Flatten{}, RBF{Out: 3, Codes: codes(3, 4), Trainable: true}}, Shape{1, 2, 2}, Options{Loss: BinaryCrossEntropy{}})
	if err == nil || !strings.Contains(err.Error(), "ends in a linear layer") {
		t.Error(err)
	}
}
