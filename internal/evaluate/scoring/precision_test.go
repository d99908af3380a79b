package scoring

import (
	"testing"

	"convoy/job"
)

func TestChangedAnswers(t *testing.T) {
	own := []float32{1, 2, 1, 2, -1, 4, 1, 2}
	other := []float32{1.5, 2.5, 2.5, 2, 1, 2, 1, 3.5}
	for _, c := range []struct {
		target     string
		thresholds []float32
		want       int
	}{
		{"", nil, 1},
		{"", []float32{0, 2}, 2},
		{job.TargetSeveral, nil, 1},
		{job.TargetSeveral, []float32{0, 3}, 2}, // both labels of the third example change, and count once
		{job.TargetSeveral, []float32{9, 9}, 0},
	} {
		tr := Network{Recipe: job.Recipe{Data: job.Data{Target: c.target}}, outputs: outputs{names: []string{"a", "b"}, thresholds: c.thresholds}}
		if got := tr.changedAnswers(own, other, nil); got != c.want {
			t.Errorf("%+v: %d answers change", c, got)
		}
	}
}
