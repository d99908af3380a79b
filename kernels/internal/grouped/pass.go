package grouped

import (
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A direction is the geometry of forward or of backward-data.
type direction struct {
	kernels               *gemm.IndirectKernels
	rows, columns         axis
	inputs, outputs       int // of a group
	inputStep, outputStep int // between their weights
	bundle                int // groups of a bundle
}

// vectors returns how many vectors the outputs of a bundle take.
func (d *direction) vectors() int { return split.Even(d.bundle*d.outputs, d.kernels.Lanes).Parts }

// depth returns the weights of an output.
func (d *direction) depth() int { return d.rows.kernel * d.columns.kernel * d.inputs }

// packedFloats returns the memory of the packed weights of some groups.
func (d *direction) packedFloats(groups int) int {
	return split.Even(groups, d.bundle).Parts * d.depth() * d.vectors() * d.kernels.Lanes
}

// A pass computes a direction for a slab. The rows of its tiles are output pixels, their columns
// the outputs of a bundle, and their products are over (kh, kw, c).
type pass struct {
	*direction
	in, out layout
	bundles int
	panels  split.Tiling // divides the vectors of a bundle among tiles
	phases  []phase
	// weightOf has for each float of out the index of its first weight, or −1.
	weightOf []int32
}

// A phase is the output pixels that the same taps reach.
type phase struct {
	rows, columns tensor.PhaseOf
	kBlocks       []split.KBlock
	inputOf       []uintptr // for each product, the bytes from a pixel's first input
	weightOf      []int32   // for each product, the floats from an output's first weight
	packed        []float32 // [bundle][product][output]
}

// newPass plans n groups from first on.
func newPass(d *direction, first, n int) *pass {
	p := &pass{
		direction: d, bundles: split.Even(n, d.bundle).Parts, panels: split.NewTiling(d.vectors(), d.kernels.Vectors),
		in: newLayout(first, n, d.inputs, d.bundle, 1), out: newLayout(first, n, d.outputs, d.bundle, d.kernels.Lanes),
	}
	for _, o := range p.out.sources {
		if o >= 0 {
			o = (first+o/d.outputs)*d.outputs*d.depth() + o%d.outputs*d.outputStep
		}
		p.weightOf = append(p.weightOf, int32(o))
	}
	for _, v := range d.rows.phases {
		for _, h := range d.columns.phases {
			p.phases = append(p.phases, p.newPhase(v, h))
		}
	}
	return p
}

func (p *pass) newPhase(v, h tensor.PhaseOf) phase {
	f := phase{rows: v, columns: h, kBlocks: split.KBlocks(v.Taps, h.Taps*p.inputs)}
	for i := range v.Taps {
		for j := range h.Taps {
			tap := (v.LastTap+i*p.rows.tapStep)*p.columns.kernel + h.LastTap + j*p.columns.tapStep
			for c := range p.inputs {
				f.inputOf = append(f.inputOf, uintptr(4*(i*p.line()+j*p.in.pitch+c*p.bundle)))
				f.weightOf = append(f.weightOf, int32(tap+c*p.inputStep))
			}
		}
	}
	f.packed = floats.Aligned(p.bundles * len(f.inputOf) * p.out.bundleFloats)
	return f
}

// pack copies the slab's weights. Those of missing outputs stay zero.
func (p *pass) pack(w []float32) {
	for bundle := range p.bundles {
		outputs := tensor.Plane(p.weightOf, bundle, p.out.bundleFloats)
		for i := range p.phases {
			f := &p.phases[i]
			for k, offset := range f.weightOf {
				gather(tensor.Plane(f.packed, bundle*len(f.weightOf)+k, len(outputs)), w[offset:], outputs)
			}
		}
	}
}

// gather sets dst[i] = src[indices[i]] for each index that is not negative.
func gather(dst, src []float32, indices []int32) {
	dst = dst[:len(indices)]
	for i, at := range indices {
		if uint(at) < uint(len(src)) {
			dst[i] = src[at]
		}
	}
}

// blockFloats is about how many new inputs and outputs a block has. It stays in the L2 cache with its
// copies, the weights and the maps of the next block.
const blockFloats = 24 << 10

// blockPixels is how many pixels a block should have, so that weights are reused in the L1 cache.
const blockPixels = 32

// blockRows returns the output rows of a block.
func (p *pass) blockRows() int {
	row := p.line()*p.rows.inStride/p.rows.outStride + p.columns.out*p.out.pitch
	least := split.Even(blockPixels*len(p.phases), p.columns.out).Parts
	return max(blockFloats/row, min(least, 4*blockFloats/row), p.rows.kernel/2/p.rows.inStride, 1)
}

// A mapsTask is the state of a task that computes successive blocks of a pass.
type mapsTask struct {
	*pass
	x *strips.Input
	y tensor.Maps
	tensor.Epilogue
	band band
	sums []float32 // the outputs of a block
}

// taskFloats returns the memory of a mapsTask whose blocks have at most some rows.
func (p *pass) taskFloats(rows int) int {
	return p.rows.most(rows)*p.line() + (rows*p.columns.out+1)*p.out.pitch
}

// newTask takes taskFloats of l's memory.
func (p *pass) newTask(l *local, rows int, x *strips.Input, e tensor.Epilogue, y tensor.Maps) mapsTask {
	s := mapsTask{pass: p, x: x, y: y, Epilogue: e}
	s.band.v, s.sums = l.take(p.rows.most(rows)*p.line()), l.take(rows*p.columns.out*p.out.pitch)
	if e.Bias != nil {
		s.Bias = l.take(p.out.pitch)
		p.out.load(l, s.Bias, &strips.Input{Maps: tensor.Maps{V: e.Bias, Pitch: len(e.Bias)}}, 0, 1)
	}
	return s
}

// outputStrip returns the output rows [low, high).
func (p *pass) outputStrip(low, high int) strips.Strip {
	return p.out.strip(low*p.columns.out, (high-low)*p.columns.out)
}

// iterations returns about how many prefetch iterations some output rows take.
func (p *pass) iterations(rows int) int {
	return p.bundles * p.panels.Parts * p.kernels.Iterations(p.rows.ceil(rows)*p.columns.ceil(p.columns.out), p.depth())
}

// reportFloats is about how many outputs are reported at a time: they are still in the L1 cache.
const reportFloats = 2 << 10

// compute computes the output rows [low, high), and reports them unless listener is nil.
func (s *mapsTask) compute(l *local, low, high int, listener strips.Listener) {
	s.cover(l, &s.band, s.x, low, high)
	block := s.outputStrip(low, high)
	if s.Add {
		s.out.load(l, s.sums, &strips.Input{Maps: s.y}, block.Pixel, block.Pixels)
	} else if !s.rows.reached() || !s.columns.reached() {
		clear(s.sums[:block.Pixels*s.out.pitch])
	}
	for i := range s.phases {
		if pixels := s.pixels(l, &s.phases[i], low, high); len(pixels) > 0 {
			s.multiply(l, &s.phases[i], pixels)
		}
	}
	chunk := max(reportFloats/block.Channels&^3, 16)
	for i := 0; i < block.Pixels; i += chunk {
		n := min(chunk, block.Pixels-i)
		s.out.store(l, s.y, s.sums[i*s.out.pitch:], block.Pixel+i, n)
		if listener != nil {
			listener.Finished(l.th, s.out.strip(block.Pixel+i, n))
		}
	}
}

// pixels lists the pixels of a phase in the output rows [low, high).
func (s *mapsTask) pixels(l *local, f *phase, low, high int) []gemm.IndirectRow {
	list, rows, columns := l.rows[:0], &s.rows, &s.columns
	for example := low / rows.out; example*rows.out < high; example++ {
		top := example*rows.out + f.rows.To
		for i := max(rows.ceil(low-top), 0); i < f.rows.N && top+i*rows.outStride < high; i++ {
			row := example*rows.padded + f.rows.First + i*rows.inStride - rows.origin - s.band.first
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
		t.A = unsafe.Pointer(&s.band.v[bundle*s.in.bundleFloats])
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
