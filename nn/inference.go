package nn

import (
	"fmt"
	"slices"
	"sync"

	"convoy/internal/numeric/threads"
	"convoy/kernels"
)

// An Inference is a network with fixed parameters, optimised for the forward
// pass only. Its scores are bit-identical to those of Viewer.Examine, for any
// number of images and threads. Goroutines may share an Inference, but each
// goroutine needs its own Run.
type Inference struct {
	net            *Net
	params         []float32
	augmentedViews []augmentedView

	// opsOwningPackedWeights are operators that own the packed weights, which all
	// Runs share and only read. These operators never run a forward pass
	// themselves.
	opsOwningPackedWeights []weightPacker
	packOnce               sync.Once
	batching               inferenceBatching

	// headNodeIndex is the index of the classifier head: the network's last
	// node that has weights.
	headNodeIndex int
	// headInputShape is the shape of the classifier head's input, from which the
	// embeddings are taken.
	headInputShape Shape
	// headIsFullInputConv is true if the classifier head is a convolution whose
	// kernel covers its whole input.
	headIsFullInputConv bool
	// lastSpatialInputNodeIndex is the index of the network's last node whose input
	// has more than one pixel, or -1 if there is none. Saliency maps are
	// computed on that input.
	lastSpatialInputNodeIndex int
	// featureExposingVariant returns the same network without the fused operator that
	// vectorises the first layers across images. It is nil unless that operator
	// hides the embeddings or the last feature maps, which Run.Features and
	// Run.Evidence need.
	featureExposingVariant func() *Inference
	// onDevice computes the requests if the network has a Device, and is nil otherwise.
	onDevice *deviceInference
}

// NewInference prepares the network for prediction with the given parameters,
// which must not change afterwards. Scores and embeddings are averaged over the
// test-time augmentations in views.
func (n *Net) NewInference(params []float32, views Views) *Inference {
	if len(params) != n.numParams {
		panic(fmt.Sprintf("nn: %d parameters, want %d", len(params), n.numParams))
	}
	f := &Inference{net: n, params: params, augmentedViews: views.enumerate(), lastSpatialInputNodeIndex: -1}
	op, packers := n.buildInferenceOps()
	f.opsOwningPackedWeights, f.batching, f.headNodeIndex = packers, newInferenceBatching(op, n.numParams), op.lastNodeWithWeights()
	if g := &f.batching; n.options.Int16 {
		g.maxLateLayersBatchSize = max(g.earlyLayersBatchSize, min(g.maxLateLayersBatchSize, n.int16SubBatchSize()))
	}
	if n.Device() != nil {
		f.onDevice = newDeviceInference(n, params)
	}
	nodes := op.nodes
	for i, node := range nodes {
		if node.inShape.numPixels() > 1 {
			f.lastSpatialInputNodeIndex = i
		}
	}
	f.headInputShape = nodes[f.headNodeIndex].inShape
	_, f.headIsFullInputConv = nodes[f.headNodeIndex].op.(*fullInputConvOp)
	if _, hides := nodes[0].op.(*imagePerLaneConvsOp); hides && min(f.headNodeIndex, f.lastSpatialInputNodeIndex) <= 0 {
		unfused := *n
		unfused.options.Freezable = true
		f.featureExposingVariant = sync.OnceValue(func() *Inference { return unfused.NewInference(params, views) })
	}
	return f
}

// FeatureLen returns the length of the embedding vector that Run.Features
// computes for one image.
func (inf *Inference) FeatureLen() int {
	switch {
	case inf.featureExposingVariant != nil:
		return inf.featureExposingVariant().FeatureLen()
	case inf.headIsFullInputConv:
		return inf.headInputShape.Len()
	}
	return inf.headInputShape.C
}

// A Run holds the buffers and the thread pool with which one caller runs an
// Inference. It is not safe for concurrent use, and allocates nothing once its
// buffers have grown.
//
// For many images, the pool's threads form teams. Each team takes its own
// images through the whole network, and does not wait for other teams.
type Run struct {
	inference *Inference
	pool      *kernels.Pool
	// engineByThreadTeam holds one inference engine for each thread team. All but the
	// first are nil until their team first runs.
	engineByThreadTeam []*inferenceEngine
	// featureExposingRun runs Inference.featureExposingVariant, the less fused network that
	// exposes embeddings and feature maps. It is nil until it is first needed.
	featureExposingRun *Run
	cancelCh           <-chan struct{}

	// currentRequest holds the input images and the result buffer of the inference
	// call in progress.
	currentRequest             inferenceRequest
	numImages, numImageBatches int
}

// NewRun returns a Run that computes on the thread pool. Several Runs can share
// one pool if only one of them computes at a time. The first call of NewRun
// packs the weights, using pool.
func (inf *Inference) NewRun(pool *kernels.Pool) *Run {
	inf.packOnce.Do(func() {
		r := &runContext{pool: pool, params: inf.params}
		for _, p := range inf.opsOwningPackedWeights {
			if _, ok := p.(packedWeightSharer); ok {
				p.prepareWeights(r)
			}
		}
	})
	r := &Run{inference: inf, pool: pool, engineByThreadTeam: make([]*inferenceEngine, pool.Threads())}
	r.engineByThreadTeam[0] = inf.newEngine(pool)
	return r
}

// AbandonWhen sets the Run's cancellation channel. While done is closed, calls
// skip all remaining layers, and their results are undefined. Setting another
// channel, or nil, makes the Run usable again.
func (r *Run) AbandonWhen(done <-chan struct{}) {
	r.cancelCh, r.engineByThreadTeam[0].run.cancelCh = done, done
}

// selfOrFeatureExposingRun returns a Run that stores the embeddings and the last
// feature maps in memory. That is r itself, unless a fused operator hides those
// values. Then it is a Run of the less fused network.
func (r *Run) selfOrFeatureExposingRun() *Run {
	if r.inference.featureExposingVariant == nil {
		return r
	}
	if r.featureExposingRun == nil {
		r.featureExposingRun = r.inference.featureExposingVariant().NewRun(r.pool)
	}
	r.featureExposingRun.AbandonWhen(r.cancelCh)
	return r.featureExposingRun
}

// Scores computes the class scores [N][Classes] of images [N][C][H][W].
// Pass.Examine defines the scores.
func (r *Run) Scores(images, scores []float32) {
	op := r.engineByThreadTeam[0].ops
	r.runInference(inferenceRequest{images: images, results: scores, endNodeIndex: len(op.nodes), resultsPerImage: op.outShape().C})
	op.negateOutputsIfDistances(scores)
}

// LossesFor computes each example's loss from the class scores that Scores
// returned, and writes it to losses. The losses are bit-identical to those of
// Pass.Examine.
func (r *Run) LossesFor(scores []float32, labels []int32, t Targets, losses []float64) {
	t.Weights = nil
	outputs := slices.Clone(scores)
	// Converting outputs to scores at most negates them, so the same call
	// converts the scores back to outputs.
	r.engineByThreadTeam[0].ops.negateOutputsIfDistances(outputs)
	r.inference.net.computeLoss(r.pool, r.inference.net.Classes(), outputs, labels, t, losses, nil)
}

// Features computes the embeddings [N][FeatureLen] of images [N][C][H][W]. An
// embedding is the input of the network's last layer with weights. If that
// layer is a convolution that slides over feature maps, the embedding is the
// mean of each input channel.
func (r *Run) Features(images, features []float32) {
	r = r.selfOrFeatureExposingRun()
	r.runInference(inferenceRequest{images: images, results: features, endNodeIndex: r.inference.headNodeIndex, resultsPerImage: r.inference.FeatureLen(), wantsEmbeddings: true})
}

func (r *Run) runInference(q inferenceRequest) {
	in, g, n := r.inference.net.inShape, r.inference.batching, len(q.results)/q.resultsPerImage
	if len(q.results) != n*q.resultsPerImage || len(q.images) != n*in.Len() {
		panic(fmt.Sprintf("nn: images of %d values and results of %d, want %v and %d each", len(q.images), len(q.results), in, q.resultsPerImage))
	}
	if device := r.inference.onDevice; device != nil {
		done := device.compute(r, q, n)
		if q.images, q.results, n = q.images[done*in.Len():], q.results[done*q.resultsPerImage:], n-done; n == 0 {
			return
		}
	}
	teams := max(min(r.pool.Threads(), n/g.minImagesPerThreadTeam), 1)
	r.currentRequest, r.numImages, r.numImageBatches = q, n, min((n+teams*g.maxLateLayersBatchSize-1)/(teams*g.maxLateLayersBatchSize)*teams, n)
	pool := (*threads.Pool)(r.pool)
	pool.Begin("teams", "")
	pool.Teams(teams, r.numImageBatches, (*inferenceThreadTeamJob)(r))
	r.currentRequest, r.engineByThreadTeam[0].run.pool = inferenceRequest{}, r.pool
}

// An inferenceThreadTeamJob adapts a Run to threads.TeamJob. Each work item is one group
// of the request's images, which one thread team takes through the network.
type inferenceThreadTeamJob Run

func (j *inferenceThreadTeamJob) Item(pool *threads.Pool, team, i int) {
	if j.engineByThreadTeam[team] == nil {
		j.engineByThreadTeam[team] = j.inference.newEngine((*kernels.Pool)(pool))
	}
	e := j.engineByThreadTeam[team]
	e.run.pool, e.run.cancelCh = (*kernels.Pool)(pool), j.cancelCh
	e.inferImageBatch(nil, &j.currentRequest, i*j.numImages/j.numImageBatches, (i+1)*j.numImages/j.numImageBatches)
}
