package gemm

import (
	"fmt"
	"testing"
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/test/kerneltest"
)

func TestTranspose(t *testing.T) {
	kerneltest.EachISA(t, func(t *testing.T) {
		for rows := 1; rows <= 3; rows++ {
			for columns := 1; columns <= 3; columns++ {
				z := kerneltest.Noise(rows)
				src := z.Floats(16 * rows * (16*columns + 3))
				run := func(f func(m *matrices)) []float32 {
					dst := kerneltest.NaNBuffer(16 * columns * (16*rows + 5))
					f(&matrices{
						src: unsafe.Pointer(&src[0]), srcRowStride: uintptr(4 * (16*columns + 3)),
						dst: unsafe.Pointer(&dst[0]), dstRowStride: uintptr(4 * (16*rows + 5)),
						rowsDiv16: uintptr(rows), columnsDiv16: uintptr(columns),
					})
					return dst
				}
				kerneltest.AssertSameBits(t, fmt.Sprintf("%d×%d", 16*rows, 16*columns), run(Active().transpose), run(Float32KernelsByISA[isa.Generic].transpose))
			}
		}
	})
}

func TestGatherPanels(t *testing.T) {
	kerneltest.EachISA(t, func(t *testing.T) {
		for rows := 1; rows <= 3; rows++ {
			for panels := 1; panels <= 3; panels++ {
				for width := 1; width <= 2; width++ {
					z := kerneltest.Noise(rows)
					columns := 16*width*panels + 3
					src := z.Floats(rows * columns)
					run := func(f func(g *PanelGather)) []float32 {
						dst := kerneltest.NaNBuffer(panels * (16*width*rows + 5))
						f(&PanelGather{
							Src: unsafe.Pointer(&src[0]), SrcRowStride: uintptr(4 * columns),
							Dst: unsafe.Pointer(&dst[0]), DstPanelStride: uintptr(4 * (16*width*rows + 5)),
							NumRows: uintptr(rows), NumPanels: uintptr(panels), PanelColumnsDiv16: uintptr(width),
						})
						return dst
					}
					kerneltest.AssertSameBits(t, fmt.Sprintf("%d×%d×%d", rows, panels, 16*width), run(Active().packPanels), run(Float32KernelsByISA[isa.Generic].packPanels))
				}
			}
		}
	})
}

func TestTrees(t *testing.T) {
	cuts := [][]int{{0, 3}, {0, 1, 3, 4, 4}, {0, 0, 5, 5, 5, 6, 7, 11, 13}, {0, 2, 300}}
	kerneltest.EachISA(t, func(t *testing.T) {
		for i, cut := range cuts {
			leaves, n := SummationTreeLeaves(nil, cut), cut[len(cut)-1]
			for rows := 1; rows <= Active().TileHeight; rows++ {
				z := kerneltest.Noise(i*16 + rows)
				columns := 16 * (1 + (i+rows)%5)
				a, b := z.Floats(n*(rows+2)), z.Floats(n*90)
				run := func(i *Kernels) []float32 {
					c, stack := floats.Aligned(rows*96), floats.Aligned(SummationStackFloats(cut, Active()))
					i.RunTreeSumTile(&TreeTile{
						A: unsafe.Pointer(&a[0]), AKStride: uintptr(4 * (rows + 2)),
						B: unsafe.Pointer(&b[0]), BKStride: 4 * 90,
						C: unsafe.Pointer(&c[0]), CRowStride: 4 * 96, UsesNonTemporalStores: uintptr(rows % 2),
						Leaves: unsafe.Pointer(&leaves[0]), NumLeaves: uintptr(len(leaves)), PartialSumStack: unsafe.Pointer(&stack[0]),
					}, rows, columns)
					return c
				}
				kerneltest.AssertSameBits(t, fmt.Sprintf("%v, %d×%d", cut, rows, columns), run(Active()), run(&Float32KernelsByISA[isa.Generic]))
			}
		}
	})
}

// BenchmarkTree is the largest tile over eight leaves, operands in the first cache.
func BenchmarkTree(b *testing.B) {
	for _, set := range isa.Available[:len(isa.Available)-1] {
		impl := &Float32KernelsByISA[set]
		for _, n := range []int{1, 4, 32} {
			b.Run(fmt.Sprintf("%s/%d", set, n), func(b *testing.B) {
				const panels = 2
				cuts := []int{0, n, 2 * n, 3 * n, 4 * n, 5 * n, 6 * n, 7 * n, 8 * n}
				leaves, width := SummationTreeLeaves(nil, cuts), panels*impl.TileWidth
				x, y, z, stack := floats.Aligned(8*n*impl.TileHeight), floats.Aligned(8*n*width), floats.Aligned(impl.TileHeight*width), floats.Aligned(SummationStackFloats(cuts, impl))
				t := TreeTile{Leaves: unsafe.Pointer(&leaves[0]), NumLeaves: 8, PartialSumStack: unsafe.Pointer(&stack[0])}
				for b.Loop() {
					t.A, t.AKStride, t.B, t.BKStride = unsafe.Pointer(&x[0]), uintptr(4*impl.TileHeight), unsafe.Pointer(&y[0]), uintptr(4*width)
					t.C, t.CRowStride = unsafe.Pointer(&z[0]), uintptr(4*width)
					impl.RunTreeSumTile(&t, impl.TileHeight, width)
				}
				b.ReportMetric(float64(2*8*n*impl.TileHeight*width)*float64(b.N)/float64(b.Elapsed().Nanoseconds()), "GFLOP/s")
			})
		}
	}
}
