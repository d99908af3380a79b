package optim

import (
	"testing"

	"convoy/gradient"
)

// A state that waits for its first step is copied once for each worker.
func TestFinishedSnapshotsAreForgottenWithoutAnUpdate(t *testing.T) {
	s := StateOf(SGD{}, []gradient.Tensor{{Name: "w", Dims: []int{3}}}, make([]float32, 3))
	for range 5 {
		s.Snapshot().State()
	}
	if len(s.pendingSnapshots) > 1 {
		t.Errorf("the state keeps %d copies alive", len(s.pendingSnapshots))
	}
}
