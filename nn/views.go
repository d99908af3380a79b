package nn

import (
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

// write sets dst to the view of the image src.
func (v view) write(dst, src []float32, s Shape) {
	for row := range s.C * s.H {
		y := row % s.H
		from := row - y + min(max(y+v.shift, 0), s.H-1)
		in, out := src[from*s.W:][:s.W], dst[row*s.W:][:s.W]
		for x := range out {
			at := x
			if v.flip {
				at = s.W - 1 - x
			}
			out[at] = in[min(max(x+v.shift, 0), s.W-1)]
		}
	}
}

// A Viewer evaluates with a Pass, and averages the outputs over views.
type Viewer struct {
	pass         *Pass
	views        Views
	images, mean []float32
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
func (v *Viewer) draw(w view, images []float32, n int) []float32 {
	if w.shift == 0 && !w.flip {
		return images
	}
	in := v.pass.net.in
	v.images = floats.Grown(v.images, n*in.Len())
	drawn := v.images
	v.pass.run.pool.Run(n, func(i int) { w.write(drawn[i*in.Len():], images[i*in.Len():], in) })
	return drawn
}

// gather returns the features of view k from those of all views of n examples.
func (v *Viewer) gather(k int, features []float32, n int) []float32 {
	size, all := v.pass.in().Len(), v.size()
	v.images = floats.Grown(v.images, n*size)
	for i := range n {
		copy(v.images[i*size:][:size], features[i*all+k*size:])
	}
	return v.images
}

// forward computes the mean outputs [N][Classes] of at most Piece examples, and their losses.
func (v *Viewer) forward(images []float32, labels []int32, losses []float64) ([]float32, kernels.Hits) {
	p, n := v.pass, len(labels)
	classes := p.net.Classes()
	if v.views == (Views{}) {
		hits := p.forward(images, labels, losses, nil)
		return p.logits[:n*classes], hits
	}
	v.mean = floats.Grown(v.mean, n*classes)
	clear(v.mean)
	for k, w := range v.views.list() {
		if p.front.start.Operators > 0 {
			p.forward(v.gather(k, images, n), labels, losses, nil)
		} else {
			p.forward(v.draw(w, images, n), labels, losses, nil)
		}
		for i := range v.mean {
			v.mean[i] += float32(w.weight * p.logits[i])
		}
	}
	return v.mean, p.run.loss(p.net.lossOf, classes, v.mean, labels, losses, nil)
}
