package nn

import (
	"fmt"
	"sync"

	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// Inference is a network with fixed parameters, prepared for the forward pass alone. Its scores
// have the bits of Viewer.Examine, for any number of images and threads. Goroutines may share it;
// each computes with a Run of its own.
type Inference struct {
	net    *Net
	params []float32
	views  []view

	head     int   // the last operator with weights
	features Shape // its input
	whole    bool  // it sees all pixels at once
	lastMaps int   // the last operator whose input has several pixels, or -1
	// open is the same network without the lanes, if they hide its features or its last maps.
	open func() *Inference
}

// NewInference prepares the network for parameters, which must not change afterwards. Scores and
// features are averaged over the views.
func (n *Net) NewInference(params []float32, views Views) *Inference {
	if len(params) != n.params {
		panic(fmt.Sprintf("nn: %d parameters, want %d", len(params), n.params))
	}
	f := &Inference{net: n, params: params, views: views.list(), lastMaps: -1}
	links := n.mustBind(newBinder(n.options, false)).links
	for i, l := range links {
		if _, aside := l.op.(*auxiliary); l.weighs && !aside {
			f.head = i
		}
		if l.in.pixels() > 1 {
			f.lastMaps = i
		}
	}
	f.features = links[f.head].in
	_, f.whole = links[f.head].op.(*wholeConv)
	if _, hides := links[0].op.(*lanes); hides && min(f.head, f.lastMaps) <= 0 {
		open := *n
		open.options.Freezable = true
		f.open = sync.OnceValue(func() *Inference { return open.NewInference(params, views) })
	}
	return f
}

// FeatureLen returns the number of values that Run.Features gives for an image.
func (f *Inference) FeatureLen() int {
	switch {
	case f.open != nil:
		return f.open().FeatureLen()
	case f.whole:
		return f.features.Len()
	}
	return f.features.C
}

// A Run computes with an Inference. It keeps its buffers, and serves one caller at a time.
type Run struct {
	of           *Inference
	pass         *Pass
	open         *Run // of of.open
	drawn, probe []float32
}

// NewRun returns a Run that computes on pool. Several can share one pool if only one computes at
// a time.
func (f *Inference) NewRun(pool *kernels.Pool) *Run {
	p := f.net.NewPass(pool)
	p.begin(f.params, false)
	return &Run{of: f, pass: p}
}

// AbandonWhen makes r skip all further layers while done is closed. The results of such a call
// mean nothing. Another channel, or nil, makes r usable again.
func (r *Run) AbandonWhen(done <-chan struct{}) { r.pass.AbandonWhen(done) }

// opened returns the Run in which features and last maps are visible.
func (r *Run) opened() *Run {
	if r.of.open == nil {
		return r
	}
	if r.open == nil {
		r.open = r.of.open().NewRun(r.pass.run.pool)
	}
	r.open.AbandonWhen(r.pass.run.done)
	return r.open
}

// Scores computes the scores [N][Classes] of images [N][C][H][W]. Pass.Examine says what they mean.
func (r *Run) Scores(images, scores []float32) {
	r.average(images, scores, len(r.pass.op.links), r.of.net.Classes(), func(y kernels.Maps, n int) []float32 { return y.V })
	r.pass.toScores(scores)
}

// Features computes the input of the last layer with weights, [N][FeatureLen], for images
// [N][C][H][W]. If that layer is a convolution that slides over maps, they are each channel's mean.
func (r *Run) Features(images, features []float32) {
	r = r.opened()
	f, pool := r.of, r.pass.run.pool
	s := f.features
	r.average(images, features, f.head, f.FeatureLen(), func(y kernels.Maps, n int) []float32 {
		r.probe = floats.Grown(r.probe, n*f.FeatureLen())
		if f.whole {
			kernels.MapsToNCHW(pool, n, s.C, s.pixels(), y, r.probe)
		} else {
			all := kernels.Pool2D{C: s.C, H: s.H, W: s.W, KH: s.H, KW: s.W, StrideH: 1, StrideW: 1}
			kernels.AvgPoolForward(pool, all, n, y, kernels.Maps{V: r.probe, Pitch: s.C})
		}
		return r.probe
	})
}

// average runs the operators before end on each view of the images. It writes the mean of what
// vectors makes of their outputs to out, size values for each image.
func (r *Run) average(images, out []float32, end, size int, vectors func(y kernels.Maps, n int) []float32) {
	p, in := r.pass, r.of.net.in
	n := len(out) / size
	if len(out) != n*size || len(images) != n*in.Len() {
		panic(fmt.Sprintf("nn: images of %d values and results of %d, want %v and %d each", len(images), len(out), in, size))
	}
	clear(out)
	for low := 0; low < n; low += p.piece {
		k := min(p.piece, n-low)
		mean := out[low*size:][:k*size]
		for _, w := range r.of.views {
			r.drawn = floats.Grown(r.drawn, k*in.Len())
			for i := range k {
				w.write(example(r.drawn, i, in), example(images, low+i, in), in)
			}
			p.run.n = k
			y, ok := r.forward(0, end, p.reorder(r.drawn))
			if !ok {
				return
			}
			values := vectors(y, k)
			if len(r.of.views) == 1 {
				copy(mean, values)
				continue
			}
			for i := range mean {
				mean[i] += float32(w.weight * values[i])
			}
		}
	}
}

// forward runs operators [first, end), unless the run is abandoned.
func (r *Run) forward(first, end int, x kernels.Maps) (kernels.Maps, bool) {
	p := r.pass
	return p.op.forwardPart(first, end, &p.run, x, p.run.maps(&p.logits, p.net.out))
}
