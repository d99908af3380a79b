package models

import (
	"math"

	"convoy/internal/numeric/floats"
	"convoy/job"
	"convoy/nn"
)

// Complete fills in missing parameters: it replaces each NaN in params by the
// value that the parameter has in the job's initial state (see Initial). To
// save time, it draws no random numbers for tensors without a NaN, unless the
// job selects job.InitBalanced. With pretrained weights, nearly all tensors
// have no NaN.
func Complete(r job.Recipe, params []float32) error {
	net, err := ForRecipe(r)
	if err != nil {
		return err
	}
	var incomplete []nn.Tensor
	initial, balanced := make([]float32, len(params)), r.Init == job.InitBalanced
	net.InitSome(r.Seed, initial, func(t nn.Tensor) bool {
		if floats.Finite(params[t.Offset:][:t.Len]) {
			return balanced
		}
		incomplete = append(incomplete, t)
		return true
	})
	adjustInitialParams(net, r, initial)
	for _, t := range incomplete {
		for i := t.Offset; i < t.Offset+t.Len; i++ {
			if math.IsNaN(float64(params[i])) {
				params[i] = initial[i]
			}
		}
	}
	return nil
}
