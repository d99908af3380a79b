package auto

import (
	"context"
	"errors"
	"slices"

	"convoy/digest"
	"convoy/internal/data/core"
)

const (
	// The sample has one of sampleShare training images, but at least minSample and at most maxSample. With fewer,
	// chance would decide between networks that are two points apart. With more, the trials would take a large
	// part of the job's time.
	sampleShare, minSample, maxSample = 8, 600, 1200
	// minComparable is the smallest set whose scores say more than the order of the backbones does.
	minComparable = 30
	// probeFolds is the number of folds of a probe, whose heads take little time. The network from scratch has
	// scratchFolds, which together take as long as one training on the sample.
	probeFolds, scratchFolds = 5, 2
	// measuredImages is the number of images that show the sizes of a set's images.
	measuredImages = 64
)

// A sample is the part of a set's training split on which the candidates are compared.
type sample struct {
	set      *core.Set // in folds; nil if it has too few images or groups for that
	ofImages int       // the labelled training images of the whole set

	side          int       // the median of the shorter sides of the stored images
	longerSide    int       // likewise
	aspectRatios  []float32 // width ÷ height of some images
	downscaled    bool      // the files of most images have more pixels
	height, width int       // of all images, or 0 if their sizes differ

	scores map[string]score // of the trials so far, by their keys
}

// sampleOf returns the same sample for each job on a set.
func (c *Chooser) sampleOf(ctx context.Context, set *core.Set) (*sample, error) {
	key := set.Manifest.Digest()
	if s := c.samples[key]; s != nil {
		return s, nil
	}
	s := &sample{ofImages: set.Manifest.Labelled(), downscaled: set.Downscaled(), scores: map[string]score{}}
	drawn, err := core.TrainingSample(ctx, set, min(max(s.ofImages/sampleShare, minSample), maxSample))
	if err != nil {
		return nil, err
	}
	s.measure(drawn)
	if s.ofImages >= minComparable {
		s.set, err = inFolds(ctx, drawn)
	}
	if err := errors.Join(err, drawn.Err()); err != nil {
		return nil, err
	}
	if c.samples == nil {
		c.samples = map[digest.Sum]*sample{}
	}
	c.samples[key] = s
	return s, nil
}

// measure finds the sizes of the images.
func (s *sample) measure(drawn *core.Set) {
	var image core.Photo
	all := drawn.Train.Len()
	sides, longerSides := make([]int, min(all, measuredImages)), make([]int, min(all, measuredImages))
	for k := range sides {
		core.ReadImage(drawn, drawn.Train, k*all/len(sides), &image)
		sides[k], longerSides[k] = min(image.Height, image.Width), max(image.Height, image.Width)
		s.aspectRatios = append(s.aspectRatios, float32(image.Width)/float32(image.Height))
		if k == 0 {
			s.height, s.width = image.Height, image.Width
		} else if image.Height != s.height || image.Width != s.width {
			s.height, s.width = 0, 0
		}
	}
	slices.Sort(sides)
	slices.Sort(longerSides)
	s.side, s.longerSide = sides[len(sides)/2], longerSides[len(sides)/2]
}

// inFolds deals a sample into probeFolds, or into one fold for each group. It returns nil for a single group.
func inFolds(ctx context.Context, drawn *core.Set) (*core.Set, error) {
	dealt, err := core.InFolds(ctx, drawn, core.Options{Folds: probeFolds})
	few, tooFew := errors.AsType[core.TooFewGroups](err)
	switch {
	case !tooFew:
		return dealt, err
	case few.Groups < scratchFolds:
		return nil, nil
	}
	return core.InFolds(ctx, drawn, core.Options{Folds: few.Groups})
}
