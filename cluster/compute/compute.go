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

// Computer computes nodes of one job. Its calls must not overlap. It reuses its
// buffers.
type Computer struct {
	job  *state.Job
	net  *nn.Net // the whole network
	form *gradient.Form
	pass *nn.Pass
	feed *feed
	cuts []int

	tutor   tutor
	targets nn.Targets
	answers answers
	scored  func(example int, scores []float32) // answers.put
	scores  *Scores                             // may be nil

	weighedLabels []int32 // see prepareReduction

	// With stages, form and pass are those of the stage of the schedule's step.
	stages []stage
	stage  int
	done   <-chan struct{} // see AbandonWhen
	limit  int             // see LimitEvaluation; 0: none

	keepable    []models.Features
	frontDigest digest.Sum // see frontDigestOf
	forwarded   int        // see Forwarded
	offered     int64      // bytes offered to the feature cache
	features    []float32  // of the block that is computed
	labels      []int32

	halves   [][]float32 // right halves of sums that are rounded, or of a round
	unitCuts []int

	layout  []gradient.Tensor // of the whole network
	replica *optim.Replica    // of the stage; nil until a round needs it

	simulation simulation
}

// New returns a Computer for a job's nodes. It needs exclusive use of pool
// during calls of Node and Rest. net is the recipe's network. lazy is the lazy
// set behind set, or nil if the whole set is in memory. The Computer prefetches
// the shards that lazy needs next. After the context of a lazy set has ended,
// results are invalid. With class weights or balanced sampling, New reads the
// labels of all training examples, until ctx ends.
func New(ctx context.Context, j *state.Job, net *nn.Net, set *core.Set, lazy *core.Lazy, pool *kernels.Pool) (*Computer, error) {
	in, err := models.InputOf(j.Recipe)
	if err != nil {
		return nil, err
	}
	inputs, err := core.NewPreparation(set.Manifest, in, j.Recipe.Augment, j.Recipe.Seed)
	if err != nil {
		return nil, err
	}
	c := assemble(j, net, set, inputs, pool)
	c.feed.job, c.feed.lazy = j.ID, lazy
	if j.Recipe.Simulated() > 0 && failpoint.Speeds() != (failpoint.Speed{}) {
		c.simulation.clock.onAllCores()
		if err := c.feed.simulateSpeeds(ctx); err != nil {
			return nil, err
		}
	}
	if c.frontDigest, err = frontDigestOf(j.Recipe, set.Manifest, in); err != nil {
		return nil, err
	}
	if err := c.prepareClasses(ctx); err != nil {
		return nil, err
	}
	if err := c.prepareReduction(ctx); err != nil {
		return nil, err
	}
	if err := c.prepareStages(net, in); err != nil {
		return nil, err
	}
	return c, c.prepareCuts(net)
}

func assemble(j *state.Job, net *nn.Net, set *core.Set, inputs *core.Preparation, pool *kernels.Pool) *Computer {
	c := &Computer{job: j, net: net, layout: net.Layout(), form: j.Recipe.Form(net.Layout()), pass: net.NewPass(pool), feed: newFeed(j.Recipe, set, inputs, pool)}
	c.scored = c.answers.put
	return c
}

// AbandonWhen makes Node return after the current layer once done is closed, with an invalid
// result. Call it before the first Node.
func (c *Computer) AbandonWhen(done <-chan struct{}) {
	c.done = done
	c.pass.AbandonWhen(done)
}

// LimitEvaluation is nn.Pass.LimitEvaluation for all stages, so training does without SplitMemory
// too. Call it before the first Schedule.
func (c *Computer) LimitEvaluation(examples int) {
	c.limit, c.feed.leastBlock = examples, 0
	c.pass.LimitEvaluation(examples)
}

// Schedule sets the nodes of step t that come next. All of them must have examples.
// The caller then calls Node for each, in this order. Examples prepared for an
// earlier schedule are discarded unless this schedule starts with them.
func (c *Computer) Schedule(t int, nodes []tree.Node) {
	c.enter(t)
	if c.sleeps() {
		microBatches := 0
		for _, n := range nodes {
			microBatches += n.High - n.Low
		}
		c.simulation.scheduled = cmp.Or(c.simulation.evenShare, microBatches)
		return
	}
	c.feed.follow(t, nodes, c.pass.Piece())
}

// GradientLen returns the number of floats in the gradient of node n of step t.
// It is 0 for an evaluation.
func (c *Computer) GradientLen(t int, n tree.Node) int {
	if c.job.Sequence.At(t).Evaluation {
		return 0
	}
	return c.formAt(t).Len(state.ExampleCount(c.job.Sequence, t, n.Low, n.High))
}

// Params returns the parameters of s with which step t computes.
func (c *Computer) Params(s *optim.State, t int) []float32 {
	if c.job.Sequence.At(t).Evaluation {
		return s.Model()
	}
	return s.Params
}

// ComputeBlock computes the schedule's next node. It writes the sum of its examples'
// gradients to grad, in the job's form and without dividing it. grad must have
// length GradientLen. If final is not nil, Node calls it during the computation
// with the index from which on grad is final. If the recipe rounds sums, that
// happens during the node's last unit. A round of local steps writes its
// replicas' changes instead, and does not call final.
//
// An evaluation writes its answers to grad, which is empty or has length
// PredictionsLen. It does not call final.
func (c *Computer) ComputeBlock(params []float32, t int, n tree.Node, grad []float32, final func(from int)) digest.Sums {
	c.pass.StartAt(c.feed.cutAt(t))
	switch {
	case c.job.Sequence.At(t).Blank:
		return digest.Sums{Examples: state.ExampleCount(c.job.Sequence, t, n.Low, n.High)}
	case c.sleeps():
		return c.simulated(t, n, grad, final)
	case c.feed.onlyFetches && c.feed.cutAt(t).Operators == 0:
		return c.atSpeed(t, n, grad, final)
	case c.job.Sequence.At(t).Evaluation:
		failpoint.PassIn(c.job.ID, failpoint.Evaluate)
		return digest.Sums(c.evaluate(params, t, n, grad))
	}
	failpoint.PassIn(c.job.ID, failpoint.Compute)
	if c.job.Recipe.Local() {
		return c.round(params, t, n, grad, 0)
	}
	if c.job.Recipe.BFloat16() {
		return c.rounded(c.pass.Gradient, params, t, n, grad, final)
	}
	b := c.batch(t, n)
	c.toFeatures(params, &b)
	b.Final = final
	return digest.Sums(c.pass.Gradient(params, b, grad))
}

// Rest uses idle time. It prepares the examples that the same plan needs first
// in the next step, until enough returns true. Examples that are not ready then
// are prepared when they are needed.
func (c *Computer) Rest(enough func() bool) { c.feed.rest(enough) }

// Stop cancels the preparation of examples. After it returns, nothing reads the
// data set until the next schedule. It is the only call that may follow a panic.
func (c *Computer) Stop() {
	c.feed.now.over.Store(true) // a node may have left it unfinished
	c.feed.now.beside.Wait()
	c.feed.stop()
}

// batch returns the examples of node n of training step t, which must be the
// schedule's next node.
func (c *Computer) batch(t int, n tree.Node) nn.Batch {
	begin, _ := c.job.Sequence.Positions(t, 0)
	first, end := c.feed.positions(t, n)
	b := nn.Batch{Cuts: c.cutsOf(t, n), Seed: c.job.Recipe.Seed, Step: c.job.Sequence.Overall(t), First: first - begin, Form: c.form}
	if first < end {
		c.next(&b)
	}
	return b
}

// next sets b's examples to those of the schedule's next block.
func (c *Computer) next(b *nn.Batch) {
	p, begin := c.feed.take(), b.First
	b.Images, b.Labels, b.Teaching, b.Scale = p.images, p.labels, p.teaching, c.scaleOf(p)
	if len(p.second) > 0 {
		b.Second = p.second
	}
	b.Ready = func(low, high int) { c.feed.ready(p, low-begin, high-begin) }
}

// evaluate evaluates node n, which must be the schedule's next node, block by
// block. It writes the answers to rows, unless that is empty.
func (c *Computer) evaluate(params []float32, t int, n tree.Node, rows []float32) nn.Sums {
	defer func() { c.answers.rows = nil }()
	cuts := c.cutsOf(t, n)
	_, end := c.feed.positions(t, n)
	return c.pass.Viewer(c.job.Recipe.Views(t)).EvaluateBlocks(params, cuts, func(yield func(nn.Batch) bool) {
		for left := cuts[len(cuts)-1]; left > 0; {
			var b nn.Batch
			c.next(&b)
			c.toFeatures(params, &b)
			if len(rows) > 0 {
				c.answers.rows, c.answers.labels, b.Scored = rows[len(rows)-left*c.job.Recipe.Data.Answers().Row():], b.Labels, c.recording(t, end-left)
			}
			left -= len(b.Labels)
			if !yield(b) {
				return
			}
		}
	})
}

// cutsOf returns the boundaries of the node's micro-batches among its examples.
// The result is valid until the next call.
func (c *Computer) cutsOf(t int, n tree.Node) []int {
	c.cuts = c.job.Sequence.Cuts(c.cuts[:0], t, n.Low, n.High)
	return c.cuts
}
