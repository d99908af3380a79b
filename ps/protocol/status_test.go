package protocol

import (
	"regexp"
	"testing"
	"time"
)

// TestOnlyClustersWaitForAMajority: a local run has one replica, and its user has no coordinators.
func TestOnlyClustersWaitForAMajority(t *testing.T) {
	t.Parallel()
	ofCluster := regexp.MustCompile(`majority|coordinator|replica|Raft`)
	for replicas, want := range map[int]string{1: "writing the last checkpoint", 3: "waiting for a majority of the coordinators to write the last checkpoint"} {
		said := map[string]bool{}
		watch := func(sim *simulation) {
			for when := time.Duration(0); when < 20*time.Second; when += 50 * time.Millisecond {
				sim.after(when, func() {
					if l := sim.leader(); l != nil && len(l.drivers) > 0 && l.drivers[0].machine != nil {
						_, waiting := l.drivers[0].machine.WorkerCountAndWaitReason()
						said[waiting] = true
					}
				})
			}
		}
		if failure := newSimulation(1, scenario{replicas: replicas, calm: true, diskTime: 2 * time.Second, script: watch}, silent).run(); failure != "" {
			t.Fatal(failure)
		}
		if !said[want] {
			t.Errorf("%d replicas say %v, want %q", replicas, said, want)
		}
		for waiting := range said {
			if replicas == 1 && ofCluster.MatchString(waiting) {
				t.Errorf("one replica says %q", waiting)
			}
		}
	}
}
