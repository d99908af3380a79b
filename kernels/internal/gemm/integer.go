package gemm

import (
	"slices"
	"unsafe"

	"github.com/klauspost/cpuid/v2"
	"golang.org/x/sys/cpu"

	"convoy/kernels/internal/isa"
)

// Integers returns the micro-kernels for operands that package integer has rounded. They have the forms
// of rows and of columns, and one segment, and B has no gaps. K counts pairs of integers, and the units
// follow them as one more k. A micro-kernel computes
//
//	sum     = Σ A[r][k] · B[k][j], exactly
//	C[r][j] = init[r][j] + float32(sum) · unit of A[r] · unit of B[j]
//
// and then applies the shortcut and the bounds, as for float32. The form of rows fuses the addition with
// the last product. That of columns does not, so that its results can also be added later.
func Integers() *Kernels { return (*IntegerSets.Active())[0] }

// IntegersFaster reports whether the micro-kernels of Integers have a higher peak than those of Active.
// Without VNNI they need two instructions for twice the products. That gains only if the additions
// have vector units of their own, which they lack with AVX-512 and NEON.
func IntegersFaster() bool {
	return isa.Active == isa.AVX2 || isa.Active == isa.AVX512 && cpu.X86.HasAVX512VNNI
}

// Depth returns the K of a sum of some products.
func (i *Kernels) Depth(products int) int {
	if i.Integer {
		return (products + 1) / 2
	}
	return products
}

var (
	integerTiles = isa.Table[tileVectors]{isa.Generic: genericIntegerTiles()}
	vnniTiles    isa.Table[tileVectors]
)

// IntegerSets has the variants of Integers that this processor can run, the fastest first. Tests reorder them.
var IntegerSets = func() (sets isa.Table[[]*Kernels]) {
	add := func(set isa.Set, tiles *isa.Table[tileVectors], rows, cols int) {
		i := newKernels(set, rows, cols, 0)
		i.tileVectors, i.Integer = &tiles[set], true
		sets[set] = append(sets[set], &i)
	}
	add(isa.Generic, &integerTiles, 6, 32)
	add(isa.NEON, &integerTiles, 3, 16)
	// The wide tile has fewer instructions, which Intel's cores are short of, and twice the loads.
	add(isa.AVX2, &integerTiles, 6, 16)
	add(isa.AVX2, &integerTiles, 3, 32)
	if cpuid.CPU.VendorID == cpuid.Intel {
		slices.Reverse(sets[isa.AVX2])
	}
	if cpu.X86.HasAVX512VNNI {
		add(isa.AVX512, &vnniTiles, 12, 32)
	}
	add(isa.AVX512, &integerTiles, 12, 32)
	return sets
}()

func genericIntegerTiles() (g tileVectors) {
	for nv := 1; nv < len(g.TileRows); nv++ {
		for rows := 1; rows <= MaxRows; rows++ {
			g.TileRows[nv][rows] = func(t *Tile) { t.each(rows, func() { t.computeIntegers(rows, 16*nv, t.ARow, 4, true) }) }
			g.TileColumns[nv][rows] = func(t *Tile) { t.each(rows, func() { t.computeIntegers(rows, 16*nv, 4, t.AStep, false) }) }
		}
	}
	return g
}

func (t *Tile) computeIntegers(rows, cols int, aRow, aStep uintptr, fuses bool) {
	for r := range uintptr(rows) {
		var sums [64]int32
		for k := range t.K {
			a := *(*[2]int16)(unsafe.Add(t.A, r*aRow+k*aStep))
			for j, b := range unsafe.Slice((*[2]int16)(unsafe.Add(t.B, k*uintptr(4*cols))), cols) {
				sums[j] += int32(a[0])*int32(b[0]) + int32(a[1])*int32(b[1])
			}
		}
		for j, sum := range sums[:cols] {
			v, unit := float32(sum)**isa.At(t.A, r*aRow+t.K*aStep, 0), *isa.At(t.B, t.K*uintptr(4*cols), j)
			if t.Init == nil || !fuses {
				t.Finish(int(r), j, float32(v*unit))
			} else {
				t.store(int(r), j, isa.FMA(v, unit, *isa.At(t.Init, r*t.InitRow, j)))
			}
		}
	}
}
