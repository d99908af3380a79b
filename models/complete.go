package models

import (
	"math"

	"convoy/internal/numeric/floats"
	"convoy/job"
	"convoy/nn"
)

// Complete sets the parameters that are NaN to their values in Initial. It draws no random numbers
// for tensors without a NaN. With pretrained weights, nearly all tensors are of that kind.
func Complete(r job.Recipe, params []float32) error {
	net, err := ForRecipe(r)
	if err != nil {
		return err
	}
	var open []nn.Tensor
	initial, balanced := make([]float32, len(params)), r.Init == job.InitBalanced
	net.InitSome(r.Seed, initial, func(t nn.Tensor) bool {
		if floats.Finite(params[t.Offset:][:t.Len]) {
			return balanced
		}
		open = append(open, t)
		return true
	})
	adjust(net, r, initial)
	for _, t := range open {
		for i := t.Offset; i < t.Offset+t.Len; i++ {
			if math.IsNaN(float64(params[i])) {
				params[i] = initial[i]
			}
		}
	}
	return nil
}
