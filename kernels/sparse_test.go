package kernels

import (
	"fmt"
	"math"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"unsafe"

	"golang.org/x/sys/cpu"

	"convoy/internal/test/skip"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/test/kerneltest"
)

// genericSparse returns the reference for the loops with some of the panels of an implementation.
func genericSparse(panel, fewest, most int) gemm.SparseKernels {
	v := gemm.SparseKernels{SparsePanelColumns: panel, BuildRowNonZeroMasks: genericMaskRows, BuildColumnNonZeroMasks: genericMaskColumns, FindNonFinite: genericFindInfinite}
	for panels := fewest; panels <= most; panels++ {
		v.SparseRowMajorA[panels] = func(s *gemm.SparseRows) { computeSparse(s, false, panel, panels*panel) }
		v.SparseColumnMajorA[panels] = func(s *gemm.SparseRows) { computeSparse(s, true, panel, panels*panel) }
	}
	return v
}

func genericMaskRows(m *gemm.MaskScan) {
	for r := range m.NumRows {
		mask := unsafe.Slice((*byte)(unsafe.Add(m.NonZeroMasks, r*m.MaskStride)), 2*m.ColumnsDiv16)
		clear(mask)
		for j := range 16 * int(m.ColumnsDiv16) {
			mask[j/8] |= byte(isa.BoolToUintptr(*isa.Float32At(m.X, r*m.XRowStride, j) != 0)) << (j % 8)
		}
	}
}

func genericMaskColumns(m *gemm.MaskScan) {
	for j := range 16 * int(m.ColumnsDiv16) {
		group, word := uintptr(j/16)*m.MaskStride, uint32(0)
		for r, offset := range unsafe.Slice(m.RowOffsets, m.NumRows) {
			v := *isa.Float32At(m.X, offset, j)
			*isa.Float32At(m.PackedColumns, group, 16*r+j%16), word = v, word|uint32(isa.BoolToUintptr(v != 0))<<r
		}
		*(*uint32)(unsafe.Pointer(isa.Float32At(m.NonZeroMasks, group, j%16))) = word
	}
}

func genericFindInfinite(m *gemm.MaskScan) {
	for _, v := range unsafe.Slice((*float32)(m.X), 16*m.ColumnsDiv16) {
		m.FoundNonFinite |= uint32(isa.BoolToUintptr(math.IsNaN(float64(v)) || math.IsInf(float64(v), 0)))
	}
}

func computeSparse(s *gemm.SparseRows, ofColumns bool, panel, columns int) {
	t, half := s.Tile, uintptr(4)
	if ofColumns {
		half = 64
	}
	for r := range s.NumRows {
		var mask uint64
		for i := range uintptr(8) {
			mask |= uint64(*(*byte)(unsafe.Add(s.NonZeroMasks, r*s.MaskRowStride+i/4*half+i%4))) << (8 * i)
		}
		for j := range columns {
			carry, inPanel := isa.Float32At(s.PartialSums, 0, int(r)*columns+j), uintptr(j/panel)*s.PanelStride
			chain := func(mask uint64) (sum float32) {
				if s.ResumesPartialSums != 0 {
					sum = *carry
				}
				for k := range gemm.SparseKStepsPerCall {
					switch {
					case mask>>k&1 == 0:
					case ofColumns:
						sum = isa.FMA(*isa.Float32At(t.A, r*t.ARowStride, 16*k), *isa.Float32At(t.B, 0, k*columns+j), sum)
					default:
						sum = isa.FMA(*isa.Float32At(t.A, r*t.ARowStride, k), *isa.Float32At(t.B, inPanel, k*panel+j%panel), sum)
					}
				}
				return sum
			}
			sum := chain(mask & s.ValidKMask)
			if math.Float32bits(sum) == 1<<31 {
				sum = chain(s.ValidKMask)
			}
			switch {
			case t.C == nil:
				*carry = sum
			case ofColumns:
				t.ApplyEpilogue(int(r), int(inPanel/4)+j%panel, sum)
			default:
				t.ApplyEpilogue(int(r), j, sum)
			}
		}
	}
}

// sparseCalls counts the calls of the loops of both forms.
type sparseCalls struct {
	rows, columns atomic.Int64
	reference     bool // the loops are those of genericSparse
}

func (c *sparseCalls) String() string {
	if c == nil {
		return "dense loops"
	}
	return fmt.Sprintf("panels of %d (generic: %v)", gemm.Active().TileWidth, c.reference)
}

// eachSparse runs f with an implementation that skips no zeros, and then with each that can, for up to
// so many of 100 inputs that are not zero. The first call has no counts.
func eachSparse(percent int, f func(calls *sparseCalls)) {
	active := gemm.Active()
	before := *active
	defer func() { *active = before }()
	var all []gemm.Kernels
	if !skip.Bochs.On() {
		narrow, wide := gemm.Float32KernelsByISA[isa.Generic], gemm.Float32KernelsByISA[isa.Generic]
		narrow.TileWidth, narrow.SparseKernels, wide.TileWidth, wide.SparseKernels = 16, new(genericSparse(16, 3, 6)), 64, new(genericSparse(64, 2, 2))
		all = append(all, narrow, wide)
	}
	references := len(all)
	for _, set := range isa.Available {
		all = append(all, gemm.Float32KernelsByISA[set])
		for _, i := range gemm.Float32KernelsByISA[set].WiderTileVariants {
			all = append(all, *i)
		}
	}
	active.SparseMaxNonZeroPercent, active.WiderTileVariants = 0, nil
	f(nil)
	for n, counted := range all {
		if counted.SparsePanelColumns != counted.TileWidth || n >= references && !cpu.X86.HasBMI1 {
			continue
		}
		calls := &sparseCalls{reference: n < references}
		count := func(loops *gemm.SparseKernelTable, n *atomic.Int64) {
			for panels, loop := range loops {
				if loop != nil {
					loops[panels] = func(s *gemm.SparseRows) { n.Add(1); loop(s) }
				}
			}
		}
		counted.SparseKernels = new(*counted.SparseKernels)
		count(&counted.SparseRowMajorA, &calls.rows)
		count(&counted.SparseColumnMajorA, &calls.columns)
		counted.SparseMaxNonZeroPercent, counted.WiderTileVariants = percent, nil
		*active = counted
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
		} else if gemm.Active().GroupPanelsIntoSparseTiles(outputs).NumParts > 0 {
			for j, got := range compute() {
				kerneltest.AssertSameBits(t, name([]any{what, calls, j}), got, want[j])
			}
			if calls.rows.Load() == 0 || weights && calls.columns.Load() == 0 {
				t.Errorf("%+v with %s: %d calls for rows, %d for columns", what, calls, calls.rows.Load(), calls.columns.Load())
			}
		}
	})
}

func TestSparseForward(t *testing.T) {
	for i, s := range []Conv{
		squareConv(64, 3, 256, 1, 1, 0),
		squareConv(544, 3, 128, 1, 2, 0), // K blocks that begin within a byte of the mask
		squareConv(48, 3, 128, 3, 2, 1),
		squareConv(32, 3, 48, 2, 1, 0),   // a K block of two rows
		squareConv(400, 2, 256, 1, 1, 0), // threads divide the spans
	} {
		const n = 2
		z, pixels, p := kerneltest.Noise(i), n*s.OutH()*s.OutW(), newPool(t, 1+(i+1)%3)
		l := newLayer(&z, s, FusedKind((i+1)%3))
		x, before, shortcut := maps(z.Floats, n*s.H*s.W, s.C, 0), maps(z.Floats, pixels, s.O, i), Maps{}
		positive(x.V)
		clear(x.V[:s.C])
		if i%2 == 0 {
			shortcut = maps(z.FloatsWithTiesAndZeros, pixels, s.O, 2)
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
			t.Run(name([]any{i, strips}), func(t *testing.T) {
				skip.Case(t, strips == (i%2 == 0), skip.Emulation, skip.PureGo)
				p := newPool(t, 1+(i+int(isa.BoolToUintptr(strips)))%3)
				sameWhenSparse(t, c, c.s.O, true, func() [][]float32 { return c.compute(p, strips) })
			})
		}
	}
}

// Kernels, strides, groups, micro-batches and threads by chance, with the machine's own loops.
func TestSparseByChance(t *testing.T) {
	skip.Long(t)
	if gemm.Active().BuildRowNonZeroMasks == nil {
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
		c := sandwich{s: s, cuts: kerneltest.RandomMicroBatchCuts(1+r.IntN(5), uint32(i)), gap: 16 * r.IntN(2), kind: FusedReLU, add: i%4 == 0}
		p, strips := newPool(t, 1+r.IntN(4)), NewConvolution(s, false).Strips() && i%5 > 0
		var want [][]float32
		eachSparse(100, func(calls *sparseCalls) {
			if calls == nil {
				want = c.compute(p, strips)
			} else if !calls.reference {
				for j, got := range c.compute(p, strips) {
					kerneltest.AssertSameBits(t, name([]any{c, calls, j}), got, want[j])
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
			z, r := kerneltest.Noise(i), NewInvertedResidual(stages, c.sums)
			for j, s := range stages {
				l := newLayer(&z, s.Conv, s.Activation.Kind)
				r.Pack(p, j, l.w, l.b)
			}
			x, y := maps(z.Floats, n*c.h*c.w, c.c, 0), maps(kerneltest.NaNBuffer, n*stages[2].Out()/c.out, c.out, 0)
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
		eachSparse(50, func(calls *sparseCalls) {
			conv, y, gw := NewConvolution(s, true), Maps{kerneltest.NaNBuffer(pixels * s.O), s.O}, kerneltest.NaNBuffer(s.Weights())
			conv.Pack(p, factors(s.Weights(), 1), false)
			conv.Forward(p, 1, x, nil, false, y)
			conv.BackwardWeights(p, x, Maps{factors(pixels*s.O, s.O), s.O}, []int{0, 1}, gw, nil)
			for _, got := range []float32{y.V[0], gw[0]} {
				if bits := math.Float32bits(got); bits != c.want && (got == got || c.want != 0x7fc00000) {
					t.Errorf("%+v with %s: the bits %08x", c, calls, bits)
				}
			}
		})
	}
}

func TestOnlySparseInputsAreSkipped(t *testing.T) {
	z, p, s := kerneltest.Noise(1), newPool(t, 1), squareConv(64, 6, 128, 1, 1, 0)
	l, y := newLayer(&z, s, FusedIdentity), maps(kerneltest.NaNBuffer, 36, s.O, 0)
	for _, rectified := range []bool{false, true} {
		x := maps(z.Floats, 36, s.C, 0)
		if rectified {
			positive(x.V)
		}
		eachSparse(65, func(calls *sparseCalls) {
			c := l.plan(p)
			c.Forward(p, 1, x, nil, false, y)
			c.BackwardWeights(p, x, y, []int{0, 1}, kerneltest.NaNBuffer(s.Weights()), nil)
			if calls != nil && (calls.rows.Load() > 0 != rectified || calls.columns.Load() > 0 != rectified) {
				t.Errorf("rectified %v, %s: %d calls for rows, %d for columns", rectified, calls, calls.rows.Load(), calls.columns.Load())
			}
		})
	}
}
