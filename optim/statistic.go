package optim

import "convoy/kernels"

// statistics is the rule of running means and variances, whatever the optimizer is:
//
//	p = p + LR·(g − p)
//
// Their gradient g is the value that the step measured.
type statistics struct{}

func (statistics) Update(b *kernels.Block) {
	for i := range b.Rows {
		kernels.Approach(b.Gradient(i), b.Row(b.Params, i), b.LR)
	}
}
