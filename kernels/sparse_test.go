package kernels

import (
	"math"
	"sync/atomic"
	"testing"
	"unsafe"
)

// genericSparse is the reference for the loops.
var genericSparse = sparseVectors{genericMark, genericMultiply}

func genericMark(s *sparseRows) {
	masks := unsafe.Slice(s.masks, s.tile.k*s.rows)
	clear(masks)
	for r, offset := range unsafe.Slice(s.offsets, s.rows) {
		for i := 0; offset >= 0 && i < int(s.tile.k)*sparseDepth; i++ {
			if *element(s.tile.a, uintptr(offset), i) != 0 {
				masks[i/sparseDepth*int(s.rows)+r] |= 1 << (i % sparseDepth)
			}
		}
	}
}

func genericMultiply(s *sparseRows) {
	t, offsets := &s.tile, unsafe.Slice(s.offsets, s.rows)
	for r, mask := range unsafe.Slice(s.masks, s.rows) {
		for j := range sparseOutputs {
			var sum float32
			if s.carry != nil {
				sum = *element(s.carry, 0, r*sparseOutputs+j)
			}
			b := [2]unsafe.Pointer{t.b, s.second}[j/sparsePanel]
			for k := range sparseDepth {
				if mask>>k&1 != 0 {
					sum = fma(*element(t.a, uintptr(offsets[r]), k), *element(b, 0, k*sparsePanel+j%sparsePanel), sum)
				}
			}
			t.finish(r, j, sum)
		}
	}
}

// sparsePlan returns the plan of l for an implementation with these loops, which then skips zeros.
func sparsePlan(p *Pool, l layer, loops sparseVectors) *Convolution {
	c, with := NewConvolution(l.s, true), *generic
	with.cols, with.sparseVectors = sparsePanel, loops
	forth := &c.algorithm.(*direct).forth
	forth.isa, forth.sparse = &with, true
	c.Pack(p, l.w, false)
	return c
}

// Skipping zeros changes no bit, also where sums underflow to −0.
func TestSparse(t *testing.T) {
	for i, s := range []Conv{
		squareConv(64, 3, 256, 1, 1, 0),
		squareConv(384, 3, 128, 1, 2, 0), // two pieces
		squareConv(64, 3, 128, 3, 2, 1),
		squareConv(64, 2, 128, 2, 1, 0), // a piece of two rows
	} {
		const n = 2
		z, pixels, p := noise(i), n*s.OutH()*s.OutW(), newPool(t, 1+(i+1)%3)
		l := newLayer(&z, s, FusedKind((i+1)%3))
		x, before, shortcut := maps(z.floats, n*s.H*s.W, s.C, 0), maps(z.floats, pixels, s.O, i), Maps{}
		positive(x.V)
		clear(x.V[:s.C])
		if i%2 == 0 {
			shortcut = maps(z.sparse, pixels, s.O, 2)
		}
		want := before.clone()
		l.inTwoPasses(p, n, x, shortcut, want)
		for _, loops := range []sparseVectors{genericSparse, active.sparseVectors} {
			if loops.mark == nil {
				continue
			}
			var skipped atomic.Bool
			got, counted := before.clone(), sparseVectors{loops.mark, func(s *sparseRows) { skipped.Store(true); loops.multiply(s) }}
			sparsePlan(p, l, counted).ForwardFused(p, n, x, l.b, l.activation, shortcut, got)
			sameBits(t, name(s), got.V, want.V)
			if !skipped.Load() {
				t.Errorf("%+v: half of the inputs are zeros, but none was skipped", s)
			}
		}
	}
}

// Where the product with a zero changes the result, it is computed.
func TestSparseKeepsProductsThatCount(t *testing.T) {
	z, p, s := noise(1), newPool(t, 1), squareConv(64, 1, 128, 1, 1, 0)
	x := Maps{make([]float32, s.C), s.C}
	x.V[0] = 0.25
	infinite, negativeZero := newLayer(&z, s, FusedIdentity), newLayer(&z, s, FusedIdentity)
	infinite.w[s.C+1], infinite.b[0] = float32(math.Inf(1)), 0
	negativeZero.w[1] = 1 // its product turns the sum from −0 into +0
	for _, l := range []layer{infinite, negativeZero} {
		dense, want, got := NewConvolution(s, true), Maps{stale(s.O), s.O}, Maps{stale(s.O), s.O}
		dense.Pack(p, l.w, false)
		dense.Forward(p, 1, x, l.b, false, want)
		sparsePlan(p, l, genericSparse).Forward(p, 1, x, l.b, false, got)
		sameBits(t, "y", got.V, want.V)
	}
}
