package optim

import (
	"slices"

	"convoy/gradient"
	"convoy/job"
	"convoy/kernels/muon"
)

// muonRule is the Muon optimizer. Package muon updates the weights of the
// hidden layers, viewed as matrices of outputs × inputs (see muon_blocks.go).
// All other tensors are updated by AdamW, at a fraction of the learning rate.
type muonRule struct {
	Adam
	orthogonalisationSettings muon.Settings
	maxBlockRows              int
}

const (
	// muonAdamLRFactor multiplies the learning rate for the tensors that the
	// Muon optimizer updates with AdamW, such as biases and the first and last
	// layers.
	muonAdamLRFactor = 0.25
	// muonAdamReferenceFanIn is the fan-in above which the Muon optimizer
	// lowers the learning rate of AdamW-updated weights in proportion. An AdamW
	// step changes a layer's output by about the learning rate times the
	// fan-in.
	muonAdamReferenceFanIn = 128
	// minMuonMatrixDim is the smallest number of rows and of columns that a
	// weight matrix needs for Muon to orthogonalise it. Narrower matrices are
	// updated by AdamW.
	minMuonMatrixDim = 4
)

func newMuon(o job.Optimizer) Rule {
	m := muonRule{Adam: newAdam(o), orthogonalisationSettings: muon.Settings{Momentum: o.Momentum, Nesterov: o.Nesterov}}
	m.Decoupled = true
	m.orthogonalisationSettings.Iterations, m.maxBlockRows = o.Orthogonalisation()
	return m
}

// Slots returns the names of Muon's two state vectors. The names differ from
// Adam's, because neither optimizer can continue from the other's state. The
// second vector stays 0 for the matrices that Muon orthogonalises.
func (muonRule) Slots() []string { return []string{"muon_momentum", "muon_exp_avg_sq"} }

// unwrapMuonRule returns the Muon update rule inside the wrappers for the
// moving average, parameter groups and per-role overrides. It returns nil for
// other optimizers.
func unwrapMuonRule(r Rule) *muonRule {
	switch r := r.(type) {
	case muonRule:
		return &r
	case emaRule:
		return unwrapMuonRule(r.Rule)
	case paramGroupRule:
		return unwrapMuonRule(r.Rule)
	case biasAndScaleOverrideRule:
		return unwrapMuonRule(r.Rule)
	}
	return nil
}

func isMultiDimWeight(t gradient.Tensor) bool { return t.Role == gradient.Weight && len(t.Dims) > 1 }

func flattenedMatrixShape(t gradient.Tensor) muon.Shape {
	return muon.Shape{Rows: t.Dims[0], Columns: t.Len() / t.Dims[0]}
}

// isMuonMatrix reports whether Muon orthogonalises the update of tensor i. Muon
// handles only the weights of hidden layers. It skips the first and last
// layers, very narrow matrices, depthwise kernels, and the three-dimensional
// kernels of a sparsely connected convolution (as in LeNet-5).
func isMuonMatrix(layout []gradient.Tensor, i int) bool {
	t := layout[i]
	if !isMultiDimWeight(t) || len(t.Dims) == 3 || t.Dims[1] == 1 {
		return false
	}
	hidden := slices.ContainsFunc(layout[:i], isMultiDimWeight) && slices.ContainsFunc(layout[i+1:], isMultiDimWeight)
	return hidden && min(flattenedMatrixShape(t).Rows, flattenedMatrixShape(t).Columns) >= minMuonMatrixDim
}

// muonAdamLRFactorFor returns the learning-rate multiplier for a tensor that
// the Muon optimizer updates with AdamW instead of orthogonalising it.
func muonAdamLRFactorFor(t gradient.Tensor) float32 {
	if !isMultiDimWeight(t) {
		return muonAdamLRFactor
	}
	return muonAdamLRFactor * muonAdamReferenceFanIn / float32(max(muonAdamReferenceFanIn, flattenedMatrixShape(t).Columns))
}

// splitIntoRowBlocks divides a weight matrix into blocks of rows that Muon
// orthogonalises separately, and calls yield for each block. The cost per
// weight grows with the shorter side of its block, so the split keeps that side
// at most maxBlockRows.
func (m *muonRule) splitIntoRowBlocks(s muon.Shape, yield func(firstRow int, block muon.Shape)) {
	parts := 1
	if s.Columns > m.maxBlockRows {
		parts = (s.Rows + m.maxBlockRows - 1) / m.maxBlockRows
	}
	for i := range parts {
		first, end := i*s.Rows/parts, (i+1)*s.Rows/parts
		yield(first, muon.Shape{Rows: end - first, Columns: s.Columns})
	}
}

// MatrixCost returns the extra cost of the Muon optimizer compared with AdamW:
// the multiply-adds per step, and the scratch floats per thread. Both are 0 for
// other optimizers.
func MatrixCost(r Rule, layout []gradient.Tensor) (macs int64, scratchFloats int) {
	m := unwrapMuonRule(r)
	if m == nil {
		return 0, 0
	}
	for i, t := range layout {
		if t.Frozen || !isMuonMatrix(layout, i) {
			continue
		}
		m.splitIntoRowBlocks(flattenedMatrixShape(t), func(_ int, block muon.Shape) {
			macs += block.MACs(m.orthogonalisationSettings.Iterations)
			floats := block.ScratchFloats()
			if t.Factors {
				floats += block.Rows * block.Columns
			}
			scratchFloats = max(scratchFloats, floats)
		})
	}
	return macs, scratchFloats
}
