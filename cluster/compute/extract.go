package compute

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"convoy/data/core"
	"convoy/digest"
	"convoy/internal/numeric/floats"
	"convoy/internal/system/failpoint"
	"convoy/internal/text"
	"convoy/job"
	"convoy/models"
	"convoy/nn"
)

// A SharedFeatures is one split's features that the workers of a cluster compute once and share. They lie
// in the Computer's feature cache. An example's values are those of all its versions, one after
// the other. A Shared is valid during its stage, until Forget.
type SharedFeatures struct {
	// Key is the digest of all that decides an image's features. It does not depend on the data
	// set, on the layers that train, or on how they train.
	Key              digest.Sum
	Split            string
	Examples, Floats int

	c     *Computer
	shelf *shelf
	t     int // a step of the stage
}

// Shares reports whether any stage of the job has features to share. Call it after Keep.
func (c *Computer) Shares() bool {
	return c.feed.store != nil && !c.sleeps() && slices.ContainsFunc(c.keepable, func(f models.Features) bool { return f.Shared })
}

// SharedFeatures returns the features that the stage of step t shares. params are those of a state of
// the stage. It returns none if the feature cache has no room for them.
func (c *Computer) SharedFeatures(params []float32, t int) (all []*SharedFeatures) {
	c.enter(t)
	stage, bytes := c.job.Recipe.StageAt(t).Index, int64(0)
	for _, sh := range c.feed.store.shelves {
		if sh.Shared && sh.holdsIn(stage) && sh.Cut == c.feed.cuts[stage].of(sh.Evaluation) {
			all = append(all, &SharedFeatures{Split: splitOf(c.stepOf(sh)), Examples: sh.Examples, Floats: sh.Versions * sh.Cut.Shape.Len(), c: c, shelf: sh, t: t})
			bytes += sh.Bytes()
		}
	}
	if all == nil || !c.feed.store.holds(bytes) {
		return nil
	}
	frozen := c.frozenDigest(params)
	for _, s := range all {
		s.Key = digest.Of(fmt.Appendf(nil, "%s %s %v %t %d %v", c.frontDigest, frozen, s.shelf.Cut, s.shelf.Evaluation, s.shelf.Versions, s.views()))
	}
	return all
}

// stepOf returns the kind of step that uses a shelf, before the first epoch.
func (c *Computer) stepOf(sh *shelf) job.Step {
	return job.Step{Evaluation: sh.Evaluation, Final: sh.Final, Validation: sh.Evaluation && !sh.Final && c.job.Recipe.Data.Val > 0, Epoch: -1}
}

// frontDigestOf returns the digest of a recipe's way from a stored image to its network's layers.
func frontDigestOf(r job.Recipe, m core.Manifest, in job.Input) (digest.Sum, error) {
	mean, deviation, err := core.InputMoments(m, in)
	front := job.Recipe{
		Model: r.Model, Auxiliary: r.Auxiliary, Layers: r.Layers, Input: in, Algorithm: r.Algorithm, Precision: r.Precision,
		Data:              job.Data{Channels: r.Data.Channels, Height: r.Data.Height, Width: r.Data.Width, Photos: r.Data.Photos},
		SimulateComputeMS: r.SimulateComputeMS, ArithmeticVersion: r.ArithmeticVersion,
	}
	fitted := text.If(core.EvaluatesOriginals(m, in), " fitted") // else the same bytes give their reduced photo
	return digest.Of(fmt.Appendf(front.Canonical(), "%x %x%s", mean, deviation, fitted)), err
}

// frozenDigest returns the digest of the parameters that the current stage does not train. A
// worker whose state is damaged thus shares with no other.
func (c *Computer) frozenDigest(params []float32) digest.Sum {
	h := sha256.New()
	for at := 0; at < len(params); {
		span := c.form.Frozen(at, len(params))
		at = span.End
		if span.First < span.End {
			h.Write(fmt.Append(nil, span)) // a hash never fails
			h.Write(floats.Bytes(params[span.First:span.End]))
		}
	}
	return digest.Sum(h.Sum(nil))
}

// views returns the views whose features an example has.
func (s *SharedFeatures) views() nn.Views {
	if r := s.c.job.Recipe; s.shelf.Evaluation && s.shelf.Versions > 1 {
		return nn.Views{Flip: r.Evaluation.Flip, Shift: r.Evaluation.Shift}
	}
	return nn.Views{}
}

// MACs returns the multiply-adds for one example's features.
func (s *SharedFeatures) MACs() int { return s.shelf.Cut.MACs * s.shelf.Versions }

// Put caches the features of an example, as far as there is room.
func (s *SharedFeatures) Put(index int, label int32, values []float32) {
	size := s.shelf.Cut.Shape.Len()
	for v := range s.shelf.Versions {
		s.c.feed.store.put(s.shelf, version{int32(index), int32(v)}, example{values[v*size:][:size], label}, nil)
	}
}

// Get returns the features of an example, or nil if they are not cached.
func (s *SharedFeatures) Get(index int) (values []float32) {
	found, _ := s.c.feed.store.find(nil, s.shelf, version{index: int32(index)}, s.shelf.Versions)
	for _, e := range found {
		values = append(values, e.values...)
	}
	return values
}

// Extract computes and caches the features of some examples, and returns them. The result is
// invalid if the Computer was abandoned, or the context of its set has ended.
func (s *SharedFeatures) Extract(params []float32, indices []int) (values [][]float32) {
	if s.shelf.Teacher {
		return s.answers(indices)
	}
	c, views := s.c, s.views()
	c.feed.piece = c.pass.Piece()
	for range indices {
		values = append(values, make([]float32, s.Floats))
	}
	p := &prepared{block: block{step: s.t}, step: c.stepOf(s.shelf), lookup: lookup{shelf: s.shelf}}
	cuts, keep := c.keeping(p, s.shelf.Cut)
	for number := 0; number < s.shelf.Versions; number += views.Len() { // a mirror image is another input
		for first, size := 0, c.feed.forwardBlock(); first < len(indices); first += size {
			failpoint.PassIn(c.job.ID, failpoint.Extract)
			b := s.batch(p, indices[first:min(first+size, len(indices))], number)
			c.forward(views, params, !p.step.Evaluation, b, cuts, func(at, k, view int, features []float32) {
				if keep(at, k, view, example{features, b.Labels[k]}); at == len(cuts)-1 {
					copy(values[first+k][(number+view)*len(features):], features)
				}
			})
		}
	}
	return values
}

// batch returns one version of some examples in the memory of the Computer, and notes them in p.
func (s *SharedFeatures) batch(p *prepared, indices []int, number int) nn.Batch {
	c, f, size := s.c, s.c.feed, s.c.feed.inputs.Len()
	p.versions = p.versions[:0]
	for _, i := range indices {
		p.versions = append(p.versions, version{int32(i), int32(number)})
	}
	c.features, c.labels = floats.Grown(c.features, len(indices)*size), floats.Grown(c.labels, len(indices))
	return nn.Batch{Images: c.features, Labels: c.labels, Ready: func(low, high int) {
		failpoint.PassIn(f.job, failpoint.Examples)
		for k := low; k < high; k++ {
			one, image, label := indices[k:k+1], c.features[k*size:][:size], c.labels[k:k+1]
			switch inputs, epoch := f.inputsAt(s.t), 0; {
			case f.onlyFetches:
				f.fetchInputs(p.step, one, label)
			case p.step.Evaluation:
				f.inputs.Evaluate(f.evaluated(p.step), one, image, label)
			default:
				for inputs.Mirrors(epoch, one[0]) != (number == 1) { // the augmentation has nothing but flips
					epoch++
				}
				inputs.Train(f.set.Train, epoch, one, image, label)
			}
		}
	}}
}
