package scaling

import (
	"testing"

	"convoy/gradient"
)

// toy is a step whose sums have 120 bytes, and whose 8 rows have 1 byte each.
func toy(replicas, workers int, allReduce bool) Step {
	form := &gradient.Form{Sums: 120, Row: 1, Products: []gradient.Product{{In: 9, Out: 10}}}
	return Step{form: form, floatBytes: 1, replicas: replicas, workers: workers, batch: 8, microBatches: 8, allReduce: allReduce}
}

func TestNeeded(t *testing.T) {
	for name, c := range map[string]struct {
		step         Step
		all, busiest float64
	}{
		// Two of four partials pass another server. The leader serves two replicas and two workers.
		"leader": {toy(3, 4, false), 6*122 + 6*128, 4 * 128},
		// A worker sends three quarters of its sums, and a mean and two rows to six processes.
		"workers": {toy(3, 4, true), 4 * (90 + 6*32), 90 + 6*32},
		// Three workers have five nodes: [0,2); [2,4) and [4,5); [5,6) and [6,8).
		"leader, uneven":  {toy(1, 3, false), 5*120 + 8 + 3*128, 5*120 + 8},
		"workers, uneven": {toy(1, 3, true), 5*80 + 3*128, 2*80 + 3*43},
	} {
		if all, busiest := c.step.needed(); all != c.all || busiest != c.busiest {
			t.Errorf("%s: %g bytes, %g on the busiest link, want %g and %g", name, all, busiest, c.all, c.busiest)
		}
	}
}
