package nn

import "convoy/kernels"

// shareDenseBlockStats finds the batch normalisations that read the first channels of a dense block's output:
// at the start of its layers, and behind it. The block measures each new channel for all of them.
var shareDenseBlockStats = graphRewrite{
	name: "shared-moments", modes: forTraining,
	description: "a dense block measures each channel once for all its batch normalisations",
	apply: func(s rewriteSite) {
		d, ok := s.nodeAt(0).op.(*denseBlockOp)
		if !ok {
			return
		}
		var m denseBlockNorms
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

// denseBlockNorms are the normalisations of one block.
type denseBlockNorms struct {
	norms       []*batchNormOp
	activePlans []*kernels.Normalisation // of the current call
}

func (m *denseBlockNorms) addIfBatchNorm(op operator) {
	if n, ok := op.(*batchNormOp); ok {
		m.norms = append(m.norms, n)
	}
}

// computeChannelStats measures new channels for all normalisations that will read them.
func (m *denseBlockNorms) computeChannelStats(r *runContext, y kernels.Maps, first, end int) {
	if r.labels == nil { // Features may stop before the last normalisation
		return
	}
	m.activePlans = m.activePlans[:0]
	for _, n := range m.norms {
		if n.geometry.C >= end && n.usesBatchStats(r) {
			m.activePlans = append(m.activePlans, n.plan)
		}
	}
	kernels.MeasureChannels(r.pool, m.activePlans, r.microBatchCuts, y, first, end)
}
