package depthwise

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A callState is the forward pass of a depthwise convolution, or one or both of its gradients.
type callState struct {
	pool *threads.Pool
	s    *tensor.Conv
	n    int
	in   strips.Input // x in the forward pass, else gy

	pass *Pass // nil if only the weights have a gradient
	tensor.Epilogue
	out strips.Sink

	x      strips.Input // for gw
	cuts   []int
	gw, gb []float32
	shared []float32 // the stack of sums, and the sums of the pieces that wait for it
}

// A job computes a call. A task takes one block of channels through successive strips.
// While it computes a strip, it prefetches the next.
type job struct {
	callState
	layout
	fusion

	strips []strip
	pieces []split.Summand // only for gw: each is one FMA chain for each weight
	starts []int           // the first strip of each piece, and the number of strips
	// In the pool's current run, each task takes some of the units from first on. A unit is a
	// piece, or else a strip.
	first  int
	ranges split.Partition
}

// A layout is the sizes of a call's tasks and of their memory.
type layout struct {
	blocks        split.Partition // divides the channels, in units of 16
	rows          int             // the most rows in a strip
	pitch         int             // of a ring with all channels of a block
	inRing, xRing RowRing
	rings         int // of each kind: one, or one for each 16 channels if the loops are fused
	inRows        extent
	inStride      int
	// The lengths of the tables of lines, and of the outputs of fused loops.
	lines, xLines, stage int
	tables               int // of the length lines
	scratch              int // floats of all this memory
}

// A strip is some rows of the convolution's output, or the steps of backward-data if gw is
// not wanted. Only a piece of gw may have less than the whole rows.
type strip struct {
	band
	column, width int
	piece         int
}

const (
	// stripFloats is about the size of a strip of the larger maps. The backward pass has up to ten
	// strips in the second-level cache.
	stripFloats = 16 << 10
	// wholeChannels is the width up to which rows stay whole, because memory delivers long runs faster.
	wholeChannels = 160
)

var (
	jobs  = threads.NewLocal[job]()
	tasks = threads.NewLocal[taskState]()
)

func (j *job) run(call callState) {
	if call.n == 0 {
		return
	}
	j.callState, j.strips = call, j.strips[:0]
	j.divide()
	j.layOut()
	if j.out.Listener != nil {
		j.pool.Run(min(len(j.out.Samples), j.pool.Threads())*j.blocks.Parts, (*sampleJob)(j))
		j.out.Begin()
	}
	if j.gw != nil {
		j.sumPieces()
	} else {
		for example := range j.n {
			j.addStrips(band{example, 0, j.pass.steps()}, 0, 0)
		}
		j.runUnits(0, len(j.strips))
	}
	j.callState, j.fusion = callState{}, fusion{}
}

// divide chooses the blocks of channels and the height of the strips.
func (j *job) divide() {
	s, threads := j.s, j.pool.Threads()
	vectors, row := tensor.Round16(s.C)/16, max(s.W*s.StrideH, s.OutW()) // the pixels of a step
	j.blocks = split.Even(vectors, max(stripFloats/(row*min(s.OutH(), 8)), wholeChannels)/16)
	if row*s.C <= wholeRow() {
		j.blocks.Parts = 1
	}
	if needed := min(j.blocksFor(threads), vectors); needed > j.blocks.Parts {
		j.blocks.Parts = needed
		if j.gw != nil { // the last block of a piece would run the listener for all, while other threads wait
			j.out = strips.Sink{Maps: j.out.Maps}
		}
	}
	j.rows = min(max(stripFloats/(row*j.blockChannels()), 1), s.OutH(), split.Even(j.n*s.OutH(), j.tasks()).Parts)
	j.fusion = j.fuse(row)
	if j.fused() {
		j.rows = 1
	}
}

// blocksFor returns how many blocks of channels give all threads an even share of small maps.
func (j *job) blocksFor(threads int) int {
	rows := j.n * j.s.OutH()
	if j.gw == nil {
		return split.Even(threads, rows).Parts
	}
	// A task has whole pieces. The last may be short, as that of 16 examples of 7×7.
	pixels := rows * j.s.OutW()
	piece := split.NewPixelPieces(*j.s).Next(0, pixels).Pixels()
	rounds := func(blocks int) int { return split.Even(blocks*pixels, threads*piece).Parts }
	least := split.Even(threads*piece, pixels).Parts
	best := least
	for blocks := least + 1; blocks < 2*least; blocks++ {
		if rounds(blocks)*best < rounds(best)*blocks {
			best = blocks
		}
	}
	return best
}

func (j *job) blockChannels() int { return min(16*j.blocks.Longest(), j.s.C) }

// tasks returns how many tasks a block should have. A task begins with a strip that is not prefetched,
// so there are few.
func (j *job) tasks() int {
	threads := j.pool.Threads()
	if threads == 1 {
		return 1
	}
	each := min(max(j.n*j.s.In()/(threads*16*stripFloats), 1), 6)
	n := split.Even(each*threads, j.blocks.Parts).Parts
	for n*j.blocks.Parts%threads != 0 {
		n++
	}
	return n
}

// layOut plans the memory of a task.
func (j *job) layOut() {
	s, pitch := j.s, j.blockChannels()
	if pitch%64 == 0 {
		pitch = OddPitch(pitch)
	}
	j.pitch, j.rings, j.tables, j.stage = pitch, 1, 1, 0
	in, columns, width := strided{s.OutH(), s.OutW(), 1, 1}, extent{0, 1}, s.OutW()
	j.inRows, j.xRing, j.lines, j.xLines = extent{0, 1}, RowRing{}, j.rows, 0
	if d := j.pass; d != nil {
		in, columns, j.inRows = d.in, columns.with(d.columns), j.inRows.with(d.rows)
		width = max(width, split.Even(d.Out.W, d.Out.strideW).Parts)
		steps := j.rows + max(d.steps()-s.OutH(), 0)
		j.lines = j.inRows.length(steps, in.strideH) * s.KW
		if j.fused() {
			pitch, j.rings, j.tables = tensor.VectorGroup, s.C/tensor.VectorGroup, 1+len(d.Phases)
			j.stage = steps * d.Out.strideH * d.Out.W * pitch
		}
	}
	j.inStride = in.strideH
	j.inRing = NewRowRing(in.h, in.W, columns.low, columns.length(width, in.strideW), j.inRows.length(j.rows, in.strideH), pitch)
	if j.gw != nil {
		rows := (j.rows-1)*s.StrideH + s.KH
		j.xRing, j.xLines = NewRowRing(s.H, s.W, -s.PadW, (s.OutW()-1)*s.StrideW+s.KW, rows, pitch), rows*s.KW
	}
	j.scratch = OffsetFloats(j.tables*j.lines) + OffsetFloats(j.xLines) + j.rings*(j.inRing.Floats()+j.xRing.Floats()) + j.stage + j.sampleFloats()
	j.pool.Reserve(j.scratch)
}

// addStrips cuts a band into strips of the last piece.
func (j *job) addStrips(b band, column, width int) {
	rows := split.NewTiling(b.high-b.low, j.rows)
	for i := range rows.Parts {
		low, n := rows.Part(i)
		j.strips = append(j.strips, strip{band{b.example, b.low + low, b.low + low + n}, column, width, len(j.starts) - 1})
	}
}

func (j *job) runUnits(first, n int) {
	j.first, j.ranges = first, split.Partition{N: n, Parts: min(n, j.tasks())}
	j.pool.Run(j.ranges.Parts*j.blocks.Parts, j)
}

// A taskState is the state of one task.
type taskState struct {
	*job
	th                *threads.Thread
	channel, channels int
	ins, xs           RowRing
	xTable            []uintptr
	staged            []float32
	Filtering
	sums   depthwiseSums
	unused [tensor.VectorGroup]float32 // takes the sums of the bias from all loops but one
	ahead  lookahead
}

// begin returns the state for a task of a block, and the scratch memory for its rings.
func (j *job) begin(th *threads.Thread, block int) (*taskState, []float32) {
	t, scratch := tasks.Of(th), th.Space(j.scratch)
	*t = taskState{job: j, th: th, channel: 16 * j.blocks.From(block), ins: j.inRing, xs: j.xRing}
	t.channels, t.ahead.loop = min(16*j.blocks.From(block+1), j.s.C)-t.channel, loops.Active().fetchPixels
	t.Attach(th)
	t.ahead.lines, t.sums.fetch = strips.LineFetchOf(th), t.a.fetch
	t.Table, scratch = TakeOffsets(scratch, j.tables*j.lines)
	t.xTable, scratch = TakeOffsets(scratch, j.xLines)
	t.staged = scratch[:j.stage]
	return t, scratch[j.stage:]
}

func (j *job) Do(th *threads.Thread, task int) {
	t, scratch := j.begin(th, task%j.blocks.Parts)
	t.xs.beginAll(t.ins.beginAll(scratch, j.rings), j.rings)
	first, end := j.first+j.ranges.From(task/j.blocks.Parts), j.first+j.ranges.From(task/j.blocks.Parts+1)
	if j.gw != nil {
		first, end = j.starts[first], j.starts[end]
	}
	for i := first; i < end; i++ {
		s := &j.strips[i]
		t.ahead.begin()
		if i+1 < end {
			t.lookAhead(s, &j.strips[i+1])
		}
		if begins := j.gw != nil && i == j.starts[s.piece]; j.fused() {
			t.fuseStrip(s, begins)
		} else {
			t.compute(s, begins)
		}
	}
	if t.tape != nil {
		t.tape.forget()
	}
	*t = taskState{}
}

// steps returns the steps of the pass that belong to a strip. Backward-data may have more or fewer
// steps than gy has rows.
func (j *job) steps(s *strip) band {
	if j.pass == nil || s.column > 0 {
		return band{}
	}
	b := s.band
	b.high = min(b.high, j.pass.steps())
	if j.gw != nil && s.high == j.s.OutH() {
		b.high = j.pass.steps()
	}
	return b
}

// inBand, xBand and outBand return the rows that a strip reads and writes.
func (j *job) inBand(s *strip) band { return j.inRows.of(s.band, j.inStride) }

func (j *job) xBand(s *strip) band {
	return extent{-j.s.PadH, j.s.KH - j.s.PadH}.of(s.band, j.s.StrideH)
}

func (j *job) outBand(steps band) band {
	return band{steps.example, steps.low * j.pass.Out.strideH, steps.high * j.pass.Out.strideH}
}

// lookAhead makes the loops of a strip prefetch the maps of the next.
func (t *taskState) lookAhead(s, next *strip) {
	add := func(b band, h, w int, first, second tensor.Maps) {
		t.ahead.add(first, b, h, w, t.channel, t.channels)
		t.ahead.add(second, b, h, w, t.channel, t.channels)
	}
	add(t.inBand(next).after(t.inBand(s)), t.ins.height, t.ins.width, t.in.Maps, t.in.Second)
	add(t.xBand(next).after(t.xBand(s)), t.s.H, t.s.W, t.x.Maps, t.x.Second)
	if t.pass != nil {
		read := t.out.Read
		if read.V != nil && t.x.V != nil && &read.V[0] == &t.x.V[0] {
			read = tensor.Maps{}
		}
		out := t.out.Maps
		if t.fused() { // its stores go past the cache
			out = tensor.Maps{}
		}
		add(t.outBand(t.steps(next)), t.pass.Out.h, t.pass.Out.W, out, read)
	}
}

// burstVectors is about how many vectors of outputs are computed between two bursts of prefetches.
const burstVectors = 64

// compute computes a strip, one loop after the other. begins says that it is the first of its piece.
func (t *taskState) compute(s *strip, begins bool) {
	t.ins.load(t, &t.in, t.inBand(s))
	if t.gw != nil {
		t.xs.load(t, &t.x, t.xBand(s))
		t.addProducts(s, begins, t.channels)
	}
	steps := t.steps(s)
	done := t.outputs(steps)
	if done.Pixels == 0 {
		return
	}
	out := t.out.From(done.Pixel).Window(t.channel)
	if !t.Add && !t.pass.reachesAll() {
		for q := range done.Pixels {
			clear(out.From(q).V[:t.channels])
		}
	}
	for i := range t.pass.Phases {
		t.filter(&t.pass.Phases[i], steps, out, t.channels)
	}
	t.out.Finished(t.th, done)
}

// outputs returns what some steps write.
func (t *taskState) outputs(steps band) strips.Strip {
	if steps.low >= steps.high {
		return strips.Strip{}
	}
	pixel, pixels := t.outBand(steps).pixels(t.pass.Out.h, t.pass.Out.W)
	return strips.Strip{Pixel: pixel, Pixels: pixels, Channel: t.channel, Channels: t.channels}
}

// filter computes some steps of a phase, for the task's first channels.
func (t *taskState) filter(p *phase, steps band, out tensor.Maps, channels int) {
	n := min(steps.high, p.v.N) - steps.low
	if n <= 0 {
		return
	}
	rows := t.pass.Locate(&t.Filtering, p, &t.ins, steps.low, n, out)
	some := channels // unless there are bursts
	if t.ahead.n > 0 {
		some = 16 * max(burstVectors/(n*p.h.N), 1)
	}
	for c := 0; c < channels; c += some {
		t.pass.Filter(&t.Filtering, &rows, &t.Epilogue, t.channel+c, c, min(some, channels-c))
		t.ahead.step()
	}
}

// A sampleJob computes the samples of the forward pass's sink. A task has some of them in one block.
type sampleJob job

// sampleFloats is the memory of a ring for one pixel.
func (j *job) sampleFloats() int {
	if len(j.out.Samples) == 0 {
		return 0
	}
	return tensor.Round16((j.s.KH+2)*j.s.KW*j.pitch) + tensor.VectorGroup
}

func (sj *sampleJob) Do(th *threads.Thread, task int) {
	j := (*job)(sj)
	t, scratch := j.begin(th, task%j.blocks.Parts)
	s, d := j.s, j.pass
	for i := task / j.blocks.Parts; i < len(j.out.Samples); i += j.pool.Threads() {
		pixel, p := j.out.Samples[i], d.Phases[0]
		row := pixel / d.Out.W
		step := strip{band: band{row / d.Out.h, row % d.Out.h, row%d.Out.h + 1}}
		p.h.N, p.h.First = 1, pixel%d.Out.W*s.StrideW-s.PadW
		t.ins = NewRowRing(s.H, s.W, p.h.First, s.KW, s.KH, j.pitch)
		t.ins.Begin(scratch)
		t.ins.load(t, &j.in, j.xBand(&step))
		rows := d.Locate(&t.Filtering, &p, &t.ins, step.low, 1, j.out.From(pixel).Window(t.channel))
		d.Filter(&t.Filtering, &rows, &j.Epilogue, t.channel, 0, t.channels)
	}
	*t = taskState{}
}
