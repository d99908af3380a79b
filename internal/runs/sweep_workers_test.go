package runs

import (
	"testing"

	"convoy/models"
)

func TestWorkersOfASweep(t *testing.T) {
	for _, test := range []struct{ trials, threads, gibibytes, want int }{
		{27, 0, 0, 16}, {2, 0, 0, 2}, {27, 4, 0, 4}, {27, 0, 9, 3}, {27, 0, 1, 1},
	} {
		p := SweepPlan{Trials: make([]PlannedTrial, test.trials), Need: models.Need{Coordinator: 1 << 30, Worker: 2 << 30}}
		if got := p.Workers(16, test.threads, int64(test.gibibytes)<<30); got != test.want {
			t.Errorf("%+v: %d workers on 16 cores", test, got)
		}
	}
}
