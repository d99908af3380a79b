package nn

import "convoy/kernels"

// shareDenseBlockBatchNormStats is the graph rewrite that lets a DenseNet block compute
// each channel's mean and variance only once. The batch normalisations at the
// start of the block's layers and directly after the block read the same
// channels, so they share those statistics.
var shareDenseBlockBatchNormStats = graphRewrite{
	name: "shared-moments", modes: forTraining,
	description: "a dense block measures each channel once for all its batch normalisations",
	apply: func(s rewriteSite) {
		d, ok := s.nodeAt(0).op.(*denseNetBlockOp)
		if !ok {
			return
		}
		var m denseNetBlockBatchNorms
		for _, c := range d.layerChains {
			m.addIfBatchNorm(c.nodes[0].op)
		}
		m.addIfBatchNorm(s.nodeAt(1).op)
		if len(m.norms) > 0 {
			d.onChannelsWritten = m.computeChannelStats
			s.recordRewrite(1)
		}
	},
}

// denseNetBlockBatchNorms lists the batch normalisations that read the channels of one
// DenseNet block, and that share those channels' statistics.
type denseNetBlockBatchNorms struct {
	norms []*batchNormOp
	// plansNeedingStats is a reusable list of the normalisation kernels that need the
	// channel statistics being computed.
	plansNeedingStats []*kernels.Normalisation
}

func (d *denseNetBlockBatchNorms) addIfBatchNorm(op operator) {
	if n, ok := op.(*batchNormOp); ok {
		d.norms = append(d.norms, n)
	}
}

// computeChannelStats computes the mean and variance of the newly written
// channels [firstChannel, endChannel) of a dense block's output y. It passes
// them to all batch normalisations that will read those channels.
func (d *denseNetBlockBatchNorms) computeChannelStats(r *runContext, y kernels.Maps, firstChannel, endChannel int) {
	// Share statistics only in a full training pass, which has labels.
	// Viewer.Features may stop before the last normalisation uses them.
	if r.labels == nil {
		return
	}
	d.plansNeedingStats = d.plansNeedingStats[:0]
	for _, n := range d.norms {
		if n.geometry.C >= endChannel && n.usesBatchStats(r) {
			d.plansNeedingStats = append(d.plansNeedingStats, n.kernelPlan)
		}
	}
	kernels.MeasureChannels(r.pool, d.plansNeedingStats, r.microBatchOffsets, y, firstChannel, endChannel)
}
