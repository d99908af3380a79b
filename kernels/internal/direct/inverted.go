package direct

import (
	"fmt"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/depthwise"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/norm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A Stage is a convolution with its activation.
type Stage struct {
	tensor.Conv
	Activation norm.Activation
	Mixed      bool // as for New
}

// An InvertedResidual computes an expansion, a depthwise convolution and a projection in strips of rows.
type InvertedResidual struct {
	stages []Stage
	sums   bool
	middle int // the depthwise stage

	expansion, projection *Correlation // their calls have the bias and the bounds
	depthwise             Stage
	width                 int // the expanded channels, rounded up to 16s
	filter                depthwise.Pass
	epilogue              tensor.Epilogue
	smooth                *norm.Activator // for activations that are not clamps
}

// NewInvertedResidual returns nil if the stages do not form such a block.
func NewInvertedResidual(stages []Stage, sums bool) *InvertedResidual {
	if len(stages) < 2 || len(stages) > 3 {
		return nil
	}
	for i, s := range stages {
		if i > 0 && !feeds(stages[i-1].Conv, s.Conv) {
			return nil
		}
	}
	middle := 0
	if len(stages) == 3 || stages[0].GroupCount() == 1 {
		middle = 1
	}
	d, last := stages[middle], stages[len(stages)-1]
	r := &InvertedResidual{stages: stages, sums: sums, middle: middle, depthwise: d, width: tensor.Round16(d.C)}
	if middle == 1 && stages[0].GroupCount() > 1 || !filtersStrips(d.Conv) || sums && !r.projects() {
		return nil
	}
	if _, _, clamps := last.Activation.ClampBounds(); r.projects() && (!last.Pointwise() || last.GroupCount() > 1 || !clamps) {
		return nil
	}
	return r
}

func (r *InvertedResidual) projects() bool { return r.middle+1 < len(r.stages) }

// feeds reports whether the output of s has the shape of the input of next.
func feeds(s, next tensor.Conv) bool {
	return s.O == next.C && s.OutH() == next.H && s.OutW() == next.W
}

func filtersStrips(s tensor.Conv) bool {
	return s.Depthwise() && (s.KH == 3 || s.KH == 5) && s.StrideH <= depthwise.MaxStride &&
		s.KW == s.KH && s.StrideW == s.StrideH &&
		s.PadH+s.ExtraH == s.KH/2 && s.PadW+s.ExtraW == s.KW/2 && max(s.ExtraH, s.ExtraW) < s.StrideH
}

func (r *InvertedResidual) Pack(p *threads.Pool, stage int, w, b []float32) {
	s, last := r.stages[stage], len(r.stages)-1
	tensor.Length("InvertedResidual.Pack", "w", len(w), s.Weights())
	tensor.Length("InvertedResidual.Pack", "b", len(b), s.O)
	positive := s.Activation.Kind != norm.Identity && s.Activation.Kind != norm.ReLU || stage == last && r.sums
	if stage == r.middle {
		r.packDepthwise(w, b, positive)
		return
	}
	c := newForwardCorrelation(s.Conv, s.Mixed)
	if stage < r.middle && !c.gemm.Integer { // its tiles end with the rows
		c.gemm = gemm.Active().Shaped(c.width, c.outputs)
	}
	c.Pack(p, w)
	c.call.Bias = tensor.PadBias(new([]float32), s.O, b, positive)
	c.call.Low, c.call.High, _ = s.Activation.ClampBounds()
	if stage < r.middle {
		c.outputs, r.expansion = r.width, &c
	} else {
		r.projection = &c
	}
}

func (r *InvertedResidual) packDepthwise(w, b []float32, positive bool) {
	s := r.depthwise
	r.filter = depthwise.NewForwardPass(s.Conv)
	r.filter.Pack(s.Conv, w)
	tensor.PadBias(&r.epilogue.Bias, r.width, b, positive)
	r.epilogue.Low, r.epilogue.High, _ = s.Activation.ClampBounds()
	r.smooth = norm.NewActivator(r.width)
}

func (r *InvertedResidual) Forward(p *threads.Pool, n int, x, z, y tensor.Maps) {
	const op = "InvertedResidual.Forward"
	first, last := r.stages[0], r.stages[len(r.stages)-1]
	pixels := last.OutH() * last.OutW()
	x.Check(op, "x", n*first.H*first.W, first.C)
	y.Check(op, "y", n*pixels, last.O)
	if r.filter.Weights == nil || r.projects() && r.projection == nil || r.middle == 1 && r.expansion == nil {
		panic(fmt.Sprintf("kernels: %s: call Pack for each of the %d stages first", op, len(r.stages)))
	}
	if r.sums {
		z.Check(op, "z", n*pixels, last.O)
	}
	j, some := invertedJobs.Of(p.Caller()), r.atOnce(n, p.Threads())
	for low := 0; low < n; low += some {
		*j = invertedJob{InvertedResidual: r, pool: p, x: x.From(low * first.H * first.W), y: y.From(low * pixels)}
		if r.projects() {
			j.project = *r.projection
			j.project.call.out = strips.Sink{Maps: j.y}
		}
		if r.sums {
			j.project.call.Shortcut = z.From(low * pixels)
		}
		j.run(min(some, n-low))
	}
	*j = invertedJob{}
}

// activate applies an activation to a row, unless the loops have done it.
func (r *InvertedResidual) activate(l *local, a norm.Activation, row tensor.Maps, pixels, channels int) {
	if _, _, clamps := a.ClampBounds(); !clamps {
		r.smooth.Apply(l.th, a, row, pixels, channels)
	}
}

// groupChannels is about how many channels a group has at most.
const groupChannels = 192

// stepFloats is about how many values of a panel a step expands. They are filtered while they are in
// the cache.
const stepFloats = 2 << 10

// spanFloats is about how many values of a row a task takes at a time, if panels have only 16 channels.
// In small maps, a single panel has too little work for the calls that it needs.
const spanFloats = 2 << 10

// An invertedJob is one call of InvertedResidual.Forward. A task computes one group of expanded
// channels for some output rows, strip by strip. In a strip it takes one span of channels after the
// other, and expands and filters it in steps of a few rows. If there is only one group, the task
// projects each strip immediately. Otherwise the tasks fill filtered, and the projection follows.
// Without a projection they fill y.
type invertedJob struct {
	*InvertedResidual
	pool     *threads.Pool
	x, y     tensor.Maps
	project  Correlation // with this call's maps
	filtered tensor.Maps // empty if the tasks filter into strips of their own

	rows        split.Partition   // divides the output rows of all examples
	groups      split.Partition   // divides the panels into groups
	panel       int               // channels per panel
	span        int               // channels of one or more panels
	tiles       split.Tiling      // divides an expanded row into tiles
	strip, step int               // output rows per strip and per step
	ring        depthwise.RowRing // for the expanded rows that a step reads
	pitch       int               // of a group's maps
	scratch     int               // floats of a task
}

var invertedJobs = threads.NewLocal[invertedJob]()

func (j *invertedJob) run(n int) {
	j.divide(n)
	p, s := j.pool, &j.depthwise
	if !j.projects() && s.C == j.width {
		j.filtered = j.y
	} else if j.projects() && j.groups.Parts > 1 {
		j.filtered = tensor.Maps{V: p.Shared(j.rows.N * s.OutW() * depthwise.OddPitch(j.width)), Pitch: depthwise.OddPitch(j.width)}
	}
	j.scratch = depthwise.OffsetFloats(j.lines()) + j.ring.Floats() + j.stripFloats() + j.paddedFloats() + j.maskFloats() + j.roundedFloats()
	p.Reserve(j.scratch)
	p.Run(j.rows.Parts*j.groups.Parts, j)
	if j.projects() && j.groups.Parts > 1 {
		j.project.Run(p, n, strips.Input{Maps: j.filtered}, j.project.call.Epilogue, j.project.call.out)
	}
}

// grouped reports whether tasks divide the channels of n examples. Tasks with different rows each
// read all weights, and expand the rows between them twice. That costs too much for small maps with
// many channels.
func (r *InvertedResidual) grouped(n, threads int) bool {
	weights := 0
	for _, c := range [...]*Correlation{r.expansion, r.projection} {
		if c != nil {
			weights += len(c.panels)
		}
	}
	return weights > gemm.CacheFloats*3/2 || weights*threads > n*r.depthwise.Out()
}

// atOnce returns how many of n examples a job takes. The filtered maps of groups should stay in the
// cache.
func (r *InvertedResidual) atOnce(n, threads int) int {
	if n == 0 || !r.grouped(n, threads) {
		return n
	}
	return split.Even(n, max(threads*gemm.CacheFloats/r.depthwise.Out(), 1)).Longest()
}

// divide chooses the tasks, strips and steps.
func (j *invertedJob) divide(n int) {
	s, threads := &j.depthwise, j.pool.Threads()
	j.panel = 64
	if j.expansion != nil {
		j.panel, j.tiles = j.expansion.gemm.Cols, split.NewTiling(s.W, j.expansion.gemm.Rows)
	}
	j.span = j.panel
	if j.panel == 16 {
		j.span = 16 * max(spanFloats/(16*s.W), 1)
	}
	panels, rows := split.Even(j.width, j.panel).Parts, n*s.OutH()
	j.groups, j.rows = split.Partition{N: panels, Parts: 1}, split.Partition{N: rows, Parts: min(rows, max(n/threads, 1)*threads)}
	if j.grouped(n, threads) {
		j.groups.Parts = min(panels, split.Even(j.width, groupChannels*threads).Parts*threads)
		j.rows.Parts = min(rows, split.Even(threads, j.groups.Parts).Parts)
	}
	j.pitch = depthwise.OddPitch(min(j.groups.Longest()*j.panel, j.width))
	j.strip = split.Even(s.OutH(), max(mapFloats/(s.OutW()*j.pitch), 1)).Longest()
	limit := min(stepFloats/(s.StrideH*s.W*j.panel), (maxLines-s.KH)/s.StrideH+1)
	j.step = split.Even(j.strip, max(limit, 1)).Longest()
	j.ring = depthwise.NewRowRing(s.H, s.W, -s.PadW, s.W+2*s.PadW+s.ExtraW, j.reads(j.step), j.pitch)
}

// reads returns how many expanded rows some output rows read at most.
func (j *invertedJob) reads(rows int) int {
	s := &j.depthwise
	return min((rows-1)*s.StrideH+s.KH, s.H)
}

// lines is how many lines the filter of a step reads.
func (j *invertedJob) lines() int { return (j.step-1)*j.depthwise.StrideH + j.depthwise.KH }

func (j *invertedJob) stripFloats() int { return j.strip * j.depthwise.OutW() * j.pitch }

// maskFloats returns the scratch floats that a strip's projection needs to skip zeros, if it can.
func (j *invertedJob) maskFloats() int {
	if !j.project.sparse {
		return 0
	}
	return j.project.sparseFloats(j.strip * j.depthwise.OutW())
}

// roundedFloats is the room for the rounded inputs of a strip's expansion, and then of its projection.
func (j *invertedJob) roundedFloats() (n int) {
	if j.expansion != nil {
		n = j.expansion.roundedFloats(j.reads(j.strip) * j.depthwise.W)
	}
	if j.projects() {
		n = max(n, j.project.roundedFloats(j.strip*j.depthwise.OutW()))
	}
	return n
}

// paddedFloats is the room for a copy of the input rows that the expansion of a strip reads.
func (j *invertedJob) paddedFloats() int {
	if c := j.expansion; c != nil && !j.stages[0].Pointwise() {
		return c.inRows(j.reads(j.strip)) * c.inWidth() * c.channels
	}
	return 0
}
