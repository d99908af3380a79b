package models

import (
	"math"
	"slices"
	"strings"
	"testing"

	"convoy/job"
)

func taggedRecipe(model string) job.Recipe {
	f := job.Default()
	f.Model = model
	return f.Recipe(job.Data{Name: "tags", Train: 100, Test: 10, Classes: 20, Channels: 3, Height: 28, Width: 28, Target: job.TargetSeveral})
}

// A new head, also one on given weights, starts with odds of 2 to 20 for each of 20 classes.
func TestSeveralLabelsStartWithFew(t *testing.T) {
	r := taggedRecipe("lenet-relu")
	s, err := Initial(r)
	if err != nil {
		t.Fatal(err)
	}
	given := slices.Clone(s.Params)
	for i := len(given) - 20; i < len(given); i++ {
		if odds := math.Exp(float64(given[i])); math.Abs(odds-0.1) > 1e-6 {
			t.Errorf("odds of %v", odds)
		}
		given[i] = float32(math.NaN())
	}
	if err := Complete(r, given); err != nil || !slices.Equal(given, s.Params) {
		t.Errorf("a new head on given weights starts differently: %v", err)
	}
}

func TestSeveralLabelsNeedNegativeOutputs(t *testing.T) {
	r := taggedRecipe("nin")
	r.Data.Height, r.Data.Width = 224, 224
	if _, err := ForRecipe(r); err == nil || !strings.Contains(err.Error(), "(relu) does not work") {
		t.Error(err)
	}
}

func TestAnswersCountInTheNeed(t *testing.T) {
	several := taggedRecipe("lenet-relu")
	several.Data.Test = 500_000
	one := several
	one.Data.Target = ""
	a, errA := NeedOf(one)
	b, errB := NeedOf(several)
	if answers := int64(4 * 20 * 500_000); errA != nil || errB != nil || b.Worker < a.Worker+answers || b.Coordinator < a.Coordinator+answers {
		t.Errorf("one label needs %+v, several %+v: %v, %v", a, b, errA, errB)
	}
}
