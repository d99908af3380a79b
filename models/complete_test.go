package models

import (
	"math"
	"slices"
	"testing"

	"convoy/job"
	"convoy/nn"
)

// TestComplete: absent parameters get the values of Initial, and given ones stay.
func TestComplete(t *testing.T) {
	for _, init := range []string{"", job.InitBalanced} {
		r := job.Recipe{
			Data:   job.Data{Classes: 2, Channels: 1, Height: 3, Width: 3},
			Layers: job.List(nn.Chain{nn.Flatten{}, nn.Linear{Out: 4}, nn.ReLU{}, nn.Linear{Out: 2}}), Init: init, Seed: 3,
		}
		initial, err := Initial(r)
		if err != nil {
			t.Fatal(err)
		}
		got, want := slices.Clone(initial.Params), initial.Params
		for i := range got {
			if got[i] = float32(math.NaN()); i < 43 { // the first layer, and a part of the second
				got[i], want[i] = 7, 7
			}
		}
		if err := Complete(r, got); err != nil || !slices.Equal(got, want) {
			t.Errorf("init %q: %v, %v, want %v", init, got, err, want)
		}
	}
}
