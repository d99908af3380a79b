package optim

import "convoy/kernels"

// runningStatisticsRule updates running means and variances, such as those of
// batch normalisation, regardless of the job's optimizer:
//
//	p = p + LR·(g − p)
//
// For these tensors, the gradient vector carries in g the mean or variance that
// the step measured, and LR is the momentum of the running average.
type runningStatisticsRule struct{}

func (runningStatisticsRule) Update(b *kernels.Block) {
	for i := range b.Rows {
		kernels.Approach(b.Gradient(i), b.Row(b.Params, i), b.LR)
	}
}
