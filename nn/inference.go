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
	views  []augmentedView

	weightOwners []weightPacker // own the packed weights that all Runs read; they never compute
	packOnce     sync.Once
	batching     inferenceBatching

	headNodeIndex        int   // the last operator with weights
	featureShape         Shape // the shape of the head's input
	headIsFullInputConv  bool  // the head is a convolution whose kernel covers its whole input
	lastSpatialNodeIndex int   // the last operator whose input has several pixels, or -1
	// unfusedVariant is the same network without the lanes, if they hide its features or its last maps.
	unfusedVariant func() *Inference
}

// NewInference prepares the network for parameters, which must not change afterwards. Scores and
// features are averaged over the views.
func (n *Net) NewInference(params []float32, views Views) *Inference {
	if len(params) != n.numParams {
		panic(fmt.Sprintf("nn: %d parameters, want %d", len(params), n.numParams))
	}
	f := &Inference{net: n, params: params, views: views.enumerate(), lastSpatialNodeIndex: -1}
	op, packers := n.planInference()
	f.weightOwners, f.batching, f.headNodeIndex = packers, newInferenceBatching(op, n.numParams), op.lastWeightedNode()
	if g := &f.batching; n.options.Int16 {
		g.maxLateBatchSize = max(g.earlyBatchSize, min(g.maxLateBatchSize, n.int16SubBatchSize()))
	}
	links := op.nodes
	for i, node := range links {
		if node.inShape.numPixels() > 1 {
			f.lastSpatialNodeIndex = i
		}
	}
	f.featureShape = links[f.headNodeIndex].inShape
	_, f.headIsFullInputConv = links[f.headNodeIndex].op.(*fullInputConvOp)
	if _, hides := links[0].op.(*simdLanesOp); hides && min(f.headNodeIndex, f.lastSpatialNodeIndex) <= 0 {
		unfused := *n
		unfused.options.Freezable = true
		f.unfusedVariant = sync.OnceValue(func() *Inference { return unfused.NewInference(params, views) })
	}
	return f
}

// FeatureLen returns the number of values that Run.Features gives for an image.
func (f *Inference) FeatureLen() int {
	switch {
	case f.unfusedVariant != nil:
		return f.unfusedVariant().FeatureLen()
	case f.headIsFullInputConv:
		return f.featureShape.Len()
	}
	return f.featureShape.C
}

// A Run computes with an Inference. It serves one caller at a time, and allocates nothing once its
// buffers have grown.
//
// If there are many images, teams of threads take some of them through the whole network, and wait
// for no other team.
type Run struct {
	inference   *Inference
	pool        *kernels.Pool
	teamEngines []*inferenceEngine // for each team; all but the first are nil until they are used
	unfusedRun  *Run               // the Run of Inference.unfusedVariant; nil until needed
	cancelCh    <-chan struct{}

	// The state of the current call.
	request                   inferenceRequest
	numImages, numImageGroups int
}

// NewRun returns a Run that computes on pool. Several can share one pool if only one computes at
// a time. The first call packs the weights, on pool.
func (f *Inference) NewRun(pool *kernels.Pool) *Run {
	f.packOnce.Do(func() {
		r := &runContext{pool: pool, params: f.params}
		for _, p := range f.weightOwners {
			if _, ok := p.(packedWeightSharer); ok {
				p.packWeights(r)
			}
		}
	})
	r := &Run{inference: f, pool: pool, teamEngines: make([]*inferenceEngine, pool.Threads())}
	r.teamEngines[0] = f.newEngine(pool)
	return r
}

// AbandonWhen makes r skip all further layers while done is closed. The results of such a call
// are undefined. Another channel, or nil, makes r usable again.
func (r *Run) AbandonWhen(done <-chan struct{}) {
	r.cancelCh, r.teamEngines[0].run.cancelCh = done, done
}

// runExposingFeatures returns the Run in which features and last maps are visible.
func (r *Run) runExposingFeatures() *Run {
	if r.inference.unfusedVariant == nil {
		return r
	}
	if r.unfusedRun == nil {
		r.unfusedRun = r.inference.unfusedVariant().NewRun(r.pool)
	}
	r.unfusedRun.AbandonWhen(r.cancelCh)
	return r.unfusedRun
}

// Scores computes the scores [N][Classes] of images [N][C][H][W]. Pass.Examine says what they mean.
func (r *Run) Scores(images, scores []float32) {
	op := r.teamEngines[0].ops
	r.serveRequest(inferenceRequest{images: images, results: scores, endNodeIndex: len(op.nodes), resultsPerImage: op.outShape().C})
	op.outputsToScores(scores)
}

// LossesFor computes the loss of each example from its Scores, bit for bit as Pass.Examine does.
func (r *Run) LossesFor(scores []float32, labels []int32, t Targets, losses []float64) {
	t.Weights = nil
	outputs := slices.Clone(scores)
	r.teamEngines[0].ops.outputsToScores(outputs) // which is its own inverse
	r.inference.net.computeLoss(r.pool, r.inference.net.Classes(), outputs, labels, t, losses, nil)
}

// Features computes the embeddings: the input of the last layer with weights, [N][FeatureLen], for
// images [N][C][H][W]. If that layer is a convolution that slides over maps, they are each
// channel's mean.
func (r *Run) Features(images, features []float32) {
	r = r.runExposingFeatures()
	r.serveRequest(inferenceRequest{images: images, results: features, endNodeIndex: r.inference.headNodeIndex, resultsPerImage: r.inference.FeatureLen(), wantsFeatures: true})
}

func (r *Run) serveRequest(q inferenceRequest) {
	in, g, n := r.inference.net.inShape, r.inference.batching, len(q.results)/q.resultsPerImage
	if len(q.results) != n*q.resultsPerImage || len(q.images) != n*in.Len() {
		panic(fmt.Sprintf("nn: images of %d values and results of %d, want %v and %d each", len(q.images), len(q.results), in, q.resultsPerImage))
	}
	teams := max(min(r.pool.Threads(), n/g.minImagesPerTeam), 1)
	r.request, r.numImages, r.numImageGroups = q, n, min((n+teams*g.maxLateBatchSize-1)/(teams*g.maxLateBatchSize)*teams, n)
	pool := (*threads.Pool)(r.pool)
	pool.Begin("teams", "")
	pool.Teams(teams, r.numImageGroups, (*imageGroupJob)(r))
	r.request, r.teamEngines[0].run.pool = inferenceRequest{}, r.pool
}

// A imageGroupJob computes a group of images per item.
type imageGroupJob Run

func (j *imageGroupJob) Item(pool *threads.Pool, team, i int) {
	if j.teamEngines[team] == nil {
		j.teamEngines[team] = j.inference.newEngine((*kernels.Pool)(pool))
	}
	e := j.teamEngines[team]
	e.run.pool, e.run.cancelCh = (*kernels.Pool)(pool), j.cancelCh
	e.computeImageGroup(&j.request, i*j.numImages/j.numImageGroups, (i+1)*j.numImages/j.numImageGroups)
}
