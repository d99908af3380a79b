package core

import (
	"slices"
	"testing"

	"convoy/internal/data/resize"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

// ownSizes has photos of different proportions.
type ownSizes struct{ photographs }

func (ownSizes) Photo(i int, p *Photo) int {
	p.Height, p.Width = 20+9*i, 41-7*i
	p.Pixels = resize.Sized(p.Pixels, 3*p.Height*p.Width)
	copy(p.Pixels, datafiles.Noise(len(p.Pixels)))
	return 0
}

// Each case trains on the images that another input gives in an evaluation.
func TestTransformsReplaceTheFit(t *testing.T) {
	input := func(fit string, share float32) job.Input {
		return job.Input{Height: 12, Width: 12, Pad: 1, Fit: fit, CropPct: share, Normalize: job.NormalizeUnit}
	}
	raw := photographs{30, 32}
	const centre, nothing = "[{type: resize, size: 16}, {type: center_crop, size: 12}]", "[{type: invert, p: 0}]"
	for _, c := range []struct {
		split      Split
		transforms string
		in, like   job.Input
	}{
		{raw, centre, input("", 0), input(job.FitCrop, 0.75)},
		{raw, nothing, input("", 0), input("", 0)},
		{raw, nothing, byUnit, byUnit},
		{ownSizes{raw}, centre, input(job.FitCrop, 0.5), input(job.FitCrop, 0.75)},
		{ownSizes{raw}, nothing, input(job.FitPad, 0), input(job.FitPad, 0)},
	} {
		indices, labels := []int{0, 3, 1}, make([]int32, 3)
		evaluated := func(in job.Input, a job.Augment) []float32 {
			p := prepared(t, raw.manifest(), in, a)
			images := make([]float32, 3*p.Len())
			p.Evaluate(c.split, indices, images, labels)
			return images
		}
		a, want := job.Augment{Transforms: c.transforms}, evaluated(c.like, job.Augment{})
		got := make([]float32, len(want))
		prepared(t, raw.manifest(), c.in, a).Train(c.split, 0, indices, got, labels)
		if !slices.Equal(got, want) {
			t.Errorf("%s with %+v: training differs from %+v", c.transforms, c.in, c.like)
		}
		if !slices.Equal(evaluated(c.in, a), evaluated(c.in, job.Augment{})) {
			t.Errorf("%s with %+v changes the evaluation", c.transforms, c.in)
		}
	}
}

func TestOtherKeysFollowTheTransforms(t *testing.T) {
	m, a := photographs{30, 32}.manifest(), allChanges
	a.ResizedCrop = 0.5
	got := datafiles.Noise(m.ImageBytes())
	want := make([]byte, len(got))
	for i, v := range got {
		want[i] = 255 - v
	}
	prepared(t, m, byUnit, a).Change(1, 2, want)
	a.Transforms = "[{type: invert, p: 1}]"
	prepared(t, m, byUnit, a).Change(1, 2, got)
	if !slices.Equal(got, want) {
		t.Error("the keys do not change the inverted image as they would a stored one")
	}
}
