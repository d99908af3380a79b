package kernels

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A perGroupConvolution computes a grouped convolution as one independent convolution for each group.
// Each group uses a channel window of x and of y, and its own rows of the weights. It handles the cases
// that package interleaved does not: wide groups, and groups that use Winograd's algorithm or integers.
type perGroupConvolution struct {
	groupShape        tensor.Conv
	numGroups         int
	newGroupAlgorithm func(s tensor.Conv) convAlgorithm
	groupAlgorithms   []convAlgorithm // has only the first group's algorithm until planAllGroups runs
	currentCall       groupedConvArgs
}

// groupedConvArgs holds the arguments of the running call of a grouped convolution, and the function that
// executes the call for one group.
type groupedConvArgs struct {
	computeGroup          func(g *perGroupConvolution, p *threads.Pool, group int)
	groupPartition        split.Partition // assigns a range of convolution groups to each task
	numExamples           int
	x, yOrGy, gx          tensor.Maps // the input; the output, or in Backward its gradient; the input gradient
	epilogue              tensor.Epilogue
	microBatchCuts        []int
	weightsOrGradient, gb []float32 // the weights in Pack, or their gradient in Backward; the bias gradient
	packForBackward       bool      // Pack must also pack the weights for the backward-data pass
}

// newPerGroupConvolution plans the grouped convolution s. choose returns the algorithm for one group.
func newPerGroupConvolution(s tensor.Conv, choose func(s tensor.Conv) convAlgorithm) convAlgorithm {
	return &perGroupConvolution{groupShape: s.SingleGroupShape(), numGroups: s.Groups, newGroupAlgorithm: choose, groupAlgorithms: []convAlgorithm{choose(s.SingleGroupShape())}}
}

// planAllGroups returns the algorithm of each convolution group, and first creates the missing ones.
func (g *perGroupConvolution) planAllGroups() []convAlgorithm {
	for len(g.groupAlgorithms) < g.numGroups {
		g.groupAlgorithms = append(g.groupAlgorithms, g.newGroupAlgorithm(g.groupShape))
	}
	return g.groupAlgorithms
}

func (g *perGroupConvolution) Name() string { return g.groupAlgorithms[0].Name() }

func (g *perGroupConvolution) QuantisedPasses() (bool, bool, bool) {
	return g.groupAlgorithms[0].QuantisedPasses()
}

// runAllGroups executes a call for every convolution group. If the groups divide well among the threads,
// each thread takes whole groups. Otherwise the groups run one after another, each on all threads.
func (g *perGroupConvolution) runAllGroups(p *threads.Pool, call groupedConvArgs) {
	g.currentCall = call
	n, threads := len(g.planAllGroups()), p.Threads()
	if threads > 1 && n >= 4 && split.IsLoadBalanced(n, threads) {
		g.currentCall.groupPartition = split.Partition{NumItems: n, NumParts: min(n, threads)}
		p.Run(g.currentCall.groupPartition.NumParts, g)
	} else {
		for i := range n {
			call.computeGroup(g, p, i)
		}
	}
	g.currentCall = groupedConvArgs{}
}

// Do computes one task's range of convolution groups on the calling thread.
func (g *perGroupConvolution) Do(th *threads.Thread, task int) {
	for i := g.currentCall.groupPartition.PartStart(task); i < g.currentCall.groupPartition.PartStart(task+1); i++ {
		g.currentCall.computeGroup(g, th.Alone(), i)
	}
}

func (g *perGroupConvolution) Pack(p *threads.Pool, w []float32, backward bool) {
	g.runAllGroups(p, groupedConvArgs{computeGroup: (*perGroupConvolution).packGroup, weightsOrGradient: w, packForBackward: backward})
}

func (g *perGroupConvolution) packGroup(p *threads.Pool, group int) {
	g.groupAlgorithms[group].Pack(p, tensor.NthSlice(g.currentCall.weightsOrGradient, group, g.groupShape.NumWeights()), g.currentCall.packForBackward)
}

func (g *perGroupConvolution) Forward(p *threads.Pool, n int, x strips.ConvInput, e tensor.Epilogue, y strips.ConvOutput) {
	if n > 0 { // tensor.Maps.ChannelWindow would panic on the empty maps of an empty batch
		g.runAllGroups(p, groupedConvArgs{computeGroup: (*perGroupConvolution).forwardGroup, numExamples: n, x: x.Maps, yOrGy: y.Maps, epilogue: e})
	}
}

func (g *perGroupConvolution) forwardGroup(p *threads.Pool, group int) {
	c, e := &g.currentCall, g.currentCall.epilogue
	if e.Bias != nil {
		e.Bias = e.Bias[group*g.groupShape.O:]
	}
	if e.Residual.V != nil {
		e.Residual = e.Residual.ChannelWindow(group * g.groupShape.O)
	}
	g.groupAlgorithms[group].Forward(p, c.numExamples, strips.ConvInput{Maps: c.x.ChannelWindow(group * g.groupShape.C)}, e, strips.ConvOutput{Maps: c.yOrGy.ChannelWindow(group * g.groupShape.O)})
}

func (g *perGroupConvolution) Backward(p *threads.Pool, n int, x, gy strips.ConvInput, cuts []int, gw, gb []float32, gx strips.ConvOutput, add bool) {
	if n > 0 {
		g.runAllGroups(p, groupedConvArgs{
			computeGroup: (*perGroupConvolution).backwardGroup, numExamples: n, x: x.Maps, yOrGy: gy.Maps, gx: gx.Maps,
			epilogue: tensor.Epilogue{Accumulate: add}, microBatchCuts: cuts, weightsOrGradient: gw, gb: gb,
		})
	}
}

func (g *perGroupConvolution) backwardGroup(p *threads.Pool, group int) {
	c := g.currentCall
	if c.weightsOrGradient != nil {
		c.x, c.weightsOrGradient = c.x.ChannelWindow(group*g.groupShape.C), tensor.NthSlice(c.weightsOrGradient, group, g.groupShape.NumWeights())
	}
	if c.gb != nil {
		c.gb = tensor.NthSlice(c.gb, group, g.groupShape.O)
	}
	if c.gx.V != nil {
		c.gx = c.gx.ChannelWindow(group * g.groupShape.C)
	}
	gy := strips.ConvInput{Maps: c.yOrGy.ChannelWindow(group * g.groupShape.O)}
	g.groupAlgorithms[group].Backward(p, c.numExamples, strips.ConvInput{Maps: c.x}, gy, c.microBatchCuts, c.weightsOrGradient, c.gb, strips.ConvOutput{Maps: c.gx}, c.epilogue.Accumulate)
}

func (*perGroupConvolution) SupportsStripFusion() bool { return false }

// CanFuseEpilogue reports whether the groups' algorithm can apply the epilogue e together with a residual addition.
// It always requires the residual addition, because this type reports no output strips, so the caller
// could not add the residual afterwards.
func (g *perGroupConvolution) CanFuseEpilogue(e tensor.Epilogue) bool {
	e.Residual.V = []float32{}
	return g.groupAlgorithms[0].CanFuseEpilogue(e)
}

func (g *perGroupConvolution) PrepareForInference() {
	for _, a := range g.planAllGroups() {
		a.PrepareForInference()
	}
}

func (g *perGroupConvolution) ShareWeights(from any) {
	for i, a := range g.planAllGroups() {
		a.ShareWeights(from.(*perGroupConvolution).planAllGroups()[i])
	}
}

func (g *perGroupConvolution) MultiplyAddsPerExample() (int, int, int) {
	forward, data, weights := g.groupAlgorithms[0].MultiplyAddsPerExample()
	return g.numGroups * forward, g.numGroups * data, g.numGroups * weights
}

func (g *perGroupConvolution) MemoryBytes(cuts []int) int {
	return g.numGroups * g.groupAlgorithms[0].MemoryBytes(cuts)
}
