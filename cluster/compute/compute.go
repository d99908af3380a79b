package compute

import (
	"cmp"
	"context"

	"convoy/cluster/state"
	"convoy/data/core"
	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/failpoint"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
	"convoy/optim"
)

// A Computer computes partial gradients and evaluation results for one job, one block of micro-batches at
// a time. The caller announces the blocks of a step with Schedule, and then calls ComputeBlock for each
// block in the same order.
//
// A Computer has no lock and reuses its buffers, so calls must not overlap.
type Computer struct {
	job              *state.Job
	net              *nn.Net // the complete network, before any training stage freezes layers
	gradientForm     *gradient.Form
	pass             *nn.Pass
	loader           *dataLoader
	microBatchBounds []int // a reused buffer for the micro-batch boundaries of the current batch

	teacher          teacherRunner
	targets          nn.Targets
	predictionWriter predictionWriter
	writePrediction  func(example int, scores []float32) // predictionWriter.writePrediction, bound once to avoid allocations
	scoreCache       *Scores                             // receives the network's outputs in evaluations; may be nil

	lossWeightLabels []int32 // the labels of all training examples; nil unless the loss is a weighted mean

	// If the job has several training stages, gradientForm and pass belong to stages[stageIndex], the
	// stage of the scheduled step. stages is nil for a job without stages.
	stages          []stageNetwork
	stageIndex      int
	abandonCh       <-chan struct{} // closed to abort the computation after the current layer
	maxEvalExamples int             // the maximum number of examples in one evaluation pass; 0 means no limit

	cacheableFeatures   []models.Features
	featureConfigDigest digest.Sum // the hash of the architecture and the preprocessing; part of each feature key
	forwardedImages     int        // images run through frozen layers or the teacher since the count was last read
	cacheQuotaBytes     int64      // the memory that this Computer contributes to the feature cache
	featureBuffer       []float32  // the features, or during feature extraction the images, of the current batch
	labelBuffer         []int32

	rightChildBuffers    [][]float32 // the partial gradients of right children in the summation tree, by depth
	unitMicroBatchBounds []int

	paramLayout  []gradient.Tensor // the parameter tensors of the complete network
	localReplica *optim.Replica    // the local SGD replica of the current stage; nil until a round needs it

	simulation simulation
}

// New returns a Computer for job j, whose network is net. The Computer needs exclusive use of pool during
// calls of ComputeBlock and Computer.Rest.
//
// lazy is the lazily loaded dataset behind set, or nil if the complete dataset is in memory. The Computer
// prefetches the shards that lazy needs next. Results are invalid after the context of lazy has ended.
// If the job uses class weights or balanced sampling, New reads the labels of all training examples.
// Cancelling ctx aborts that read.
func New(ctx context.Context, j *state.Job, net *nn.Net, set *core.Set, lazy *core.Lazy, pool *kernels.Pool) (*Computer, error) {
	in, err := models.InputOf(j.Recipe)
	if err != nil {
		return nil, err
	}
	inputs, err := core.NewPreparation(set.Manifest, in, j.Recipe.Augment, j.Recipe.Seed)
	if err != nil {
		return nil, err
	}
	c := newComputer(j, net, set, inputs, pool)
	c.loader.jobID, c.loader.lazyDataset = j.ID, lazy
	if j.Recipe.Simulated() > 0 && failpoint.Speeds() != (failpoint.Speed{}) {
		c.simulation.clock.enableCPUContention()
		if err := c.loader.enableFetchOnly(ctx); err != nil {
			return nil, err
		}
	}
	if c.featureConfigDigest, err = featureConfigDigestOf(j.Recipe, set.Manifest, in); err != nil {
		return nil, err
	}
	if err := c.initTargets(ctx); err != nil {
		return nil, err
	}
	if err := c.initLossReduction(ctx); err != nil {
		return nil, err
	}
	if err := c.initStages(net, in); err != nil {
		return nil, err
	}
	return c, c.initCuts(net)
}

func newComputer(j *state.Job, net *nn.Net, set *core.Set, inputs *core.Preparation, pool *kernels.Pool) *Computer {
	c := &Computer{job: j, net: net, paramLayout: net.Layout(), gradientForm: j.Recipe.Form(net.Layout()), pass: net.NewPass(pool), loader: newDataLoader(j.Recipe, set, inputs, pool)}
	c.writePrediction = c.predictionWriter.writePrediction
	return c
}

// AbandonWhen sets a cancellation channel. Once done is closed, ComputeBlock returns after the current
// layer with an invalid result. Call AbandonWhen before the first ComputeBlock.
func (c *Computer) AbandonWhen(done <-chan struct{}) {
	c.abandonCh = done
	c.pass.AbandonWhen(done)
}

// LimitEvaluation saves memory by limiting how many examples an evaluation holds at a time, in all training
// stages. Training passes then also do without their optional buffers (see nn.Pass.LimitEvaluation).
// Call it before the first Schedule.
func (c *Computer) LimitEvaluation(examples int) {
	c.maxEvalExamples, c.loader.minForwardBatchSize = examples, 0
	c.pass.LimitEvaluation(examples)
}

// Schedule tells the data loader which blocks of step t the caller computes next. Every block must have
// examples. The caller must then call ComputeBlock for each block, in this order. Examples that were
// prepared for an earlier schedule are discarded, unless the new schedule starts with the same examples.
func (c *Computer) Schedule(t int, blocks []tree.Node) {
	c.enterStage(t)
	if c.simulatesWholeSteps() {
		microBatches := 0
		for _, n := range blocks {
			microBatches += n.High - n.Low
		}
		c.simulation.microBatchesPerStepTime = cmp.Or(c.simulation.evenShareMicroBatches, microBatches)
		return
	}
	c.loader.setSchedule(t, blocks, c.pass.Piece())
}

// GradientLen returns the number of floats in the partial gradient of block n of step t.
// It is 0 for an evaluation.
func (c *Computer) GradientLen(t int, n tree.Node) int {
	if c.job.StepSequence.At(t).Evaluation {
		return 0
	}
	return c.gradientFormAt(t).Len(state.ExampleCount(c.job.StepSequence, t, n.Low, n.High))
}

// Params returns the parameters with which step t computes. A training step uses the optimizer's current
// parameters. An evaluation uses those of the model that the job would export (optim.State.Model).
func (c *Computer) Params(s *optim.State, t int) []float32 {
	if c.job.StepSequence.At(t).Evaluation {
		return s.Model()
	}
	return s.Params
}

// ComputeBlock computes block n of step t, which must be the next scheduled block, and returns its loss
// and accuracy sums.
//
// A training step writes the sum of the examples' gradients to grad, in the job's wire layout
// (gradient.Form) and without averaging. grad must have length GradientLen. If onFinal is not nil, the
// backward pass calls it whenever grad[from:] has become final, so that the caller can start sending. If
// the job rounds gradients to bfloat16, onFinal is called only during the block's last micro-batches.
//
// A round of local SGD writes the sum of its replicas' weight changes to grad. An evaluation writes its
// predictions to grad, which must be empty or have length PredictionsLen. Neither calls onFinal.
func (c *Computer) ComputeBlock(params []float32, t int, n tree.Node, grad []float32, onFinal func(from int)) digest.Sums {
	c.pass.StartAt(c.loader.cutAt(t))
	switch {
	case c.job.StepSequence.At(t).Blank:
		return digest.Sums{Examples: state.ExampleCount(c.job.StepSequence, t, n.Low, n.High)}
	case c.simulatesWholeSteps():
		return c.simulateBlock(t, n, grad, onFinal)
	case c.loader.fetchOnly && c.loader.cutAt(t).Operators == 0:
		return c.simulateBlockAtSpeed(t, n, grad, onFinal)
	case c.job.StepSequence.At(t).Evaluation:
		failpoint.PassIn(c.job.ID, failpoint.Evaluate)
		return digest.Sums(c.evaluateBlock(params, t, n, grad))
	}
	failpoint.PassIn(c.job.ID, failpoint.Compute)
	if c.job.Recipe.Local() {
		return c.computeRound(params, t, n, grad, 0)
	}
	if c.job.Recipe.BFloat16() {
		return c.computeBlockBF16(c.pass.Gradient, params, t, n, grad, onFinal)
	}
	b := c.takeTrainingBatch(t, n)
	c.replaceImagesWithFeatures(params, &b)
	b.Final = onFinal
	return digest.Sums(c.pass.Gradient(params, b, grad))
}

// Rest uses the worker's idle time to prepare the first batch of the next step, assuming that the worker
// keeps its blocks. It returns early when shouldStop returns true. The remaining examples are then
// prepared on demand.
func (c *Computer) Rest(shouldStop func() bool) { c.loader.prefetchNextBatch(shouldStop) }

// Stop cancels the preparation of examples and waits for the background goroutine. After Stop returns,
// nothing reads the dataset until the next Schedule. Stop is the only method that may follow a panic.
func (c *Computer) Stop() {
	c.loader.currentBatch.cancelled.Store(true) // an aborted block may have left the current batch partly prepared
	c.loader.currentBatch.backgroundWG.Wait()
	c.loader.discardNextBatch()
}

// takeTrainingBatch returns the examples of block n of training step t. The block must be the next one in
// the schedule.
func (c *Computer) takeTrainingBatch(t int, n tree.Node) nn.Batch {
	begin, _ := c.job.StepSequence.Positions(t, 0)
	first, end := c.loader.blockPositions(t, n)
	b := nn.Batch{Cuts: c.microBatchBoundsOf(t, n), Seed: c.job.Recipe.Seed, Step: c.job.StepSequence.Overall(t), First: first - begin, Form: c.gradientForm}
	if first < end {
		c.takeNextInputs(&b)
	}
	return b
}

// takeNextInputs takes the next batch from the data loader, and sets b's images and labels to its buffers.
// The buffers are valid only after b.Ready has been called for their examples.
func (c *Computer) takeNextInputs(b *nn.Batch) {
	p, begin := c.loader.takeBatch(), b.First
	b.Images, b.Labels, b.Teaching, b.Scale = p.images, p.labels, p.teacherTargets, c.lossScaleOf(p)
	if len(p.secondLabels) > 0 {
		b.Second = p.secondLabels
	}
	b.Ready = func(low, high int) { c.loader.ensurePrepared(p, low-begin, high-begin) }
}

// evaluateBlock runs the forward pass for block n, one loader batch at a time. The block must be the next
// one in the schedule. The per-example results go to predictions, unless that slice is empty.
func (c *Computer) evaluateBlock(params []float32, t int, n tree.Node, predictions []float32) nn.Sums {
	defer func() { c.predictionWriter.predictions = nil }()
	cuts := c.microBatchBoundsOf(t, n)
	_, end := c.loader.blockPositions(t, n)
	return c.pass.Viewer(c.job.Recipe.Views(t)).EvaluateBlocks(params, cuts, func(yield func(nn.Batch) bool) {
		for remaining := cuts[len(cuts)-1]; remaining > 0; {
			var b nn.Batch
			c.takeNextInputs(&b)
			c.replaceImagesWithFeatures(params, &b)
			if len(predictions) > 0 {
				c.predictionWriter.predictions, c.predictionWriter.labels, b.Scored = predictions[len(predictions)-remaining*c.job.Recipe.Data.Answers().Row():], b.Labels, c.scoreCallback(t, end-remaining)
			}
			remaining -= len(b.Labels)
			if !yield(b) {
				return
			}
		}
	})
}

// microBatchBoundsOf returns the offsets at which the micro-batches of block n begin and end, counted in
// examples from the start of the block. The result is valid until the next call.
func (c *Computer) microBatchBoundsOf(t int, n tree.Node) []int {
	c.microBatchBounds = c.job.StepSequence.Cuts(c.microBatchBounds[:0], t, n.Low, n.High)
	return c.microBatchBounds
}
