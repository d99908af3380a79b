package verify

import (
	"testing"

	"convoy/digest"
	"convoy/internal/cluster/state"
	"convoy/kernels"
)

func TestFrozenLayersSeeEachImageOnce(t *testing.T) {
	s, pool := set(t, 50), kernels.NewPool(1)
	defer pool.Close()
	r := recipe(t, s, "model={layers: [{type: conv, out: 32, kernel: 3}, {type: conv, out: 32, kernel: 3}, {type: gap}, {type: linear, out: 10}]}",
		"model.freeze=backbone", "augment.shift=0")
	j, from := state.NewJob("job", r), initial(t, r)
	m, err := newMachine(t.Context(), j, begin{from, 0}, digest.Chain0(j.RecipeHash, from.Digest()), s, nil, Options{Pool: pool})
	if err != nil {
		t.Fatal(err)
	}
	defer m.computer.Close()
	for range j.StepSequence.Len() {
		m.apply(m.compute(0, false, nil))
	}
	if got, want := m.computer.TakeFrozenOrTeacherImageCount(), r.Data.Train+r.Data.Test; got != want {
		t.Errorf("%d epochs passed %d images through the frozen layers, want %d", r.Epochs, got, want)
	}
}
