package nn

import (
	"slices"

	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// Views configure test-time augmentation. They are the versions of an input over which an
// evaluation averages the network's outputs, as in airbench (Jordan, "94% on CIFAR-10 in 3.29
// seconds on a single GPU", 2024). The zero value is only the input itself.
type Views struct {
	// Flip adds the mirror image of each view.
	Flip bool
	// Shift adds two views, moved by this many pixels up and down the diagonal, with repeated
	// edges. Together they weigh as much as the input in place.
	Shift int
}

// A augmentedView is one version of an input, with its weight in the average.
type augmentedView struct {
	shiftPixels  int
	flip         bool
	weightInMean float32
}

// Len returns the number of views. The first is the input itself.
func (v Views) Len() int { return len(v.enumerate()) }

func (v Views) enumerate() []augmentedView {
	list := []augmentedView{{weightInMean: 1}}
	if v.Shift != 0 {
		list = []augmentedView{{weightInMean: 0.5}, {shiftPixels: -v.Shift, weightInMean: 0.25}, {shiftPixels: v.Shift, weightInMean: 0.25}}
	}
	if v.Flip {
		for i := range list {
			list[i].weightInMean /= 2
			list = append(list, augmentedView{list[i].shiftPixels, true, list[i].weightInMean})
		}
	}
	return list
}

// Each calls see with the weight of each view of an image, and with the image's rows and columns in
// the order in which the view shows them.
func (v Views) Each(s Shape, see func(weight float32, rows, columns []int)) {
	for _, w := range v.enumerate() {
		rows, columns := make([]int, s.H), make([]int, s.W)
		for y := range rows {
			rows[y] = w.shiftedIndex(y, s.H)
		}
		for x := range columns {
			columns[x] = w.shiftedIndex(x, s.W)
		}
		if w.flip {
			slices.Reverse(columns)
		}
		see(w.weightInMean, rows, columns)
	}
}

// shiftedIndex returns the row or column, out of n, that the shift brings to i.
func (v augmentedView) shiftedIndex(i, n int) int { return min(max(i+v.shiftPixels, 0), n-1) }

// transformImage sets dst to the view of the image src.
func (v augmentedView) transformImage(dst, src []float32, s Shape) {
	for row := range s.C * s.H {
		y := row % s.H
		from := row - y + v.shiftedIndex(y, s.H)
		in, out := src[from*s.W:][:s.W], dst[row*s.W:][:s.W]
		for x := range out {
			at := x
			if v.flip {
				at = s.W - 1 - x
			}
			out[at] = in[v.shiftedIndex(x, s.W)]
		}
	}
}

// A Viewer evaluates with a Pass, and averages the outputs over views.
type Viewer struct {
	pass  *Pass
	views Views
}

// Viewer returns a Viewer that computes with p.
func (p *Pass) Viewer(v Views) *Viewer { return &Viewer{pass: p, views: v} }

// valuesPerExample is the number of values that the Viewer takes for an example.
func (v *Viewer) valuesPerExample() int {
	size := v.pass.inputShape().Len()
	if v.pass.frozenPrefix.startCut.Operators > 0 && v.views != (Views{}) {
		size *= v.views.Len()
	}
	return size
}

// applyView returns a view of n images.
func (p *Pass) applyView(w augmentedView, images []float32, n int) []float32 {
	if w.shiftPixels == 0 && !w.flip {
		return images
	}
	in := p.net.inShape
	p.augmentedInputs = floats.Grown(p.augmentedInputs, n*in.Len())
	drawn := p.augmentedInputs
	p.run.pool.Run(n, func(i int) { w.transformImage(drawn[i*in.Len():], images[i*in.Len():], in) })
	return drawn
}

// gatherViewFeatures returns the features of view k from those of all views of n examples.
func (p *Pass) gatherViewFeatures(k int, features []float32, n int) []float32 {
	size, all := p.inputShape().Len(), len(features)/n
	p.augmentedInputs = floats.Grown(p.augmentedInputs, n*size)
	for i := range n {
		copy(p.augmentedInputs[i*size:][:size], features[i*all+k*size:])
	}
	return p.augmentedInputs
}

// forwardViews computes the mean outputs [N][Classes] of a piece, and their losses.
func (p *Pass) forwardViews(views Views, images []float32, labels []int32, losses []float64) ([]float32, kernels.Hits) {
	n, classes := len(labels), p.net.Classes()
	if views == (Views{}) {
		hits := p.forward(images, labels, losses, nil)
		return p.logits[:n*classes], hits
	}
	p.meanLogitsOverViews = floats.Grown(p.meanLogitsOverViews, n*classes)
	clear(p.meanLogitsOverViews)
	for k, w := range views.enumerate() {
		if p.frozenPrefix.startCut.Operators > 0 {
			p.forward(p.gatherViewFeatures(k, images, n), labels, losses, nil)
		} else {
			p.forward(p.applyView(w, images, n), labels, losses, nil)
		}
		for i := range p.meanLogitsOverViews {
			p.meanLogitsOverViews[i] += float32(w.weightInMean * p.logits[i])
		}
	}
	return p.meanLogitsOverViews, p.run.computeLoss(p.net.computeLoss, classes, p.meanLogitsOverViews, labels, losses, nil)
}
