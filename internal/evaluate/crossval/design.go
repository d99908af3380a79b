package crossval

import "convoy/internal/numeric/measure"

// Design says how the errors depend on each other: by their groups, and because the folds share training examples.
// docs/reference/studies.md shows how often its intervals hold.
func (p Predictions) Design() measure.SampleDesign {
	d := measure.GroupedDesign(len(p.Examples), func(i int) any {
		if group := p.Examples[i].Group; group != "" {
			return group
		}
		return i
	})
	d.Inflation = p.overlapEffect()
	return d
}

// overlapEffect returns the factor by which the variance exceeds the binomial one. The mistakes are
// correlated, because each example also trains the other folds' models. The factor is that of Nadeau
// and Bengio, "Inference for the generalization error", 2003: 1 + k ÷ (k − 1) for k folds.
func (p Predictions) overlapEffect() float64 {
	folds := map[int]bool{}
	for _, e := range p.Examples {
		folds[e.Fold] = true
	}
	k := float64(max(2, len(folds)))
	return 1 + k/(k-1)
}
