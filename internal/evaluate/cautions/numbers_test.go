package cautions

import (
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"convoy/api"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
	"convoy/job"
)

// estimated returns an evaluation with a target for each skill: the correlation of its answers with the truth.
func estimated(seed uint64, n int, skills ...float64) Evaluated {
	form, random := target.Numbers.Form(len(skills)), rand.New(rand.NewPCG(seed, 0))
	answers := make([]float32, n*form.Row())
	for row := range slices.Chunk(answers, form.Row()) {
		for i, skill := range skills {
			seen, unseen := random.NormFloat64(), random.NormFloat64()
			measure.PutNumber(row, i, float32(skill*seen+math.Sqrt(1-skill*skill)*unseen), float32(max(skill, 0.1)*seen))
		}
	}
	return Evaluated{
		Scores: &api.Scores{Measured: api.NewMeasured(form.Of(answers, nil))}, Examples: n, Split: TestSplit,
		Recipe: job.Recipe{Data: job.Data{Classes: len(skills), Target: job.TargetNumbers, Train: n, Test: n}},
		Name:   func(i int) string { return pets[i] },
	}
}

func TestCautionsOfRegression(t *testing.T) {
	for name, c := range map[string]struct {
		of   Evaluated
		want string
	}{
		"healthy":                {estimated(1, 500, 0.9), `^$`},
		"weak, but real":         {estimated(1, 5000, 0.2), `^$`},
		"two of three unlearned": {estimated(1, 2000, 0, 0.9, 0), `^no_better_than_constant: .* of "dog" or ".x1b.31mfox": the test R² is at most -0.0\d+. Train for more.*$`},
		"few examples":           {estimated(1, 60, 0.9), `^few_examples: With only 60 test examples, .* is (8|9|10|11|12) % of its value.*$`},
		"one example":            {estimated(1, 1, 0.9), `^few_examples: With only 1 test example, MAE.*$`},
	} {
		if got := kindsAndTexts(For(c.of)); !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%s: %q, want %s", name, got, c.want)
		}
	}
}

func TestGuessedNumbersRarelyPass(t *testing.T) {
	passed := 0
	for seed := range uint64(400) {
		if estimated(seed, 200, 0).likeConstant() == nil {
			passed++
		}
	}
	if passed > 20 {
		t.Errorf("%d of 400 networks that ignore the image have no caution, want at most 5 %%", passed)
	}
}

func TestAWorseStageOfRegression(t *testing.T) {
	e := estimated(1, 300, 0.9)
	e.Recipe.Augment.Flip, e.Recipe.Stages = true, []job.Stage{{Epochs: 3, Augment: job.AugmentNone}, {}}
	for scores, want := range map[[2]float64]string{
		{0.8, -2}:   "the test R² fell from 0.8000 after epoch 3 to -2.0000. If left and right matter, as for positions",
		{-0.5, -4}:  "to -4.0000",
		{0.5, 0.47}: "",
		{-2, 0.8}:   "",
	} {
		got := kindsAndTexts(e.worseStage(&api.Course{
			Staged: &api.EpochSummary{Epoch: 3, Score: scores[0]}, Last: &api.EpochSummary{Epoch: 5, Stage: 1, Score: scores[1]},
		}))
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%v: %q, want %q", scores, got, want)
		}
	}
}
