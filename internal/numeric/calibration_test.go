package numeric_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/internal/numeric/measure"
)

// drawn returns examples whose labels follow the probabilities at a temperature.
func drawn(n int, t measure.Temperature, multiLabel bool) (examples []measure.CalibrationExample) {
	r := rand.New(rand.NewPCG(1, 2))
	for range n {
		e := measure.CalibrationExample{Scores: make([]float32, 5)}
		for i := range e.Scores {
			e.Scores[i] = float32(r.IntN(801)-400) / 128 * float32(t)
			if multiLabel && r.Float64() < t.Sigmoid(e.Scores[i]) {
				e.Classes = append(e.Classes, int32(i))
			}
		}
		for class, left := 0, r.Float64(); !multiLabel && e.Classes == nil; class++ {
			if left -= t.Softmax(e.Scores)[class]; left <= 0 {
				e.Classes = []int32{int32(class)}
			}
		}
		examples = append(examples, e)
	}
	return examples
}

// The bits are pinned, because they are in a model's file.
func TestFitFindsTheTemperature(t *testing.T) {
	for _, c := range []struct {
		truth, bits measure.Temperature
		multiLabel  bool
	}{{0.5, 0.5148673, false}, {3, 3.089204, false}, {2, 1.9611225, true}} {
		got := measure.FitTemperature(drawn(4000, c.truth, c.multiLabel), c.multiLabel)
		if got != c.bits || math.Abs(float64(got/c.truth)-1) > 0.05 {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestFitWithoutMistakes(t *testing.T) {
	for _, margin := range []float32{0.5, 40} {
		e := measure.CalibrationExample{Scores: []float32{margin, -margin}, Classes: []int32{0}}
		if p := measure.FitTemperature(slices.Repeat([]measure.CalibrationExample{e}, 98), false).Softmax(e.Scores)[0]; math.Abs(p-0.99) > 1e-4 {
			t.Errorf("margin %v: the probability is %v, want 99 in 100", margin, p)
		}
		if p := measure.FitTemperature(slices.Repeat([]measure.CalibrationExample{e}, 98), true).Sigmoid(margin); math.Abs(p-0.995) > 1e-4 {
			t.Errorf("margin %v: the label's probability is %v, want 199 in 200", margin, p)
		}
	}
}

func TestFitOfUselessScores(t *testing.T) {
	for _, c := range []struct {
		scores []float32
		want   measure.Temperature
	}{{[]float32{0, 1}, measure.MaxTemperature}, {[]float32{1e-3, 0}, measure.MinTemperature}, {[]float32{2, 2}, 1}, {[]float32{3}, 1}} {
		if got := measure.FitTemperature(slices.Repeat([]measure.CalibrationExample{{Scores: c.scores, Classes: []int32{0}}}, 50), false); got != c.want {
			t.Errorf("scores %v: %v, want %v", c.scores, got, c.want)
		}
	}
}

func TestCalibrationReliability(t *testing.T) {
	var r measure.Reliability
	r.Add(1, true)
	r.Add(0.9, false) // this bin is too confident by 0.9
	r.Add(0.55, true) // and this one too modest by 0.45
	r.Add(math.NaN(), false)
	if want := (0.9 + 0.45) / 4; math.Abs(r.ECE()-want) > 1e-12 {
		t.Errorf("ECE %v, want %v", r.ECE(), want)
	}
	if want := [...]measure.AnswerCount{{Answers: 3, Right: 2}, {Answers: 2, Right: 1}, {Answers: 2, Right: 1}, {Answers: 1, Right: 1}, {Answers: 1, Right: 1}}; r.Above != want {
		t.Errorf("%v, want %v", r.Above, want)
	}
}
