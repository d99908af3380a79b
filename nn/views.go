package nn

import (
	"slices"

	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// Views configures test-time augmentation. A view is a shifted or mirrored
// version of an input image, and an evaluation averages the network's outputs
// over all views, as in airbench (Jordan, "94% on CIFAR-10 in 3.29 seconds on a
// single GPU", 2024). The zero value uses only the original image.
type Views struct {
	// Flip adds a horizontally mirrored copy of each view to the test-time
	// augmentation.
	Flip bool
	// Shift adds two views to the test-time augmentation, which move the image
	// by this many pixels in both directions along its diagonal and replicate
	// its edges. Together the two views have the same weight as the unshifted
	// image. Zero adds no views.
	Shift int
}

// An augmentedView is one test-time augmentation of an image: a diagonal shift
// and an optional horizontal flip, with its weight in the average of the
// network's outputs.
type augmentedView struct {
	diagonalShiftPixels int
	flipsHorizontally   bool
	averagingWeight     float32
}

// Len returns the number of views of each image that test-time augmentation
// evaluates. The first view is the original image.
func (v Views) Len() int { return len(v.enumerate()) }

func (v Views) enumerate() []augmentedView {
	list := []augmentedView{{averagingWeight: 1}}
	if v.Shift != 0 {
		list = []augmentedView{{averagingWeight: 0.5}, {diagonalShiftPixels: -v.Shift, averagingWeight: 0.25}, {diagonalShiftPixels: v.Shift, averagingWeight: 0.25}}
	}
	if v.Flip {
		for i := range list {
			list[i].averagingWeight /= 2
			list = append(list, augmentedView{list[i].diagonalShiftPixels, true, list[i].averagingWeight})
		}
	}
	return list
}

// Each calls visit once for each test-time augmentation of an image of shape s,
// with that view's weight in the average. Pixel (y, x) of the view is pixel
// (rows[y], columns[x]) of the original image.
func (v Views) Each(s Shape, visit func(weight float32, rows, columns []int)) {
	for _, view := range v.enumerate() {
		rows, columns := make([]int, s.H), make([]int, s.W)
		for y := range rows {
			rows[y] = view.sourceIndexAfterShift(y, s.H)
		}
		for x := range columns {
			columns[x] = view.sourceIndexAfterShift(x, s.W)
		}
		if view.flipsHorizontally {
			slices.Reverse(columns)
		}
		visit(view.averagingWeight, rows, columns)
	}
}

// sourceIndexAfterShift returns the source row or column for position i of a shifted
// image. The result is clamped to [0, n), which replicates the image's edges.
func (v augmentedView) sourceIndexAfterShift(i, n int) int {
	return min(max(i+v.diagonalShiftPixels, 0), n-1)
}

// transformImage writes the shifted and possibly flipped copy of the image src
// to dst. Both images are [C][H][W] with shape s.
func (v augmentedView) transformImage(dst, src []float32, s Shape) {
	for row := range s.C * s.H {
		y := row % s.H
		from := row - y + v.sourceIndexAfterShift(y, s.H)
		in, out := src[from*s.W:][:s.W], dst[row*s.W:][:s.W]
		for x := range out {
			at := x
			if v.flipsHorizontally {
				at = s.W - 1 - x
			}
			out[at] = in[v.sourceIndexAfterShift(x, s.W)]
		}
	}
}

// A Viewer evaluates a network with test-time augmentation: it runs a Pass on
// each shifted or mirrored view of an image, and averages the outputs. It uses
// the buffers of its Pass, so it is not safe for concurrent use.
type Viewer struct {
	pass                  *Pass
	testTimeAugmentations Views
}

// Viewer returns a Viewer that evaluates with p and with the test-time
// augmentations v.
func (p *Pass) Viewer(v Views) *Viewer { return &Viewer{pass: p, testTimeAugmentations: v} }

// inputFloatsPerExample returns the number of input floats per example that the
// Viewer expects: one image, or the cached features of every augmented view.
func (v *Viewer) inputFloatsPerExample() int {
	size := v.pass.inputShape().Len()
	if v.pass.frozenPrefix.cachedFeatureCut.Operators > 0 && v.testTimeAugmentations != (Views{}) {
		size *= v.testTimeAugmentations.Len()
	}
	return size
}

// applyTestTimeAugmentation returns n images with the view's test-time shift and flip applied.
// If the view changes nothing, it returns images itself.
func (p *Pass) applyTestTimeAugmentation(view augmentedView, images []float32, n int) []float32 {
	if view.diagonalShiftPixels == 0 && !view.flipsHorizontally {
		return images
	}
	in := p.net.inShape
	p.augmentedInputs = floats.Grown(p.augmentedInputs, n*in.Len())
	drawn := p.augmentedInputs
	p.run.pool.Run(n, func(i int) { view.transformImage(drawn[i*in.Len():], images[i*in.Len():], in) })
	return drawn
}

// gatherCachedFeaturesOfView copies the cached features of one augmented view into a
// contiguous batch. features holds all views, in the order [example][view].
func (p *Pass) gatherCachedFeaturesOfView(viewIndex int, features []float32, numExamples int) []float32 {
	size, all := p.inputShape().Len(), len(features)/numExamples
	p.augmentedInputs = floats.Grown(p.augmentedInputs, numExamples*size)
	for i := range numExamples {
		copy(p.augmentedInputs[i*size:][:size], features[i*all+viewIndex*size:])
	}
	return p.augmentedInputs
}

// forwardAveragingViews runs the network on each test-time augmentation of a
// sub-batch. It returns the averaged outputs [N][Classes] and their top-1 and
// top-5 counts, and writes the losses of those averages to losses.
func (p *Pass) forwardAveragingViews(views Views, images []float32, labels []int32, losses []float64) ([]float32, kernels.Hits) {
	n, classes := len(labels), p.net.Classes()
	if views == (Views{}) {
		hits := p.forwardAndLoss(images, labels, losses, nil)
		return p.logits[:n*classes], hits
	}
	p.meanLogitsOverViews = floats.Grown(p.meanLogitsOverViews, n*classes)
	clear(p.meanLogitsOverViews)
	for k, view := range views.enumerate() {
		if p.frozenPrefix.cachedFeatureCut.Operators > 0 {
			p.forwardAndLoss(p.gatherCachedFeaturesOfView(k, images, n), labels, losses, nil)
		} else {
			p.forwardAndLoss(p.applyTestTimeAugmentation(view, images, n), labels, losses, nil)
		}
		for i := range p.meanLogitsOverViews {
			p.meanLogitsOverViews[i] += float32(view.averagingWeight * p.logits[i])
		}
	}
	return p.meanLogitsOverViews, p.run.computeLoss(p.net.computeLoss, classes, p.meanLogitsOverViews, labels, losses, nil)
}
