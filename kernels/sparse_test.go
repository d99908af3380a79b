package kernels

import (
	"math"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"unsafe"

	"convoy/internal/test/skip"
)

// genericSparse returns the reference for the loops with some of the panels of an implementation.
func genericSparse(panel, fewest, most int) sparseVectors {
	v := sparseVectors{sparsePanel: panel, markRows: genericMarkRows, markColumns: genericMarkColumns, findInfinite: genericFindInfinite}
	for panels := fewest; panels <= most; panels++ {
		v.sparseRows[panels] = func(s *sparseRows) { s.compute(false, panel, panels*panel) }
		v.sparseColumns[panels] = func(s *sparseRows) { s.compute(true, panel, panels*panel) }
	}
	return v
}

func genericMarkRows(m *zeroMarks) {
	for r := range m.rows {
		marks := unsafe.Slice((*byte)(unsafe.Add(m.marks, r*m.marksStep)), 2*m.groups)
		clear(marks)
		for j := range 16 * int(m.groups) {
			marks[j/8] |= byte(flag(*element(m.x, r*m.xRow, j) != 0)) << (j % 8)
		}
	}
}

func genericMarkColumns(m *zeroMarks) {
	for j := range 16 * int(m.groups) {
		group, word := uintptr(j/16)*m.marksStep, uint32(0)
		for r, offset := range unsafe.Slice(m.offsets, m.rows) {
			v := *element(m.x, offset, j)
			*element(m.copy, group, 16*r+j%16), word = v, word|uint32(flag(v != 0))<<r
		}
		*(*uint32)(unsafe.Pointer(element(m.marks, group, j%16))) = word
	}
}

func genericFindInfinite(m *zeroMarks) {
	for _, v := range unsafe.Slice((*float32)(m.x), 16*m.groups) {
		m.infinite |= uint32(flag(math.IsNaN(float64(v)) || math.IsInf(float64(v), 0)))
	}
}

func (s *sparseRows) compute(ofColumns bool, panel, columns int) {
	t, half := s.tile, uintptr(4)
	if ofColumns {
		half = 64
	}
	for r := range s.rows {
		var marks uint64
		for i := range uintptr(8) {
			marks |= uint64(*(*byte)(unsafe.Add(s.marks, r*s.marksRow+i/4*half+i%4))) << (8 * i)
		}
		for j := range columns {
			carry, inPanel := element(s.carry, 0, int(r)*columns+j), uintptr(j/panel)*s.panel
			chain := func(marks uint64) (sum float32) {
				if s.continues != 0 {
					sum = *carry
				}
				for k := range sparseDepth {
					switch {
					case marks>>k&1 == 0:
					case ofColumns:
						sum = fma(*element(t.a, r*t.aRow, 16*k), *element(t.b, 0, k*columns+j), sum)
					default:
						sum = fma(*element(t.a, r*t.aRow, k), *element(t.b, inPanel, k*panel+j%panel), sum)
					}
				}
				return sum
			}
			sum := chain(marks & s.all)
			if math.Float32bits(sum) == 1<<31 {
				sum = chain(s.all)
			}
			switch {
			case t.c == nil:
				*carry = sum
			case ofColumns:
				t.finish(int(r), int(inPanel/4)+j%panel, sum)
			default:
				t.finish(int(r), j, sum)
			}
		}
	}
}

// sparseCalls counts the calls of the loops of both forms.
type sparseCalls struct{ rows, columns atomic.Int64 }

// eachSparse runs f with an implementation that skips no zeros, and then with each that can, for up to
// so many of 100 inputs that are not zero. The first call has no counts.
func eachSparse(percent int, f func(calls *sparseCalls)) {
	before := active
	defer func() { active = before }()
	dense, narrow, wide := *before, *generic, *generic
	dense.sparsePercent, dense.wider = 0, nil
	active = &dense
	f(nil)
	narrow.cols, narrow.sparseVectors, wide.cols, wide.sparseVectors = 16, genericSparse(16, 3, 6), 64, genericSparse(64, 2, 2)
	var all []*isa
	if !skip.Bochs.On() {
		all = append(all, &narrow, &wide)
	}
	for _, i := range implementations {
		all = append(append(all, i), i.wider...)
	}
	for _, i := range all {
		if i.sparsePanel != i.cols {
			continue
		}
		counted, calls := *i, &sparseCalls{}
		count := func(loops *sparseLoops, n *atomic.Int64) {
			for panels, loop := range loops {
				if loop != nil {
					loops[panels] = func(s *sparseRows) { n.Add(1); loop(s) }
				}
			}
		}
		count(&counted.sparseRows, &calls.rows)
		count(&counted.sparseColumns, &calls.columns)
		counted.sparsePercent, counted.wider = percent, nil
		active = &counted
		f(calls)
	}
}

// sameWhenSparse fails unless compute has the same results with all loops that have spans for the outputs,
// and calls those of the rows and, if weights is set, of the columns.
func sameWhenSparse(t *testing.T, what any, outputs int, weights bool, compute func() [][]float32) {
	t.Helper()
	var want [][]float32
	eachSparse(100, func(calls *sparseCalls) {
		if calls == nil {
			want = compute()
		} else if active.spans(outputs).parts > 0 {
			for j, got := range compute() {
				sameBits(t, name([]any{what, active.name, active.cols, j}), got, want[j])
			}
			if calls.rows.Load() == 0 || weights && calls.columns.Load() == 0 {
				t.Errorf("%+v with %s: %d calls for rows, %d for columns", what, active.name, calls.rows.Load(), calls.columns.Load())
			}
		}
	})
}

func TestSparseForward(t *testing.T) {
	for i, s := range []Conv{
		squareConv(64, 3, 256, 1, 1, 0),
		squareConv(544, 3, 128, 1, 2, 0), // pieces that begin within a byte of the marks
		squareConv(48, 3, 128, 3, 2, 1),
		squareConv(32, 3, 48, 2, 1, 0),   // a piece of two rows
		squareConv(400, 2, 256, 1, 1, 0), // threads divide the spans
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
		sameWhenSparse(t, s, s.O, false, func() [][]float32 {
			fused, plain, c := before.clone(), before.clone(), l.plan(p)
			c.ForwardFused(p, n, x, l.b, l.activation, shortcut, fused)
			c.Forward(p, n, x, nil, false, plain)
			return [][]float32{fused.V, plain.V}
		})
	}
}

func TestSparseTraining(t *testing.T) {
	for i, c := range []sandwich{
		{s: squareConv(32, 17, 48, 1, 1, 0), cuts: []int{0, 1, 2}, gap: 32}, // one task has both gradients
		{s: squareConv(48, 5, 128, 1, 1, 0), cuts: []int{0, 3, 3, 4, 7}, add: true},
		{s: squareConv(16, 11, 128, 3, 2, 1), cuts: []int{0, 3}, gap: 3},
		{s: squareConv(64, 12, 80, 1, 2, 0), cuts: []int{0, 1, 2}},
		{s: squareConv(32, 6, 208, 1, 1, 0), cuts: []int{0, 2}},     // spans of two widths
		{s: squareConv(32, 14, 128, 1, 1, 0), cuts: []int{0, 1, 2}}, // the bias has wider tiles than a span
	} {
		c.kind = FusedReLU + FusedKind(i%2)
		for _, strips := range []bool{true, false} {
			p := newPool(t, 1+(i+int(flag(strips)))%3)
			sameWhenSparse(t, c, c.s.O, true, func() [][]float32 { return c.compute(p, strips) })
		}
	}
}

// Kernels, strides, groups, micro-batches and threads by chance, with the machine's own loops.
func TestSparseByChance(t *testing.T) {
	skip.Long(t)
	if active.markRows == nil {
		t.Skip("this machine has no such loops")
	}
	r := rand.New(rand.NewPCG(1, 2))
	for i := range 100 {
		groups, kh, kw := 1+r.IntN(5)/4, 1+r.IntN(3), 1+r.IntN(3)
		if r.IntN(2) == 0 {
			kh, kw = 1, 1
		}
		s := Conv{
			C: groups * 16 * (1 + r.IntN(36/(kh*kw))), O: groups * []int{48, 80, 128, 176, 256}[r.IntN(5)], H: 3 + r.IntN(18), W: 3 + r.IntN(18),
			KH: kh, KW: kw, StrideH: 1 + r.IntN(2), StrideW: 1 + r.IntN(2), PadH: r.IntN(2), PadW: r.IntN(2), Groups: groups,
		}
		if i%3 == 0 && kh*kw == 1 {
			s.StrideH, s.StrideW, s.PadH, s.PadW = 1, 1, 0, 0
		}
		c := sandwich{s: s, cuts: cutsFrom(1+r.IntN(5), uint32(i)), gap: 16 * r.IntN(2), kind: FusedReLU, add: i%4 == 0}
		p, strips := newPool(t, 1+r.IntN(4)), NewConvolution(s, false).Strips() && i%5 > 0
		var want [][]float32
		eachSparse(100, func(calls *sparseCalls) {
			if calls == nil {
				want = c.compute(p, strips)
			} else if active.name != generic.name {
				for j, got := range c.compute(p, strips) {
					sameBits(t, name([]any{c, active.name, j}), got, want[j])
				}
			}
		})
	}
}

func TestSparseProjection(t *testing.T) {
	for i, c := range []invertedCase{
		{48, 5, 7, 1, 1, 96, 3, 1, 48, FusedReLU6, FusedIdentity, true},
		{4, 9, 6, 1, 1, 80, 5, 2, 128, FusedReLU, FusedReLU, false},
	} {
		const n = 3
		stages, p := c.stages(), newPool(t, 1+i)
		sameWhenSparse(t, c, c.out, false, func() [][]float32 {
			z, r := noise(i), NewInvertedResidual(stages, c.sums)
			for j, s := range stages {
				l := newLayer(&z, s.Conv, s.Activation.Kind)
				r.Pack(p, j, l.w, l.b)
			}
			x, y := maps(z.floats, n*c.h*c.w, c.c, 0), maps(stale, n*stages[2].Out()/c.out, c.out, 0)
			r.Forward(p, n, x, x, y)
			return [][]float32{y.V}
		})
	}
}

// Where the product with a zero changes the result, it is computed.
func TestSparseKeepsProductsThatCount(t *testing.T) {
	const pixels, tiny = 100, math.SmallestNonzeroFloat32
	s, p := Conv{C: 128, H: 1, W: pixels, O: 128, KH: 1, KW: 1, StrideH: 1, StrideW: 1}, newPool(t, 1)
	// Element 0 of the forward pass and of gw has products of the first and of the second factors.
	for _, c := range []struct {
		first, second float32
		place         int // of the second
		want          uint32
	}{
		{-tiny, 1, 1, 0}, {-tiny, 1, 70, 0}, {-tiny, -1, 70, 1 << 31}, {1, float32(math.Inf(1)), 70, 0x7fc00000},
	} {
		x, factors := Maps{make([]float32, pixels*s.C), s.C}, func(n, step int) []float32 {
			v := make([]float32, n)
			for i := range v {
				v[i] = -1
			}
			v[0], v[c.place*step] = c.first, c.second
			return v
		}
		x.V[0] = 0.25
		eachSparse(50, func(*sparseCalls) {
			conv, y, gw := NewConvolution(s, true), Maps{stale(pixels * s.O), s.O}, stale(s.Weights())
			conv.Pack(p, factors(s.Weights(), 1), false)
			conv.Forward(p, 1, x, nil, false, y)
			conv.BackwardWeights(p, x, Maps{factors(pixels*s.O, s.O), s.O}, []int{0, 1}, gw, nil)
			for _, got := range []float32{y.V[0], gw[0]} {
				if bits := math.Float32bits(got); bits != c.want && (got == got || c.want != 0x7fc00000) {
					t.Errorf("%+v with %s: the bits %08x", c, active.name, bits)
				}
			}
		})
	}
}

func TestOnlySparseInputsAreSkipped(t *testing.T) {
	z, p, s := noise(1), newPool(t, 1), squareConv(64, 6, 128, 1, 1, 0)
	l, y := newLayer(&z, s, FusedIdentity), maps(stale, 36, s.O, 0)
	for _, rectified := range []bool{false, true} {
		x := maps(z.floats, 36, s.C, 0)
		if rectified {
			positive(x.V)
		}
		eachSparse(65, func(calls *sparseCalls) {
			c := l.plan(p)
			c.Forward(p, 1, x, nil, false, y)
			c.BackwardWeights(p, x, y, []int{0, 1}, stale(s.Weights()), nil)
			if calls != nil && (calls.rows.Load() > 0 != rectified || calls.columns.Load() > 0 != rectified) {
				t.Errorf("rectified %v, %s: %d calls for rows, %d for columns", rectified, active.name, calls.rows.Load(), calls.columns.Load())
			}
		})
	}
}
