package interleaved

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A mapsJob computes forward or backward-data: successive rows of one slab per task.
type mapsJob struct {
	passes []*pass
	x      strips.Input
	e      tensor.Epilogue
	y      strips.Sink

	runs         split.Partition // divides the output rows of all examples among tasks
	block, space int             // the rows of a block, and the scratch floats of a task
}

func (j *mapsJob) run(p *threads.Pool, n int) {
	if widest := j.passes[0]; n > 0 {
		rows := n * widest.rows.out
		j.block, j.runs = min(widest.blockRows(), rows), split.Partition{N: rows, Parts: 1}
		if p.Threads() > 1 {
			j.runs.Parts = p.Parts(len(j.passes), min(rows, max(p.Threads(), rows/j.block)))
		}
		j.space = bufferFloats(widest) + widest.taskFloats(j.block)
		reserve(p, j.space, j.block*widest.columns.out)
		p.Run(len(j.y.Samples)*len(j.passes), (*samplesJob)(j))
		j.y.Begin()
		p.Run(j.runs.Parts*len(j.passes), j)
	}
	*j = mapsJob{}
}

func (j *mapsJob) Do(th *threads.Thread, task int) {
	l := begin(th, j.space, j.passes[0])
	defer l.release()
	s := j.passes[task/j.runs.Parts].newTask(l, j.block, &j.x, j.e, j.y.Maps)
	first, rows := j.runs.Part(task % j.runs.Parts)
	for low, end := first, first+rows; low < end; low += j.block {
		high := min(low+j.block, end)
		iterations := s.iterations(high - low)
		l.ahead.Fetch(&l.tile.Tile, 0, j.x.Maps, j.x.Second, s.following(high, min(high+j.block, end)), iterations)
		l.ahead.Fetch(&l.tile.Tile, 1, j.y.Maps, j.y.Read, s.outputStrip(low, high), iterations)
		s.compute(l, low, high, j.y.Listener)
	}
}

// A samplesJob computes one slab of the row of a sample of the sink per task.
type samplesJob mapsJob

func (j *samplesJob) Do(th *threads.Thread, task int) {
	p, i := j.passes[task%len(j.passes)], task/len(j.passes)
	row := j.y.Samples[i] / p.columns.whole
	if i > 0 && j.y.Samples[i-1]/p.columns.whole == row {
		return
	}
	l := begin(th, j.space, j.passes[0])
	defer l.release()
	s := p.newTask(l, 1, &j.x, j.e, j.y.Maps)
	s.compute(l, row, row+1, nil)
}

// A mapsTask is the state of a task that computes successive blocks of a pass.
type mapsTask struct {
	*pass
	x *strips.Input
	y tensor.Maps
	tensor.Epilogue
	window window
	sums   []float32 // the outputs of a block
}

// taskFloats returns the memory of a mapsTask whose blocks have at most some rows.
func (p *pass) taskFloats(rows int) int {
	return p.rows.most(rows)*p.line() + (rows*p.columns.out+1)*p.out.pitch
}

// newTask takes taskFloats of l's memory.
func (p *pass) newTask(l *local, rows int, x *strips.Input, e tensor.Epilogue, y tensor.Maps) mapsTask {
	s := mapsTask{pass: p, x: x, y: y, Epilogue: e}
	s.window.v, s.sums = l.take(p.rows.most(rows)*p.line()), l.take(rows*p.columns.out*p.out.pitch)
	if e.Bias != nil {
		s.Bias = l.take(p.out.pitch)
		for i, o := range p.out.sources {
			s.Bias[i] = e.Bias[p.out.channel+max(o, 0)]
		}
	}
	return s
}

// outputStrip returns the output rows [low, high).
func (p *pass) outputStrip(low, high int) strips.Strip {
	return p.out.strip(low*p.columns.whole, (high-low)*p.columns.whole)
}

// iterations returns about how many prefetch iterations some output rows take.
func (p *pass) iterations(rows int) int {
	return p.bundles * p.panels.Parts * p.kernels.Iterations(p.rows.ceil(rows)*p.columns.ceil(p.columns.out), p.depth())
}

// reportFloats is about how many outputs are reported at a time: they are still in the L1 cache.
const reportFloats = 2 << 10

// compute computes the output rows [low, high), and reports them unless listener is nil.
func (s *mapsTask) compute(l *local, low, high int, listener strips.Listener) {
	s.cover(l, &s.window, s.x, low, high)
	if s.Add {
		s.loadSums(l, low, high)
	} else if !s.rows.reached() || !s.columns.reached() {
		clear(s.sums[:(high-low)*s.columns.out*s.out.pitch])
	}
	for i := range s.phases {
		if pixels := s.pixels(l, &s.phases[i], low, high); len(pixels) > 0 {
			s.multiply(l, &s.phases[i], pixels)
		}
	}
	s.storeSums(l, low, high, listener)
}

// loadSums copies the output rows [low, high) from the maps.
func (s *mapsTask) loadSums(l *local, low, high int) {
	y, block := strips.Input{Maps: s.y}, s.outputStrip(low, high)
	if s.out.bands == nil {
		s.out.load(l, s.sums, &y, block.Pixel, block.Pixels)
		return
	}
	for row := low; row < high; row++ {
		s.out.loadBands(l, s.sums[(row-low)*s.columns.out*s.out.pitch:], &y, s.outputStrip(row, row+1), 0)
	}
}

// storeSums copies them to the maps.
func (s *mapsTask) storeSums(l *local, low, high int, listener strips.Listener) {
	block, y := s.outputStrip(low, high), strips.Sink{Listener: listener}
	if s.out.bands != nil {
		for row := low; row < high; row++ {
			s.out.storeBands(l, s.y, s.sums[(row-low)*s.columns.out*s.out.pitch:], s.outputStrip(row, row+1))
		}
		y.Finished(l.th, block)
		return
	}
	chunk := max(reportFloats/block.Channels&^3, 16)
	for i := 0; i < block.Pixels; i += chunk {
		n := min(chunk, block.Pixels-i)
		s.out.store(l, s.y, s.sums[i*s.out.pitch:], block.Pixel+i, n)
		y.Finished(l.th, s.out.strip(block.Pixel+i, n))
	}
}

// pixels lists the pixels of a phase in the output rows [low, high).
func (s *mapsTask) pixels(l *local, f *phase, low, high int) []gemm.IndirectRow {
	list, rows, columns := l.rows[:0], &s.rows, &s.columns
	for example := low / rows.out; example*rows.out < high; example++ {
		top := example*rows.out + f.rows.To
		for i := max(rows.ceil(low-top), 0); i < f.rows.N && top+i*rows.outStride < high; i++ {
			row := example*rows.padded + f.rows.First + i*rows.inStride - rows.origin - s.window.first
			in := row*columns.padded + f.columns.First - columns.origin
			out := (top+i*rows.outStride-low)*columns.out + f.columns.To
			for range f.columns.N {
				list = append(list, gemm.IndirectRow{A: uintptr(4 * in * s.in.pitch), C: uintptr(4 * out * s.out.pitch)})
				in, out = in+columns.inStride, out+columns.outStride
			}
		}
	}
	l.rows = s.kernels.Pad(list)
	return l.rows
}

// multiply computes the sums of some pixels of a phase.
func (s *mapsTask) multiply(l *local, f *phase, pixels []gemm.IndirectRow) {
	t, width, lanes := &l.tile, s.out.bundleFloats, s.kernels.Lanes
	t.BStep, t.Resume, t.Init = uintptr(4*width), 0, nil
	for bundle := range s.bundles {
		t.A = unsafe.Pointer(&s.window.v[bundle*s.in.bundleFloats])
		for panel := range s.panels.Parts {
			vector, vectors := s.panels.Part(panel)
			t.C = unsafe.Pointer(&s.sums[bundle*width+vector*lanes])
			if s.Bias != nil {
				t.Init = unsafe.Pointer(&s.Bias[bundle*width+vector*lanes])
			}
			first := 0
			for i, k := range f.kBlocks {
				t.B = unsafe.Pointer(&f.packed[(bundle*len(f.inputOf)+first)*width+vector*lanes])
				t.Add, t.Low, t.High = isa.Flag(i > 0 || s.Add), tensor.NoLow, 0
				if i == len(f.kBlocks)-1 {
					t.Low, t.High = s.Low, s.High
				}
				s.kernels.Run(t, s.bundle, vectors, pixels, f.inputOf[first:][:k.Rows*k.N], &l.ahead)
				first += k.Rows * k.N
			}
		}
	}
}
