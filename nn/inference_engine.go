package nn

import (
	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// An engine is one plan of an Inference with its buffers. It computes on one pool.
type engine struct {
	of  *Inference
	op  *chain
	run run

	drawn, images []float32 // a view of some images, and the same as maps
	gathered      []float32 // the input of the late operators, or of a probe
	out           []float32
}

func (f *Inference) newEngine(pool *kernels.Pool) *engine {
	op, packers := f.net.planInference()
	e := &engine{of: f, op: op, run: run{pool: pool, params: f.params}}
	for i, p := range packers {
		borrow(p, f.packers[i], &e.run)
	}
	return e
}

// planInference returns the operators for the forward pass only, and those among them that prepare
// weights, in the same order in every call. Nothing reads a map after the next operator, so all
// chains of one depth write into the same few buffers, which stay in the cache.
func (n *Net) planInference() (op *chain, packers []packer) {
	type buffers struct {
		sides    [2][]float32 // for the outputs of operators, in turn
		shortcut []float32
	}
	var depths []*buffers
	op = n.plan(forInference)
	op.walk(func(c *chain) {
		if c.depth == len(depths) {
			depths = append(depths, &buffers{})
		}
		own, side := depths[c.depth], 0
		for i, l := range c.links {
			if c.buffers(i) {
				l.buffer, side = &own.sides[side], side^1
			}
			switch op := l.op.(type) {
			case *residual:
				op.buffer = &own.shortcut
			case *auxiliary:
				l.inner = nil // only backward runs it
			case packer:
				packers = append(packers, op)
			}
		}
	})
	return op, packers
}

// A request is what a call of a Run asks for: size values for each image, from the output of the
// operators before end.
type request struct {
	images, out []float32
	end, size   int
	features    bool
}

// compute answers a request for images [low, high), which are at most a group.
func (e *engine) compute(q *request, low, high int) {
	f, size := e.of, e.of.net.in.Len()
	mean := q.out[low*q.size : high*q.size]
	clear(mean)
	for _, w := range f.views {
		y, ok := e.stages(w, q.images[low*size:high*size], high-low, q.end)
		if !ok {
			return
		}
		if q.features {
			y = e.features(y)
		}
		if len(f.views) == 1 {
			copy(mean, y.V)
			return
		}
		for i := range mean {
			mean[i] += float32(w.weight * y.V[i])
		}
	}
}

// stages runs the operators before end on a view of n images: the early ones on a few images at a
// time, and the late ones on all.
func (e *engine) stages(w view, images []float32, n, end int) (kernels.Maps, bool) {
	g, size := e.of.grouping, e.of.net.in.Len()
	if n <= g.early {
		return e.forward(0, end, n, e.input(w, images, n))
	}
	late := min(g.late, end)
	s := e.op.shapeAt(late)
	e.run.n = n
	all := e.run.maps(&e.gathered, s)
	for low := 0; low < n; low += g.early {
		k := min(g.early, n-low)
		y, ok := e.forward(0, late, k, e.input(w, images[low*size:][:k*size], k))
		if !ok {
			return y, false
		}
		copy(all.V[low*s.Len():], y.V[:k*s.Len()])
	}
	return e.forward(late, end, n, all)
}

// shapeAt returns the shape between operators i−1 and i.
func (c *chain) shapeAt(i int) Shape {
	if i == len(c.links) {
		return c.out()
	}
	return c.links[i].in
}

// input returns a view of n images as the first operator takes it.
func (e *engine) input(w view, images []float32, n int) kernels.Maps {
	in := e.of.net.in
	if w.shift != 0 || w.flip {
		e.drawn = floats.Grown(e.drawn, len(images))
		for i := range n {
			w.write(example(e.drawn, i, in), example(images, i, in), in)
		}
		images = e.drawn
	}
	e.run.n = n
	return e.op.reorder(&e.run, images, &e.images)
}

// forward runs operators [first, end) on n images, unless the run is abandoned.
func (e *engine) forward(first, end, n int, x kernels.Maps) (kernels.Maps, bool) {
	e.run.n = n
	return e.op.forwardPart(first, end, &e.run, x, e.run.maps(&e.out, e.op.out()))
}

// features turns the input of the last layer with weights into vectors.
func (e *engine) features(x kernels.Maps) kernels.Maps {
	r, s := &e.run, e.of.features
	y := r.maps(&e.out, Shape{e.of.FeatureLen(), 1, 1})
	if e.of.whole {
		kernels.MapsToNCHW(r.pool, r.n, s.C, s.pixels(), x, y.V)
	} else {
		kernels.AvgPoolForward(r.pool, globalPooling(s), r.n, x, y)
	}
	return y
}
