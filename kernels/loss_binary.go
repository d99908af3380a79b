package kernels

import (
	"math"

	"convoy/internal/numeric/fmath"
)

// BinaryTargets turn an example's label into a target for each class.
type BinaryTargets struct {
	// Sets has the classes of each label, in ascending order. If it is nil, a label is its only class.
	Sets [][]int32
	// Positive has a weight for each class, like pos_weight in PyTorch. nil means 1.
	Positive []float32
	// Smoothing moves the targets towards ½, as label_smoothing in Keras.
	Smoothing float32
}

// BinaryCrossEntropy computes, for each example n with the logits z,
//
//	losses[n] = −Σ w[j]·t[j]·log σ(z[j]) + (1 − t[j])·log σ(−z[j])
//	gx[n][j]  = (1 − t[j])·σ(z[j]) − w[j]·t[j]·σ(−z[j])
//
// where σ is the sigmoid, w is Positive, and t[j] is 1 − Smoothing/2 if the example has class j,
// else Smoothing/2. No finite logit overflows. Both hits count the examples whose logits are
// positive for exactly their classes. The other arguments are as in SoftmaxCrossEntropy.
func BinaryCrossEntropy(p *Pool, classes int, logits []float32, labels []int32, t BinaryTargets, losses []float64, gx []float32) Hits {
	if t.Positive != nil {
		length("BinaryCrossEntropy", "positive weights", len(t.Positive), classes)
	}
	return p.losses("BinaryCrossEntropy", lossJob{binary: t}, classes, logits, labels, losses, gx)
}

// loss is an exampleLoss that also counts the example.
func (t *BinaryTargets) loss(x []float32, label int, gx []float32, hits *Hits) (loss float64) {
	set := []int32{int32(label)}
	if t.Sets != nil {
		set = t.Sets[label]
	}
	right, spread := true, float64(float64(t.Smoothing)/2)
	for j, v := range x {
		yes, no := spread, 1-spread
		has := len(set) > 0 && int(set[0]) == j
		if has {
			yes, no, set = no, yes, set[1:]
		}
		if t.Positive != nil {
			yes = float64(yes * float64(t.Positive[j]))
		}
		right = right && has == (v > 0)
		z := float64(v)
		e := fmath.Exp(-math.Abs(z))
		rest := fmath.Log(1 + e)
		loss += float64(yes*(max(-z, 0)+rest)) + float64(no*(max(z, 0)+rest))
		if gx != nil {
			present, absent := 1/(1+e), e/(1+e)
			if z < 0 {
				present, absent = absent, present
			}
			gx[j] = float32(float64(no*present) - float64(yes*absent))
		}
	}
	if right {
		hits.Add(Hits{Top1: 1, Top5: 1})
	}
	return loss
}
