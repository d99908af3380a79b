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

// A view is one version of an input, with its weight in the average.
type view struct {
	shift  int
	flip   bool
	weight float32
}

// Len returns the number of views. The first is the input itself.
func (v Views) Len() int { return len(v.list()) }

func (v Views) list() []view {
	list := []view{{weight: 1}}
	if v.Shift != 0 {
		list = []view{{weight: 0.5}, {shift: -v.Shift, weight: 0.25}, {shift: v.Shift, weight: 0.25}}
	}
	if v.Flip {
		for i := range list {
			list[i].weight /= 2
			list = append(list, view{list[i].shift, true, list[i].weight})
		}
	}
	return list
}

// Each calls see with the weight of each view of an image, and with the image's rows and columns in
// the order in which the view shows them.
func (v Views) Each(s Shape, see func(weight float32, rows, columns []int)) {
	for _, w := range v.list() {
		rows, columns := make([]int, s.H), make([]int, s.W)
		for y := range rows {
			rows[y] = w.moved(y, s.H)
		}
		for x := range columns {
			columns[x] = w.moved(x, s.W)
		}
		if w.flip {
			slices.Reverse(columns)
		}
		see(w.weight, rows, columns)
	}
}

// moved returns the row or column, out of n, that the shift brings to i.
func (v view) moved(i, n int) int { return min(max(i+v.shift, 0), n-1) }

// write sets dst to the view of the image src.
func (v view) write(dst, src []float32, s Shape) {
	for row := range s.C * s.H {
		y := row % s.H
		from := row - y + v.moved(y, s.H)
		in, out := src[from*s.W:][:s.W], dst[row*s.W:][:s.W]
		for x := range out {
			at := x
			if v.flip {
				at = s.W - 1 - x
			}
			out[at] = in[v.moved(x, s.W)]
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

// size is the number of values that the Viewer takes for an example.
func (v *Viewer) size() int {
	size := v.pass.in().Len()
	if v.pass.front.start.Operators > 0 && v.views != (Views{}) {
		size *= v.views.Len()
	}
	return size
}

// draw returns a view of n images.
func (p *Pass) draw(w view, images []float32, n int) []float32 {
	if w.shift == 0 && !w.flip {
		return images
	}
	in := p.net.in
	p.viewed = floats.Grown(p.viewed, n*in.Len())
	drawn := p.viewed
	p.run.pool.Run(n, func(i int) { w.write(drawn[i*in.Len():], images[i*in.Len():], in) })
	return drawn
}

// gather returns the features of view k from those of all views of n examples.
func (p *Pass) gather(k int, features []float32, n int) []float32 {
	size, all := p.in().Len(), len(features)/n
	p.viewed = floats.Grown(p.viewed, n*size)
	for i := range n {
		copy(p.viewed[i*size:][:size], features[i*all+k*size:])
	}
	return p.viewed
}

// forwardViews computes the mean outputs [N][Classes] of a piece, and their losses.
func (p *Pass) forwardViews(views Views, images []float32, labels []int32, losses []float64) ([]float32, kernels.Hits) {
	n, classes := len(labels), p.net.Classes()
	if views == (Views{}) {
		hits := p.forward(images, labels, losses, nil)
		return p.logits[:n*classes], hits
	}
	p.mean = floats.Grown(p.mean, n*classes)
	clear(p.mean)
	for k, w := range views.list() {
		if p.front.start.Operators > 0 {
			p.forward(p.gather(k, images, n), labels, losses, nil)
		} else {
			p.forward(p.draw(w, images, n), labels, losses, nil)
		}
		for i := range p.mean {
			p.mean[i] += float32(w.weight * p.logits[i])
		}
	}
	return p.mean, p.run.loss(p.net.lossOf, classes, p.mean, labels, losses, nil)
}
