//go:build long

package auto

import (
	"fmt"
	"testing"

	"convoy/internal/evaluate/crossval"
	"convoy/internal/jobfacts"
	"convoy/internal/target"
	"convoy/job"
)

var accuracy = metric{target.MetricNamed(job.MetricAccuracy)}

// withMistakes returns the score of a trial on 100 images of two classes, which is wrong on those from first to end.
// Every nth image is of the second class.
func withMistakes(first, end, nth int) score {
	p := crossval.Predictions{Classes: []string{"good", "flawed"}, Decoder: target.Decoder{Kind: target.One}}
	for i := range 100 {
		label := 0
		if i%nth == 0 {
			label = 1
		}
		logits := make([]float32, 2)
		logits[label] = 1
		if first <= i && i < end {
			logits[label] = -1
		}
		p.Examples = append(p.Examples, crossval.Example{Fold: 1, Labels: []int32{int32(label)}, Logits: logits})
	}
	return score{value: valueOf(job.MetricAccuracy, p), images: len(p.Examples), predictions: p}
}

func TestOnlyADifferenceBeyondChanceIsClear(t *testing.T) {
	inTwoGroups := func(s score) score {
		for i := range s.predictions.Examples {
			s.predictions.Examples[i].Group = fmt.Sprint(i / 50)
		}
		return s
	}
	for name, c := range map[string]struct {
		better, worse score
		want          bool
	}{
		"six more mistakes":                {withMistakes(0, 10, 2), withMistakes(0, 16, 2), true},
		"six more, but on other images":    {withMistakes(0, 6, 2), withMistakes(10, 22, 2), false},
		"six more, but all of one patient": {inTwoGroups(withMistakes(0, 10, 2)), inTwoGroups(withMistakes(0, 16, 2)), false},
		"the same mistakes":                {withMistakes(0, 10, 2), withMistakes(0, 10, 2), false},
		"the rival has diverged":           {withMistakes(0, 40, 2), score{}, true},
		"the trial has diverged":           {score{}, withMistakes(0, 40, 2), false},
	} {
		if got := accuracy.clearlyBetter(c.better, c.worse); got != c.want {
			t.Errorf("%s: clearly better is %v", name, got)
		}
	}
}

func TestOverlookingARareClassIsLearningLittle(t *testing.T) {
	if withMistakes(0, 5, 2).learnedLittle() || !withMistakes(0, 20, 2).learnedLittle() {
		t.Error("95 % of two equal classes is enough, and 80 % is not")
	}
	if !withMistakes(0, 1, 50).learnedLittle() {
		t.Error("an accuracy of 99 % is enough, although it misses one of two flaws")
	}
}

func TestFindHarmful(t *testing.T) {
	const centre, crops, flips, tuning = jobfacts.CentreCrop, jobfacts.RandomCrops, jobfacts.Flips, jobfacts.Tuning
	for name, c := range map[string]struct {
		risks, harmful jobfacts.Risks
		usualMistakes  int
		trials         int
	}{
		"an easy set":         {crops | flips | tuning, 0, 2, 1},
		"nothing harms":       {crops | flips | tuning, 0, 10, 3},
		"sizes":               {crops | flips | tuning, crops, 10, 4},
		"directions":          {crops | flips | tuning, flips, 10, 5},
		"both":                {crops | flips | tuning, crops | flips, 10, 5},
		"the backbone":        {flips | tuning, tuning, 10, 3},
		"flaws at the border": {centre, centre, 10, 2},
	} {
		tried := map[jobfacts.Risks]bool{}
		got, err := findHarmful(c.risks, 0, accuracy, func(without jobfacts.Risks) (score, error) {
			tried[without] = true
			if c.harmful&^without != 0 {
				return withMistakes(0, 25, 2), nil
			}
			return withMistakes(0, c.usualMistakes, 2), nil
		})
		want := c.harmful
		if want&tuning != 0 { // a frozen backbone gets no augmentation
			want = c.risks
		}
		if err != nil || got != want || len(tried) != c.trials {
			t.Errorf("%s: drops %04b after %d trials, want %04b after %d: %v", name, got, len(tried), want, c.trials, err)
		}
	}
}
