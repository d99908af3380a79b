package interleaved

import (
	"convoy/internal/numeric/floats"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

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

func newPass(d *direction, bundles int, in, out layout) *pass {
	p := &pass{direction: d, in: in, out: out, bundles: bundles, panels: split.NewTiling(d.vectors(), d.kernels.Vectors)}
	for _, o := range p.out.sources {
		if o >= 0 {
			o = (out.channel+o-o%d.outputs)*d.depth() + o%d.outputs*d.outputStep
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
