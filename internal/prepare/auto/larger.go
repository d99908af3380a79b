package auto

import (
	"context"
	"slices"

	"convoy/internal/lists"
)

// This file has the second round of a comparison. A small input makes the first round quick, but it can shrink a
// scratch or a lesion to less than a pixel.

// minGrowth is the factor by which the images' side must exceed an input's, for a larger input to show more.
const minGrowth = 1.25

// losesDetail reports whether the images have clearly more pixels than the candidate's input.
func (k *candidate) losesDetail() bool {
	return k.sample.downscaled || float64(k.sample.longerSide) >= minGrowth*float64(max(k.height, k.width))
}

// mayEnlarge reports whether a candidate could be tried with a larger input.
func (p *comparison) mayEnlarge(k *candidate) bool {
	return k.backbone != nil && !p.typed.Gives("input.resize") && k.losesDetail()
}

// tryLarger adds the backbones with larger inputs, if all candidates have learned little. A backbone that is far
// behind another candidate gets no second trial. A set that is too small for trials takes the larger input without
// one, because its few images cost little.
func (p *comparison) tryLarger(ctx context.Context) error {
	tried := scored(p.entrants())
	if slices.ContainsFunc(tried, func(k *candidate) bool { return !k.score.learnedLittle() }) {
		return nil
	}
	small := lists.Where(p.entrants(), func(k *candidate) bool {
		if tried == nil {
			return p.mayEnlarge(k) && k.sample.ofImages < minComparable
		}
		return p.mayEnlarge(k) && !isHopeless(k, k.score, tried, p.metric)
	})
	if len(small) == 0 {
		return nil
	}
	images, err := p.readFor(ctx, small[0].enlarged(effortOf(p.typed)))
	if err != nil {
		return err
	}
	var larger []*candidate
	for _, k := range small {
		large := k.enlarged(effortOf(p.typed))
		step := k.backbone.sideStep
		large.Side = min(large.Side, (images.sample.longerSide+step-1)/step*step)
		if float64(images.sample.longerSide) >= minGrowth*float64(k.Side) {
			larger = append(larger, large)
		}
	}
	_ = p.enter(larger, images) // a candidate that does not fit the job is dropped
	larger = lists.Where(larger, func(k *candidate) bool { return k.excluded == "" })
	switch {
	case tried == nil: // the first candidate wins
		p.all = slices.Concat(larger, lists.Where(p.all, func(k *candidate) bool {
			return !slices.ContainsFunc(larger, func(large *candidate) bool { return large.Model == k.Model })
		}))
		return nil
	case images.sample.set == nil:
		return nil
	}
	p.all = append(p.all, larger...)
	return p.tryAll(ctx, larger)
}

// enlarged returns a backbone's candidate with the larger input of an effort.
func (k *candidate) enlarged(effort int) *candidate {
	large := &candidate{Choice: k.Choice, backbone: k.backbone}
	large.Side = k.backbone.levels[effort-1].largerSide
	return large
}
