package compute

import (
	"cmp"
	"context"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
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
	job *state.Job
	// net is the complete neural network, before any training stage freezes
	// layers.
	net            *nn.Net
	gradientLayout *gradient.Form
	networkPass    *nn.Pass
	loader         *dataLoader
	// microBatchBounds is a reused buffer for the offsets at which the
	// micro-batches of the current batch begin and end.
	microBatchBounds []int
	// sketchBases holds the bases of the low-rank sketches while a training block
	// is computed. It is nil if the gradient has no sketches.
	sketchBases [][]float32

	teacher          teacherRunner
	lossTargets      nn.Targets
	predictionWriter predictionWriter
	// writePrediction is the method value of predictionWriter.writePrediction.
	// It is bound once, so that an evaluation does not allocate a closure for
	// each batch.
	writePrediction func(example int, scores []float32)
	// evalOutputCache stores the network's outputs for each evaluated example. It is
	// nil if the outputs are not kept.
	evalOutputCache *EvaluationOutputCache

	// labelsForWeightedLoss holds the labels of the training split and of its further
	// draws, by split. It is nil unless the loss is a mean weighted by class.
	labelsForWeightedLoss map[string][]int32

	// stages holds the network of each training stage, and is nil for a job
	// without stages. Otherwise gradientLayout and networkPass belong to
	// stages[stageIndex], the stage of the scheduled step.
	stages     []stageNetwork
	stageIndex int
	// cancelCh is closed to abort the running computation after the network's
	// current layer.
	cancelCh <-chan struct{}
	// maxEvalExamples is the maximum number of examples in one forward pass of
	// an evaluation. 0 means no limit.
	maxEvalExamples int

	cacheableFeatures []models.Features
	// featureConfigDigest is the hash of the network's architecture and of the
	// image preprocessing. It is part of the key under which workers exchange
	// cached features.
	featureConfigDigest digest.Sum
	// numFrozenOrTeacherImages counts the images that have run through frozen layers
	// or the teacher network since the last call of Computer.TakeFrozenOrTeacherImageCount.
	numFrozenOrTeacherImages int
	// cacheQuotaBytes is the memory that this Computer adds to its job's quota
	// in the feature cache.
	cacheQuotaBytes int64
	// featureBuffer holds the frozen layers' outputs for the current batch.
	// During a feature extraction, it holds the batch's input images instead.
	featureBuffer []float32
	labelBuffer   []int32

	// rightSubtreeGradientBuffers holds one reused buffer for each depth of the
	// gradient reduction tree. A buffer keeps a right subtree's partial
	// gradient until that is added to the left subtree's.
	rightSubtreeGradientBuffers [][]float32
	bf16MicroBatchBoundsScratch []int

	// paramLayout lists the parameter tensors of the complete network.
	paramLayout []gradient.Tensor
	// localSGDReplica is the copy of the model that runs the inner steps of
	// local SGD. It is nil until the first round in each training stage.
	localSGDReplica *optim.Replica

	simulation simulatedComputeState
}

// New returns a Computer for job j, whose network is net. The Computer needs exclusive use of pool during
// calls of ComputeBlock and Computer.PrefetchWhileIdle.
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
		if err := c.loader.disableDecodingForSimulation(ctx); err != nil {
			return nil, err
		}
	}
	if c.featureConfigDigest, err = featureConfigDigestOf(j.Recipe, set.Manifest, in); err != nil {
		return nil, err
	}
	if err := c.initLossTargets(ctx); err != nil {
		return nil, err
	}
	if err := c.loadLabelsForWeightedLoss(ctx); err != nil {
		return nil, err
	}
	if err := c.initStages(net, in); err != nil {
		return nil, err
	}
	return c, c.initFrozenPrefixCuts(net)
}

func newComputer(j *state.Job, net *nn.Net, set *core.Set, preprocessing *core.Preparation, pool *kernels.Pool) *Computer {
	c := &Computer{job: j, net: net, paramLayout: net.Layout(), gradientLayout: j.Recipe.Form(net.Layout()), networkPass: net.NewPass(pool), loader: newDataLoader(j.Recipe, set, preprocessing, pool)}
	c.writePrediction = c.predictionWriter.writePrediction
	return c
}

// SetCancelChannel sets a cancellation channel. Once done is closed, ComputeBlock returns after the current
// layer with an invalid result. Call SetCancelChannel before the first ComputeBlock.
func (c *Computer) SetCancelChannel(done <-chan struct{}) {
	c.cancelCh = done
	c.networkPass.AbandonWhen(done)
}

// LimitEvaluationBatchSize saves memory by limiting how many examples an evaluation holds at a time, in all
// training stages. Training passes then also do without their optional buffers (see
// nn.Pass.LimitEvaluationBatchSize). Call it before the first Schedule.
func (c *Computer) LimitEvaluationBatchSize(maxExamples int) {
	c.maxEvalExamples, c.loader.minForwardOnlyBatchSize = maxExamples, 0
	c.networkPass.LimitEvaluation(maxExamples)
}

// Schedule tells the data loader which blocks of step t the caller computes next. Every block must have
// examples. The caller must then call ComputeBlock for each block, in this order. Examples that were
// prepared for an earlier schedule are discarded, unless the new schedule starts with the same examples.
func (c *Computer) Schedule(t int, blocks []tree.Node) {
	c.enterStageOfStep(t)
	if c.simulatesWithoutLoadingData() {
		microBatches := 0
		for _, block := range blocks {
			microBatches += block.High - block.Low
		}
		c.simulation.microBatchesInNominalStep = cmp.Or(c.simulation.evenShareMicroBatches, microBatches)
		return
	}
	c.loader.setSchedule(t, blocks, c.networkPass.Piece())
}

// GradientLen returns the number of floats in the partial gradient of a block
// of micro-batches in step t. It is 0 if step t is an evaluation.
func (c *Computer) GradientLen(t int, block tree.Node) int {
	if c.job.StepSequence.At(t).Evaluation {
		return 0
	}
	return c.gradientLayoutForStep(t).Len(state.ExampleCount(c.job.StepSequence, t, block.Low, block.High))
}

// paramsForStep returns the parameters with which step t computes. A training step uses the optimizer's current
// parameters. An evaluation uses those of the model that the job would export (optim.State.Model).
func (c *Computer) paramsForStep(s *optim.State, t int) []float32 {
	if c.job.StepSequence.At(t).Evaluation {
		return s.Model()
	}
	return s.Params
}

// ComputeBlock computes one block (an aligned range of micro-batches) of step
// t from the training state s, and returns its loss and accuracy sums. The block
// must be the next one that Schedule has announced.
//
// A training step writes the sum of the examples' gradients to grad, in the
// job's wire layout (gradient.Form) and without averaging. grad must have
// length GradientLen. If onFinal is not nil, the backward pass calls it
// whenever grad[from:] has become final, so that the caller can start sending.
// If the job rounds gradients to bfloat16, onFinal is called only during the
// block's last micro-batches.
//
// A round of local SGD writes the sum of its replicas' weight changes to grad.
// An evaluation writes its predictions to grad, which must be empty or have
// length PredictionsLen. Neither calls onFinal.
func (c *Computer) ComputeBlock(s *optim.State, t int, block tree.Node, grad []float32, onFinal func(from int)) digest.Sums {
	c.networkPass.StartAt(c.loader.frozenPrefixCutForStep(t))
	switch {
	case c.job.StepSequence.At(t).Blank:
		return digest.Sums{Examples: state.ExampleCount(c.job.StepSequence, t, block.Low, block.High)}
	case c.simulatesWithoutLoadingData():
		return c.simulateBlock(t, block, grad, onFinal)
	case c.loader.skipDecodingForSimulation && c.loader.frozenPrefixCutForStep(t).Operators == 0:
		return c.simulateBlockPerImage(t, block, grad, onFinal)
	}
	params := c.paramsForStep(s, t)
	if c.job.StepSequence.At(t).Evaluation {
		failpoint.PassIn(c.job.ID, failpoint.Evaluate)
		return digest.Sums(c.evaluateBlock(params, t, block, grad))
	}
	failpoint.PassIn(c.job.ID, failpoint.Compute)
	if c.job.Recipe.Local() {
		c.localSGDReplicaForRound(params, t).FollowSchedule(s)
		return c.computeLocalSGDRound(params, t, block, grad, 0)
	}
	c.sketchBases = s.Bases(c.gradientLayout)
	defer func() { c.sketchBases = nil }()
	if c.job.Recipe.BFloat16() {
		return c.computeBlockBF16(c.networkPass.Gradient, params, t, block, grad, onFinal)
	}
	b := c.takeTrainingBatch(t, block)
	c.replaceImagesWithFeatures(params, &b)
	b.Final = onFinal
	return digest.Sums(c.networkPass.Gradient(params, b, grad))
}

// PrefetchWhileIdle uses the worker's idle time to prepare the first batch of the next step,
// assuming that the worker keeps its assigned micro-batches. It returns early
// when shouldStop returns true. The remaining examples are then prepared on
// demand.
func (c *Computer) PrefetchWhileIdle(shouldStop func() bool) {
	c.loader.prepareNextBatchOnPool(shouldStop)
}

// StopDataLoader cancels the data loader's preparation of examples, and waits for its
// background goroutine. Afterwards nothing reads the dataset until the next
// call of Schedule. No other method of the Computer may be called after a
// panic.
func (c *Computer) StopDataLoader() {
	// an aborted computation may have left the data loader's current batch
	// partly prepared
	c.loader.currentBatch.cancelled.Store(true)
	c.loader.currentBatch.backgroundWG.Wait()
	c.loader.discardNextBatch()
}

// takeTrainingBatch returns the examples of a block of micro-batches in
// training step t. The block must be the next one in the data loader's
// schedule.
func (c *Computer) takeTrainingBatch(t int, block tree.Node) nn.Batch {
	begin, _ := c.job.StepSequence.Positions(t, 0)
	first, end := c.loader.exampleRangeOfBlock(t, block)
	b := nn.Batch{Cuts: c.microBatchBoundsOf(t, block), Seed: c.job.Recipe.Seed, Step: c.job.StepSequence.Overall(t), First: first - begin, Form: c.gradientLayout, Bases: c.sketchBases}
	if first < end {
		c.fillBatchFromLoader(&b)
	}
	return b
}

// fillBatchFromLoader takes the next batch from the data loader, and sets b's images and labels to its
// buffers. The buffers are valid only after b.Ready has been called for their examples.
func (c *Computer) fillBatchFromLoader(b *nn.Batch) {
	p, begin := c.loader.takeBatch(), b.First
	b.Images, b.Labels, b.Teaching, b.Scale = p.images, p.labels, p.teacherTargets, c.lossScaleOf(p)
	if len(p.secondLabelsOfMixedImages) > 0 {
		b.Second = p.secondLabelsOfMixedImages
	}
	b.Ready = func(low, high int) { c.loader.ensurePrepared(p, low-begin, high-begin) }
}

// evaluateBlock runs the forward pass for a block of micro-batches, one loader
// batch at a time. The block must be the next one in the data loader's
// schedule. The per-example results go to predictions, unless that slice is
// empty.
func (c *Computer) evaluateBlock(params []float32, t int, block tree.Node, predictions []float32) nn.Sums {
	defer func() { c.predictionWriter.predictions = nil }()
	cuts := c.microBatchBoundsOf(t, block)
	_, end := c.loader.exampleRangeOfBlock(t, block)
	return c.networkPass.Viewer(c.job.Recipe.Views(t)).EvaluateBlocks(params, cuts, func(yield func(nn.Batch) bool) {
		for remaining := cuts[len(cuts)-1]; remaining > 0; {
			var b nn.Batch
			c.fillBatchFromLoader(&b)
			c.replaceImagesWithFeatures(params, &b)
			if len(predictions) > 0 {
				c.predictionWriter.predictions, c.predictionWriter.labels, b.Scored = predictions[len(predictions)-remaining*c.job.Recipe.Data.Answers().Row():], b.Labels, c.evalOutputCallback(t, end-remaining)
			}
			remaining -= len(b.Labels)
			if !yield(b) {
				return
			}
		}
	})
}

// microBatchBoundsOf returns the offsets at which the micro-batches of a block
// begin and end, counted in examples from the start of the block. The result is
// valid until the next call.
func (c *Computer) microBatchBoundsOf(t int, block tree.Node) []int {
	c.microBatchBounds = c.job.StepSequence.Cuts(c.microBatchBounds[:0], t, block.Low, block.High)
	return c.microBatchBounds
}
