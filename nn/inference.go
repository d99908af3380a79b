package nn

import (
	"fmt"
	"slices"
	"sync"

	"convoy/internal/numeric/threads"
	"convoy/kernels"
)

// Inference is a network with fixed parameters, prepared for the forward pass only. Its scores
// are bit-identical to those of Viewer.Examine, for any number of images and threads. Goroutines
// may share it; each computes with a Run of its own.
type Inference struct {
	net    *Net
	params []float32
	views  []view

	packers  []packer // own the packed weights that all Runs read; they never compute
	packed   sync.Once
	grouping grouping

	head     int   // the last operator with weights
	features Shape // the shape of the head's input
	whole    bool  // the head is a convolution whose kernel covers its whole input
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
	op, packers := n.planInference()
	f.packers, f.grouping, f.head = packers, newGrouping(op, n.params), op.head()
	if g := &f.grouping; n.options.Int16 {
		g.group = max(g.early, min(g.group, n.integerPiece()))
	}
	links := op.links
	for i, l := range links {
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

// A Run computes with an Inference. It serves one caller at a time, and allocates nothing once its
// buffers have grown.
//
// If there are many images, teams of threads take some of them through the whole network, and wait
// for no other team.
type Run struct {
	of      *Inference
	pool    *kernels.Pool
	engines []*engine // for each team; all but the first are nil until they are used
	open    *Run      // the Run of Inference.open; nil until needed
	done    <-chan struct{}

	// The state of the current call.
	request        request
	images, groups int
}

// NewRun returns a Run that computes on pool. Several can share one pool if only one computes at
// a time. The first call packs the weights, on pool.
func (f *Inference) NewRun(pool *kernels.Pool) *Run {
	f.packed.Do(func() {
		r := &run{pool: pool, params: f.params}
		for _, p := range f.packers {
			if _, ok := p.(sharer); ok {
				p.pack(r)
			}
		}
	})
	r := &Run{of: f, pool: pool, engines: make([]*engine, pool.Threads())}
	r.engines[0] = f.newEngine(pool)
	return r
}

// AbandonWhen makes r skip all further layers while done is closed. The results of such a call
// are undefined. Another channel, or nil, makes r usable again.
func (r *Run) AbandonWhen(done <-chan struct{}) { r.done, r.engines[0].run.done = done, done }

// opened returns the Run in which features and last maps are visible.
func (r *Run) opened() *Run {
	if r.of.open == nil {
		return r
	}
	if r.open == nil {
		r.open = r.of.open().NewRun(r.pool)
	}
	r.open.AbandonWhen(r.done)
	return r.open
}

// Scores computes the scores [N][Classes] of images [N][C][H][W]. Pass.Examine says what they mean.
func (r *Run) Scores(images, scores []float32) {
	op := r.engines[0].op
	r.answer(request{images: images, out: scores, end: len(op.links), size: op.out().C})
	op.toScores(scores)
}

// LossesFor computes the loss of each example from its Scores, bit for bit as Pass.Examine does.
func (r *Run) LossesFor(scores []float32, labels []int32, t Targets, losses []float64) {
	t.Weights = nil
	outputs := slices.Clone(scores)
	r.engines[0].op.toScores(outputs) // which is its own inverse
	r.of.net.lossOf(r.pool, r.of.net.Classes(), outputs, labels, t, losses, nil)
}

// Features computes the embeddings: the input of the last layer with weights, [N][FeatureLen], for
// images [N][C][H][W]. If that layer is a convolution that slides over maps, they are each
// channel's mean.
func (r *Run) Features(images, features []float32) {
	r = r.opened()
	r.answer(request{images: images, out: features, end: r.of.head, size: r.of.FeatureLen(), features: true})
}

func (r *Run) answer(q request) {
	in, g, n := r.of.net.in, r.of.grouping, len(q.out)/q.size
	if len(q.out) != n*q.size || len(q.images) != n*in.Len() {
		panic(fmt.Sprintf("nn: images of %d values and results of %d, want %v and %d each", len(q.images), len(q.out), in, q.size))
	}
	teams := max(min(r.pool.Threads(), n/g.apart), 1)
	r.request, r.images, r.groups = q, n, min((n+teams*g.group-1)/(teams*g.group)*teams, n)
	pool := (*threads.Pool)(r.pool)
	pool.Begin("teams", "")
	pool.Teams(teams, r.groups, (*groupJob)(r))
	r.request, r.engines[0].run.pool = request{}, r.pool
}

// A groupJob computes a group of images per item.
type groupJob Run

func (j *groupJob) Item(pool *threads.Pool, team, i int) {
	if j.engines[team] == nil {
		j.engines[team] = j.of.newEngine((*kernels.Pool)(pool))
	}
	e := j.engines[team]
	e.run.pool, e.run.done = (*kernels.Pool)(pool), j.done
	e.compute(&j.request, i*j.images/j.groups, (i+1)*j.images/j.groups)
}
