//go:build long

package lab

import (
	"testing"

	"convoy/gradient"
)

// toy is a step whose sums have 120 bytes, and whose 8 rows have 1 byte each.
func toy(replicas, workers int, allReduce bool) ClusterStep {
	form := &gradient.Form{Sums: 120, Row: 1, Products: []gradient.Product{{In: 9, Out: 10}}}
	return ClusterStep{form: form, floatBytes: 1, replicas: replicas, workers: workers, batch: 8, microBatches: 8, allReduce: allReduce}
}

func TestNeeded(t *testing.T) {
	for name, c := range map[string]struct {
		step         ClusterStep
		all, busiest float64
	}{
		// Two of four partials pass another server. The leader serves two replicas and two workers.
		"leader": {toy(3, 4, false), 6*122 + 6*128, 4 * 128},
		// A worker sends three quarters of its sums, and a mean and two rows to six processes.
		"workers": {toy(3, 4, true), 4 * (90 + 6*32), 90 + 6*32},
		// Three workers have five nodes: two of 3 micro-batches in two blocks, and one of 2.
		"leader, uneven": {toy(1, 3, false), 5*120 + 8 + 3*128, 5*120 + 8},
		// A single worker is not sent the gradient, so the leader's link has only the other replicas'.
		"alone": {toy(3, 1, false), 3 * 128, 2 * 128},
	} {
		if all, busiest := c.step.needed(); all != c.all || busiest != c.busiest {
			t.Errorf("%s: %g bytes, %g on the busiest link, want %g and %g", name, all, busiest, c.all, c.busiest)
		}
	}
	// The worker with one node adds more than a third, so the others send less than with equal parts.
	if _, busiest := toy(3, 3, true).needed(); busiest >= 2*80+5*43 || busiest < 2.8*120 {
		t.Errorf("three workers: %g bytes on the busiest link", busiest)
	}
}
