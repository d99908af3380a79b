package interleaved

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

const (
	// maxWeightFloatsPerGroupRange is about the most packed weights of a group range: the groups
	// of a convolution that one task computes together. The weights must stay in
	// the L2 cache.
	maxWeightFloatsPerGroupRange = 40 << 10
	// maxRowFloatsPerGroupRange is about the most floats that a task buffers to compute
	// one output row of its range of convolution groups. These image rows must
	// stay in the L2 cache beside the weights.
	maxRowFloatsPerGroupRange = 128 << 10
)

// ShouldInterleaveGroups reports whether the groups of the convolution s should be
// interleaved in SIMD vectors. Each group must be small enough to stay in the
// cache. Groups with many channels fill the vectors by themselves, and gain
// nothing.
func ShouldInterleaveGroups(s tensor.Conv) bool {
	g := s.SingleGroupShape()
	return g.NumWeights() <= maxWeightFloatsPerGroupRange && min(g.C, g.O) <= 64 && bufferedFloatsPerOutputRow(g) <= maxRowFloatsPerGroupRange
}

// bufferedFloatsPerOutputRow returns about how many input and output floats a thread
// buffers to compute one output row of the convolution group g.
func bufferedFloatsPerOutputRow(groupShape tensor.Conv) int {
	const overflowGuard = 1 << 30 // caps each factor, so that the product cannot overflow
	return min(groupShape.KH+groupShape.StrideH, overflowGuard) * min((groupShape.W+2*groupShape.PadW)*max(groupShape.C, groupShape.O), overflowGuard)
}

// GroupedConvolution computes the forward, backward-data and backward-weights passes of a
// grouped convolution, with several groups interleaved in each SIMD vector. It
// holds the state of the current call, so only one goroutine may call it at a
// time.
type GroupedConvolution struct {
	shape                             tensor.Conv
	forwardGeometry, backwardGeometry passGeometry
	// forwardPasses and backwardPasses have one pass for each cache-sized
	// range of the groups. The first range is the widest. Each slice
	// is nil until its first use.
	forwardPasses, backwardPasses []*groupRangePass

	// unpackedWeights is the caller's weights while Pack runs, and nil
	// otherwise.
	unpackedWeights []float32
	convolutionJob  convolutionJob
	weightGradient  weightGradientJob
}

// NewGroupedConvolution plans the grouped convolution s, with several groups interleaved in
// each SIMD vector. ShouldInterleaveGroups must be true for s.
func NewGroupedConvolution(s tensor.Conv) *GroupedConvolution {
	d := newForwardGeometry(s.SingleGroupShape())
	return &GroupedConvolution{shape: s, forwardGeometry: d.withCheapestInterleaveFactor(s.GroupCount()), backwardGeometry: d.toBackwardData().withCheapestInterleaveFactor(s.GroupCount())}
}

// newGroupRangePasses divides the convolution's groups into cache-sized ranges, and
// returns a pass with the geometry d for each group range. The forward and
// backward-data passes get the same group ranges.
func (g *GroupedConvolution) newGroupRangePasses(d *passGeometry) (list []*groupRangePass) {
	unit, groups := max(g.forwardGeometry.groupsInterleavedPerVector, g.backwardGeometry.groupsInterleavedPerVector), g.shape.GroupCount()
	maxUnits := min(maxWeightFloatsPerGroupRange/g.forwardGeometry.packedWeightFloats(unit), maxRowFloatsPerGroupRange/(unit*bufferedFloatsPerOutputRow(g.shape.SingleGroupShape())))
	slabs := split.NewLongTilesFirstTiling(split.EvenPartition(groups, unit).NumParts, max(maxUnits, 1))
	for i := range slabs.NumTiles {
		first, n := slabs.Tile(i)
		first, n = first*unit, min(n*unit, groups-first*unit)
		in, out := newInterleavedGroupLayout(first, n, d.groupInChannels, d.groupsInterleavedPerVector, 1), newInterleavedGroupLayout(first, n, d.groupOutChannels, d.groupsInterleavedPerVector, d.microKernels.Lanes)
		list = append(list, newGroupRangePass(d, split.EvenPartition(n, d.groupsInterleavedPerVector).NumParts, in, out))
	}
	return list
}

// ensurePasses creates the forward passes if they do not exist yet. If backward
// is true, it does the same for the backward-data passes.
func (g *GroupedConvolution) ensurePasses(backward bool) {
	if g.forwardPasses == nil {
		g.forwardPasses = g.newGroupRangePasses(&g.forwardGeometry)
	}
	if backward && g.backwardPasses == nil {
		g.backwardPasses = g.newGroupRangePasses(&g.backwardGeometry)
	}
}

func (g *GroupedConvolution) Name() string                         { return g.shape.DirectAlgorithmName() }
func (*GroupedConvolution) QuantisedPasses() (bool, bool, bool)    { return false, false, false }
func (*GroupedConvolution) SupportsStripFusion() bool              { return true }
func (*GroupedConvolution) CanFuseEpilogue(e tensor.Epilogue) bool { return e.Residual.V == nil }
func (*GroupedConvolution) PrepareForInference()                   {}
func (g *GroupedConvolution) MultiplyAddsPerExample() (int, int, int) {
	return g.shape.MultiplyAddsPerExample()
}

func (g *GroupedConvolution) ShareWeights(from any) {
	g.forwardPasses, g.backwardPasses = from.(*GroupedConvolution).forwardPasses, from.(*GroupedConvolution).backwardPasses
}

func (g *GroupedConvolution) MemoryBytes([]int) int {
	return 4 * (g.forwardGeometry.packedWeightFloats(g.shape.GroupCount()) + g.backwardGeometry.packedWeightFloats(g.shape.GroupCount()))
}

func (g *GroupedConvolution) Pack(p *threads.Pool, w []float32, backward bool) {
	g.ensurePasses(backward)
	tasks := len(g.forwardPasses)
	if backward {
		tasks += len(g.backwardPasses)
	}
	g.unpackedWeights = w
	p.Run(tasks, (*packWeightsJob)(g))
	g.unpackedWeights = nil
}

// A packWeightsJob is the thread pool job that packs the weights of a grouped
// convolution. Each task packs one range of groups, for the forward or the
// backward-data pass.
type packWeightsJob GroupedConvolution

func (j *packWeightsJob) Do(_ *threads.Thread, task int) {
	if task < len(j.forwardPasses) {
		j.forwardPasses[task].packWeights(j.unpackedWeights)
	} else {
		j.backwardPasses[task-len(j.forwardPasses)].packWeights(j.unpackedWeights)
	}
}

func (g *GroupedConvolution) Forward(p *threads.Pool, examples int, x strips.ConvInput, e tensor.Epilogue, y strips.ConvOutput) {
	g.convolutionJob = convolutionJob{groupRangePasses: g.forwardPasses, x: x, epilogue: e, y: y}
	g.convolutionJob.run(p, examples)
}

func (g *GroupedConvolution) Backward(p *threads.Pool, examples int, x, gy strips.ConvInput, cuts []int, gw, gb []float32, gx strips.ConvOutput, accumulate bool) {
	g.ensurePasses(gx.V != nil)
	switch {
	case gw != nil:
		g.weightGradient.weightGradientCall = weightGradientCall{forwardPasses: g.forwardPasses, x: x, gy: gy, gw: gw, gb: gb, gx: gx, accumulatesGx: accumulate}
		if gx.V != nil {
			g.weightGradient.backwardPasses = g.backwardPasses
		}
		g.weightGradient.run(p, split.NewWeightGradKBlockLayout(g.shape), cuts)
	case gx.V != nil:
		g.convolutionJob = convolutionJob{groupRangePasses: g.backwardPasses, x: gy, epilogue: tensor.Epilogue{Accumulate: accumulate, ClampMin: tensor.NoClampMin}, y: gx}
		g.convolutionJob.run(p, examples)
	}
}
