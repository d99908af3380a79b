package nn

import (
	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// A SecondLabel is the other class of an example that is a mixture of two, as in mixup and cutmix.
// With any Loss, the example's loss is
//
//	(1 − Weight)·loss(first label) + Weight·loss(Label)
//
// For CrossEntropy and BinaryCrossEntropy that is the cross-entropy with the mixed target. Only the first label counts as
// a correct answer.
type SecondLabel struct {
	Label  int32
	Weight float32 // 0 to 1
}

// mixupState holds the second labels of a training pass, and the memory for their losses.
type mixupState struct {
	secondLabels          []SecondLabel // nil if the examples have one label
	secondClassIDs        []int32
	secondLabelLosses     []float64
	secondLabelGradLogits []float32
}

// computeLoss calls f, and adds the share of the second labels to losses and gy. gy must not be y.
func (r *runContext) computeLoss(f lossFunc, classes int, y []float32, labels []int32, losses []float64, gy []float32) kernels.Hits {
	m, t := &r.mixup, r.currentTargets()
	if r.distillation.Teaching != nil {
		f = r.distillation.wrapLoss(f)
	}
	hits := f(r.pool, classes, y, labels, t, losses, gy)
	if m.secondLabels == nil {
		return hits
	}
	m.secondClassIDs, m.secondLabelLosses, m.secondLabelGradLogits = floats.Grown(m.secondClassIDs, len(labels)), floats.Grown(m.secondLabelLosses, len(labels)), floats.Grown(m.secondLabelGradLogits, len(gy))
	for i, s := range m.secondLabels {
		m.secondClassIDs[i] = s.Label
	}
	f(r.pool, classes, y, m.secondClassIDs, t, m.secondLabelLosses, m.secondLabelGradLogits)
	for i, s := range m.secondLabels {
		w := float64(s.Weight)
		losses[i] = float64((1-w)*losses[i]) + float64(w*m.secondLabelLosses[i])
		for j := i * classes; j < (i+1)*classes; j++ {
			gy[j] = float32(float64((1-w)*float64(gy[j])) + float64(w*float64(m.secondLabelGradLogits[j])))
		}
	}
	return hits
}
