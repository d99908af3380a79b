package numeric_test

import (
	"encoding/json"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"convoy/internal/numeric/measure"
	"convoy/internal/target"
)

const (
	bitsInFloat   = 24 // of a whole number that a float32 holds exactly
	leastToChoose = 5  // examples that a class needs for a threshold of its own
)

// answersOf returns the answers of examples with these classes and scores.
func answersOf(f measure.Form, classes [][]int32, scores [][]float32) []float32 {
	answers := slices.Repeat([]float32{7}, len(classes)*f.Row())
	for i := range classes {
		target.Decoder{Kind: target.OfForm(f)}.Put(answers[i*f.Row():], target.Value{Classes: classes[i]}, scores[i])
	}
	return answers
}

// test/bench/torch/golden_labels.py has written the cases. It finds thresholds by trying all.
func TestMetricsAreScikitLearns(t *testing.T) {
	var cases []struct {
		Name              string
		Several, Choosing bool
		Classes           [][]int32
		Scores            [][]float32
		Thresholds        []float32
		Precisions        []float64
		Values            map[string]float64
	}
	text, err := os.ReadFile("testdata/metrics.json")
	if err == nil {
		err = json.Unmarshal(text, &cases)
	}
	if err != nil || len(cases) == 0 {
		t.Fatal(len(cases), err)
	}
	for _, c := range cases {
		kind := map[bool]target.Kind{true: target.Several}[c.Several]
		f := kind.Form(len(c.Scores[0]))
		answers := answersOf(f, c.Classes, c.Scores)
		r := f.Of(answers, nil)
		if c.Choosing {
			r = f.Maximising(answers)
		}
		if !f.Valid(answers) || !slices.Equal(r.Thresholds, c.Thresholds) || len(r.Values()) != len(c.Values) {
			t.Errorf("%s: %v at the thresholds %v, want %v", c.Name, r.Values(), r.Thresholds, c.Thresholds)
		}
		if again := f.Of(answers, r.Thresholds); !slices.Equal(again.ByClass, r.ByClass) {
			t.Errorf("%s: the same thresholds give %v, want %v", c.Name, again.ByClass, r.ByClass)
		}
		for _, v := range r.Values() {
			if !(math.Abs(v.Value-c.Values[v.Name]) < 1e-14) || !kind.Measures(v.Name) {
				t.Errorf("%s: %s is %v, want %v", c.Name, v.Name, v.Value, c.Values[v.Name])
			}
		}
		for class, want := range c.Precisions {
			if got := r.ByClass[class].AveragePrecision; !(math.Abs(got-want) < 1e-14) {
				t.Errorf("%s: class %d has the average precision %v, want %v", c.Name, class, got, want)
			}
		}
	}
}

// No float lies between neighbouring scores, and their mean may round to either.
func TestThresholdSeparatesNeighbouringScores(t *testing.T) {
	f := measure.Form{Classes: 1, Layout: measure.Scores}
	for _, low := range []float32{1, math.Nextafter32(1, 2), 0, -math.SmallestNonzeroFloat32} {
		classes := slices.Repeat([][]int32{{0}, {}}, leastToChoose)
		scores := slices.Repeat([][]float32{{math.Nextafter32(low, 2)}, {low}}, leastToChoose)
		if r := f.Maximising(answersOf(f, classes, scores)); r.ByClass[0].F1() != 1 {
			t.Errorf("above %v: %+v", low, r)
		}
	}
}

func TestCommonestAndUnpredicted(t *testing.T) {
	r := measure.Form{Classes: 5}.Of([]float32{0, 1, 1, 1, 1, 3, 2, 1, 2, 1}, nil)
	if r.Commonest() != 1 || !slices.Equal(r.Unpredicted(), []int{0, 2}) {
		t.Errorf("the commonest class is %d, and %v are never predicted", r.Commonest(), r.Unpredicted())
	}
}

func TestAnswersThatPutCannotWrite(t *testing.T) {
	nan, inf := float32(math.NaN()), float32(math.Inf(1))
	for f, all := range map[measure.Form][][]float32{
		{Classes: 2}:                         {{0}, {0, 2}, {-1, 0}, {0.5, 0}, {0, nan}, {0, 1, inf, 0}},
		{Classes: 2, Layout: measure.Scores}: {{0, 0}, {nan, 0, 1}, {0, -inf, 1}, {0, 0, -1}, {0, 0, 0.5}, {0, 0, 1 << bitsInFloat}},
	} {
		for _, answers := range all {
			if f.Valid(answers) {
				t.Errorf("%v are valid for %+v", answers, f)
			}
		}
	}
}

// The scores are calibrated logits plus a bias, as class weights or a short training give them one.
func TestThresholdsLeaveOneHalfOnlyOnEvidence(t *testing.T) {
	random, f := rand.New(rand.NewPCG(1, 2)), target.Several.Form(1)
	for _, c := range []struct {
		examples    int
		bias        float64
		least, most int
	}{{16, 0, 0, 5}, {160, 0, 0, 10}, {160, -4, 95, 100}, {160, 5, 90, 100}} {
		moved, answers := 0, make([]float32, 2*c.examples)
		for range 100 {
			for row := range slices.Chunk(answers, 2) {
				has := random.IntN(2)
				score := 2.5*(random.NormFloat64()+2.5*(float64(has)-0.5)) + c.bias
				measure.PutScores(row, make([]int32, has), []float32{float32(score)})
			}
			if f.Choosing(answers).Thresholds[0] != 0 {
				moved++
			}
		}
		if moved < c.least || moved > c.most {
			t.Errorf("%+v: %d of 100 thresholds have moved", c, moved)
		}
	}
}
