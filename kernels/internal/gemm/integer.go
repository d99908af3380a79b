package gemm

import (
	"slices"
	"unsafe"

	"github.com/klauspost/cpuid/v2"
	"golang.org/x/sys/cpu"

	"convoy/kernels/internal/isa"
)

// ActiveInt16Kernels returns the GEMM micro-kernels for operands that package integer has quantised to
// 16 bits. They support row-major and column-major A, and one segment. The rows of B must be contiguous.
// Tile.KPerSegment counts pairs of integers. The dequantisation scales follow the pairs as one more k. A
// micro-kernel computes
//
//	sum     = Σ A[r][k] · B[k][j], exactly
//	C[r][j] = Addend[r][j] + float32(sum) · scale of A[r] · scale of B[j]
//
// and then adds the residual input and clamps, as for float32. For row-major A, the addition and the
// last multiplication are one FMA. For column-major A they are not, so that adding the product to C
// later gives the same bits.
func ActiveInt16Kernels() *Kernels { return (*Int16KernelVariantsByISA.Active())[0] }

// Int16IsFasterThanFloat32 reports whether the 16-bit integer micro-kernels have a higher peak throughput
// than the float32 ones on this CPU. Without VNNI, they need two instructions for twice as many products.
// That is a gain only if the additions run on separate vector units, which AVX-512 and NEON lack.
func Int16IsFasterThanFloat32() bool {
	return isa.Active == isa.AVX2 || isa.Active == isa.AVX512 && cpu.X86.HasAVX512VNNI
}

// NumKSteps returns the value of Tile.KPerSegment for a sum of the given number of products. Integer
// micro-kernels compute two products in each step of k.
func (ks *Kernels) NumKSteps(products int) int {
	if ks.IsInt16 {
		return (products + 1) / 2
	}
	return products
}

var (
	integerTiles = isa.Table[microKernelsByLayoutOfA]{isa.Generic: genericInt16MicroKernels()}
	vnniTiles    isa.Table[microKernelsByLayoutOfA]
)

// Int16KernelVariantsByISA lists, for each instruction set, the variants of the integer micro-kernels that
// this CPU can run. The fastest variant is first. Tests reorder the variants.
var Int16KernelVariantsByISA = func() (sets isa.Table[[]*Kernels]) {
	add := func(set isa.Set, tiles *isa.Table[microKernelsByLayoutOfA], rows, cols int) {
		i := newKernels(set, rows, cols, 0)
		i.microKernelsByLayoutOfA, i.IsInt16 = &tiles[set], true
		sets[set] = append(sets[set], &i)
	}
	add(isa.Generic, &integerTiles, 6, 32)
	add(isa.NEON, &integerTiles, 3, 16)
	// The 3×32 tile needs fewer instructions than the 6×16 tile, but twice the loads. Intel's cores are
	// limited by instruction throughput, so they prefer the 3×32 tile.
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

func genericInt16MicroKernels() (g microKernelsByLayoutOfA) {
	for nv := 1; nv < len(g.TileRowMajorA); nv++ {
		for rows := 1; rows <= MaxTileHeight; rows++ {
			g.TileRowMajorA[nv][rows] = func(t *Tile) { t.forEachTile(rows, func() { t.computeIntegers(rows, 16*nv, t.ARowStride, 4, true) }) }
			g.TileColumnMajorA[nv][rows] = func(t *Tile) { t.forEachTile(rows, func() { t.computeIntegers(rows, 16*nv, 4, t.AKStride, false) }) }
		}
	}
	return g
}

func (t *Tile) computeIntegers(rows, cols int, aRow, aStep uintptr, useFMA bool) {
	for r := range uintptr(rows) {
		var sums [64]int32
		for k := range t.KPerSegment {
			a := *(*[2]int16)(unsafe.Add(t.A, r*aRow+k*aStep))
			for j, b := range unsafe.Slice((*[2]int16)(unsafe.Add(t.B, k*uintptr(4*cols))), cols) {
				sums[j] += int32(a[0])*int32(b[0]) + int32(a[1])*int32(b[1])
			}
		}
		for j, sum := range sums[:cols] {
			v, unit := float32(sum)**isa.Float32At(t.A, r*aRow+t.KPerSegment*aStep, 0), *isa.Float32At(t.B, t.KPerSegment*uintptr(4*cols), j)
			if t.Addend == nil || !useFMA {
				t.ApplyEpilogue(int(r), j, float32(v*unit))
			} else {
				t.clampAndStore(int(r), j, isa.FMA(v, unit, *isa.Float32At(t.Addend, r*t.AddendRowStride, j)))
			}
		}
	}
}
