package protocol

import "testing"

// TestSimulatedStages has random faults while gradients change their length, and while the best
// state waits for a checkpoint.
func TestSimulatedStages(t *testing.T) {
	simulate(t, scenario{staged: true}, seedsOf((*simSeeds+3)/4, 4, 75))
}
