package job

import (
	"math"

	"convoy/gradient"
)

// FactorsByLink is the Factors of a recipe whose form is that of
// gradient.ForLinks. Other recipes have that of gradient.New. The form enters
// the digests of gradients, and with WireBFloat16 the model's bits. So the recipe
// must say which rule applies.
const FactorsByLink = "link"

// smallBatch is the largest batch for which WithFactors leaves Factors out. The
// large layers of AlexNet and VGG have factors up to there anyway, and the job
// files of such batches have the same hash in every release.
const smallBatch = 256

// Form returns the form of the recipe's gradients. layout is its network's.
func (r Recipe) Form(layout []gradient.Tensor) *gradient.Form {
	if r.Local() { // a replica's change is not a product of factors
		return gradient.New(layout, math.MaxInt)
	}
	if r.LowRank > 0 && r.LowRank <= gradient.MaxRank(layout) {
		return gradient.LowRank(layout, r.LowRank)
	}
	if r.Factors == FactorsByLink {
		return gradient.ForLinks(layout, r.Batch)
	}
	return gradient.New(layout, r.Batch)
}

// WithFactors returns r with the Factors of a new job. They are left out unless
// they change the form. Do not call it on a stored recipe, whose record depends
// on the form that it has. Low-rank gradients do not affect the choice, because
// a stage without sketches still sends factors.
func (r Recipe) WithFactors(layout []gradient.Tensor) Recipe {
	r.Factors = ""
	if r.Batch > smallBatch && !r.Local() && gradient.ForLinks(layout, r.Batch).Row != gradient.New(layout, r.Batch).Row {
		r.Factors = FactorsByLink
	}
	return r
}
