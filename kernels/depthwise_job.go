package kernels

// A depthwiseCall is the forward pass of a depthwise convolution, or one or both of its gradients.
type depthwiseCall struct {
	pool *Pool
	s    *Conv
	n    int
	in   Source // x in the forward pass, else gy

	pass *depthwisePass // nil if only the weights have a gradient
	ending
	out Sink

	x      Source // for gw
	gw, gb []float32
}

// A depthwiseJob computes a call. A task takes one block of channels through successive strips.
// While it computes a strip, it prefetches the next.
type depthwiseJob struct {
	depthwiseCall
	depthwiseLayout

	strips []depthwiseStrip
	cuts   []int
	pieces []depthwisePiece // only for gw
	// In the pool's current run, each task takes some of the units from first on. A unit is a
	// piece, or else a strip.
	first  int
	ranges partition
}

// A depthwiseLayout is the sizes of a call's tasks and of their memory.
type depthwiseLayout struct {
	blocks        partition // divides the channels, in units of 16
	rows          int       // the most rows in a strip
	inRing, xRing rowRing
	inRows        extent
	inStride      int
	// The lengths of the tables of lines, and of the narrow outputs.
	lines, xLines, narrow int
}

// A depthwiseStrip is some rows of the convolution's output, or the steps of backward-data if gw is
// not wanted. Only a piece of gw may have less than the whole rows.
type depthwiseStrip struct {
	band
	column, width int
	piece         int
}

const (
	// depthwiseFloats is about the size of a strip of the larger maps. The backward pass has up to ten
	// strips in the second-level cache.
	depthwiseFloats = 16 << 10
	// depthwiseChannels is the width up to which rows stay whole, because memory delivers long runs faster.
	depthwiseChannels = 160
)

func (j *depthwiseJob) run(call depthwiseCall) {
	if call.n == 0 {
		return
	}
	j.depthwiseCall, j.strips = call, j.strips[:0]
	j.divide()
	j.layOut()
	if j.out.listener != nil {
		j.pool.run(min(len(j.out.samples), j.pool.threads)*j.blocks.parts, (*sampleJob)(j))
		j.out.begin()
	}
	if j.gw != nil {
		j.sumPieces()
	} else {
		for example := range j.n {
			j.addStrips(band{example, 0, j.pass.steps()}, 0, 0)
		}
		j.runUnits(0, len(j.strips))
	}
	j.depthwiseCall = depthwiseCall{}
}

// divide chooses the blocks of channels and the height of the strips.
func (j *depthwiseJob) divide() {
	s, threads := j.s, j.pool.threads
	vectors, row := round16(s.C)/16, max(s.W*s.StrideH, s.OutW()) // the pixels of a step
	j.blocks = newPartition(vectors, max(depthwiseFloats/(row*min(s.OutH(), 8)), depthwiseChannels)/16)
	if row*s.C <= active.wholeRow {
		j.blocks.parts = 1
	}
	units := j.n * s.OutH()
	if j.gw != nil {
		units = newPartition(units*s.OutW(), piece).parts
	}
	j.blocks.parts = min(max(j.blocks.parts, newPartition(threads, units).parts), vectors)
	j.rows = min(max(depthwiseFloats/(row*j.blockChannels()), 1), s.OutH(), newPartition(j.n*s.OutH(), j.tasks()).parts)
}

func (j *depthwiseJob) blockChannels() int { return min(16*j.blocks.longest(), j.s.C) }

// tasks returns how many tasks a block should have. A task begins with a strip that is not prefetched,
// so there are few.
func (j *depthwiseJob) tasks() int {
	threads := j.pool.threads
	if threads == 1 {
		return 1
	}
	each := min(max(j.n*j.s.In()/(threads*16*depthwiseFloats), 1), 6)
	n := newPartition(each*threads, j.blocks.parts).parts
	for n*j.blocks.parts%threads != 0 {
		n++
	}
	return n
}

// layOut plans the memory of a task.
func (j *depthwiseJob) layOut() {
	s, pitch := j.s, j.blockChannels()
	if pitch%64 == 0 {
		pitch = oddPitch(pitch)
	}
	in, columns, width := strided{s.OutH(), s.OutW(), 1, 1}, extent{0, 1}, s.OutW()
	j.inRows, j.xRing, j.lines, j.xLines, j.narrow = extent{0, 1}, rowRing{}, j.rows, 0, 0
	if d := j.pass; d != nil {
		in, columns, j.inRows = d.in, columns.with(d.columns), j.inRows.with(d.rows)
		width = max(width, newPartition(d.out.w, d.out.strideW).parts)
		steps := j.rows + max(d.steps()-s.OutH(), 0)
		j.lines, j.narrow = j.inRows.length(steps, in.strideH)*s.KW, steps*width*vectorGroup
	}
	j.inStride = in.strideH
	j.inRing = newRowRing(in.h, in.w, columns.low, columns.length(width, in.strideW), j.inRows.length(j.rows, in.strideH), pitch)
	if j.gw != nil {
		rows := (j.rows-1)*s.StrideH + s.KH
		j.xRing, j.xLines = newRowRing(s.H, s.W, -s.PadW, (s.OutW()-1)*s.StrideW+s.KW, rows, pitch), rows*s.KW
	}
	j.pool.reserve(offsetFloats(j.lines) + offsetFloats(j.xLines) + j.inRing.floats() + j.xRing.floats() + j.narrow + j.sampleFloats())
}

// addStrips cuts a band into strips of the last piece.
func (j *depthwiseJob) addStrips(b band, column, width int) {
	rows := newTiling(b.high-b.low, j.rows)
	for i := range rows.parts {
		low, n := rows.part(i)
		j.strips = append(j.strips, depthwiseStrip{band{b.example, b.low + low, b.low + low + n}, column, width, len(j.pieces) - 1})
	}
}

func (j *depthwiseJob) runUnits(first, n int) {
	j.first, j.ranges = first, partition{n, min(n, j.tasks())}
	j.pool.run(j.ranges.parts*j.blocks.parts, j)
}

// A depthwiseTask is the state of one task.
type depthwiseTask struct {
	*depthwiseJob
	l                 *local
	channel, channels int
	ins, xs           rowRing
	xTable            []uintptr
	filtering
	sums   depthwiseSums
	unused [vectorGroup]float32 // takes the sums of the bias from all loops but one
	ahead  lookahead
}

// begin returns the state for a task of a block, and the scratch memory for its rings.
func (j *depthwiseJob) begin(thread, block int) (*depthwiseTask, []float32) {
	l, scratch := &j.pool.locals[thread], j.pool.scratch[thread]
	t := &l.depthwise
	*t = depthwiseTask{depthwiseJob: j, l: l, channel: 16 * j.blocks.from(block), ins: j.inRing, xs: j.xRing}
	t.channels, t.ahead.loop = min(16*j.blocks.from(block+1), j.s.C)-t.channel, active.fetchPixels
	t.a.fetch, t.sums.fetch = &t.ahead.run, &t.ahead.run
	t.table, scratch = takeOffsets(scratch, j.lines)
	t.xTable, scratch = takeOffsets(scratch, j.xLines)
	t.narrow = scratch[:j.narrow]
	return t, scratch[j.narrow:]
}

func (j *depthwiseJob) do(thread, task int) {
	t, scratch := j.begin(thread, task%j.blocks.parts)
	t.xs.begin(t.ins.begin(scratch))
	first, end := j.first+j.ranges.from(task/j.blocks.parts), j.first+j.ranges.from(task/j.blocks.parts+1)
	if j.gw != nil {
		first, end = j.pieces[first].strip, j.pieces[end-1].end
	}
	for i := first; i < end; i++ {
		s := &j.strips[i]
		if t.ahead.begin(); i+1 < end {
			t.lookAhead(s, &j.strips[i+1])
		}
		t.ins.load(t, &j.in, j.inBand(s))
		if j.gw != nil {
			t.xs.load(t, &j.x, j.xBand(s))
			t.addProducts(s, i == j.pieces[s.piece].strip)
		}
		if steps := j.steps(s); steps.low < steps.high {
			t.compute(steps)
		}
	}
	*t = depthwiseTask{}
}

// steps returns the steps of the pass that belong to a strip. Backward-data may have more or fewer
// steps than gy has rows.
func (j *depthwiseJob) steps(s *depthwiseStrip) band {
	if j.pass == nil || s.column > 0 {
		return band{}
	}
	b := s.band
	if b.high = min(b.high, j.pass.steps()); j.gw != nil && s.high == j.s.OutH() {
		b.high = j.pass.steps()
	}
	return b
}

// inBand, xBand and outBand return the rows that a strip reads and writes.
func (j *depthwiseJob) inBand(s *depthwiseStrip) band { return j.inRows.of(s.band, j.inStride) }

func (j *depthwiseJob) xBand(s *depthwiseStrip) band {
	return extent{-j.s.PadH, j.s.KH - j.s.PadH}.of(s.band, j.s.StrideH)
}

func (j *depthwiseJob) outBand(steps band) band {
	return band{steps.example, steps.low * j.pass.out.strideH, steps.high * j.pass.out.strideH}
}

// lookAhead makes the loops of a strip prefetch the maps of the next.
func (t *depthwiseTask) lookAhead(s, next *depthwiseStrip) {
	add := func(b band, h, w int, first, second Maps) {
		t.ahead.add(first, b, h, w, t.channel, t.channels)
		t.ahead.add(second, b, h, w, t.channel, t.channels)
	}
	add(t.inBand(next).after(t.inBand(s)), t.ins.height, t.ins.width, t.in.Maps, t.in.second)
	add(t.xBand(next).after(t.xBand(s)), t.s.H, t.s.W, t.x.Maps, t.x.second)
	if t.pass != nil {
		read := t.out.read
		if read.V != nil && t.x.V != nil && &read.V[0] == &t.x.V[0] {
			read = Maps{}
		}
		add(t.outBand(t.steps(next)), t.pass.out.h, t.pass.out.w, t.out.Maps, read)
	}
}

// burstVectors is about how many vectors of outputs are computed between two bursts of prefetches.
const burstVectors = 64

// compute computes some steps of the pass, and reports them.
func (t *depthwiseTask) compute(steps band) {
	d := t.pass
	pixel, pixels := t.outBand(steps).pixels(d.out.h, d.out.w)
	out := t.out.from(pixel).Window(t.channel)
	if !t.add && !d.reachesAll() {
		for q := range pixels {
			clear(out.from(q).V[:t.channels])
		}
	}
	for i := range d.phases {
		p := &d.phases[i]
		n := min(steps.high, p.v.n) - steps.low
		if n <= 0 {
			continue
		}
		rows := d.locate(&t.filtering, p, &t.ins, steps.low, n, out)
		for c, some := 0, 16*max(burstVectors/(n*p.h.n), 1); c < t.channels; c += some {
			d.filter(&t.filtering, &rows, &t.ending, t.channel+c, c, min(some, t.channels-c))
			t.ahead.step()
		}
	}
	t.out.finished(t.l, strip{pixel, pixels, t.channel, t.channels})
}

// A sampleJob computes the samples of the forward pass's sink. A task has some of them in one block.
type sampleJob depthwiseJob

// sampleFloats is the memory of a ring for one pixel.
func (j *depthwiseJob) sampleFloats() int {
	if len(j.out.samples) == 0 {
		return 0
	}
	return round16((j.s.KH+2)*j.s.KW*j.inRing.pitch) + vectorGroup
}

func (job *sampleJob) do(thread, task int) {
	j := (*depthwiseJob)(job)
	t, scratch := j.begin(thread, task%j.blocks.parts)
	s, d := j.s, j.pass
	for i := task / j.blocks.parts; i < len(j.out.samples); i += j.pool.threads {
		pixel, p := j.out.samples[i], d.phases[0]
		row := pixel / d.out.w
		step := depthwiseStrip{band: band{row / d.out.h, row % d.out.h, row%d.out.h + 1}}
		p.h.n, p.h.first = 1, pixel%d.out.w*s.StrideW-s.PadW
		t.ins = newRowRing(s.H, s.W, p.h.first, s.KW, s.KH, j.inRing.pitch)
		t.ins.begin(scratch)
		t.ins.load(t, &j.in, j.xBand(&step))
		rows := d.locate(&t.filtering, &p, &t.ins, step.low, 1, j.out.from(pixel).Window(t.channel))
		d.filter(&t.filtering, &rows, &j.ending, t.channel, 0, t.channels)
	}
	*t = depthwiseTask{}
}
