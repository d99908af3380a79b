package gemm

import (
	"fmt"
	"testing"
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
	"convoy/kernels/internal/test/kerneltest"
)

// tileCase is a tile of any form with everything that can differ.
type tileCase struct {
	columns        bool // whether k has steps of aStep
	rows, cols     int
	k, segs, skip  int
	below, present int
	init           int // 0: none, 1: C itself, 2: a bias
	relu           bool
	high, shortcut bool
	seed           uint32
}

// run computes the case with f and returns C with what lies around it.
func (c tileCase) run(f MicroKernel) []float32 {
	z := kerneltest.Noise(c.seed)
	k := c.k*c.segs + c.skip*c.segs
	rows := c.rows * (1 + c.below)
	a, b := z.Floats(2*rows*k+c.cols), z.Floats((k+1)*(c.cols+3))
	out, bias := z.Floats(rows*(c.cols+5)), z.Floats(c.cols)
	t := Tile{
		A: unsafe.Pointer(&a[0]), ARowStride: uintptr(4 * k), AKStride: uintptr(4 * c.rows), ASegmentSkipBytes: uintptr(4 * c.skip),
		B: unsafe.Pointer(&b[0]), BKStride: uintptr(4 * (c.cols + 3)), BSegmentSkipBytes: uintptr(4 * c.skip * (c.cols + 3)),
		C: unsafe.Pointer(&out[0]), CRowStride: uintptr(4 * (c.cols + 5)),
		KPerSegment: uintptr(c.k), NumKSegments: uintptr(c.segs), ClampMin: tensor.NoClampMin, numTilesBelow: uintptr(c.below), ValidTailColumns: uintptr(c.present),
	}
	if c.columns {
		t.ASegmentSkipBytes *= uintptr(c.rows)
	}
	switch c.init {
	case 1:
		t.Addend, t.AddendRowStride = t.C, t.CRowStride
	case 2:
		t.Addend = unsafe.Pointer(&bias[0])
	}
	if c.relu {
		t.ClampMin = 0
	}
	if c.relu && c.high {
		t.ClampMax = 0.5
	}
	if c.shortcut {
		t.Residual, t.ResidualRowStride = unsafe.Pointer(&z.Floats(rows * (c.cols + 1))[0]), uintptr(4*(c.cols+1))
	}
	f(&t)
	return out
}

func TestTiles(t *testing.T) {
	kerneltest.EachAssemblyISA(t, func(t *testing.T) {
		checkTiles(t, &Active().TileRowMajorA, &Float32KernelsByISA[isa.Generic].TileRowMajorA, false, true, 16)
		checkTiles(t, &Active().TileRowMajorPrefetchingA, &Float32KernelsByISA[isa.Generic].TileRowMajorPrefetchingA, false, false, 1)
		checkTiles(t, &Active().TileOmitLast8Columns, &Float32KernelsByISA[isa.Generic].TileOmitLast8Columns, false, true, 8)
		checkTiles(t, &Active().TileColumnMajorA, &Float32KernelsByISA[isa.Generic].TileColumnMajorA, true, false, 1)
		checkTiles(t, &Active().TileSeparateAPerColumn, &Float32KernelsByISA[isa.Generic].TileSeparateAPerColumn, true, true, 1)
	})
}

// checkTiles compares all micro-kernels of a form. fuses says that it has a high and a shortcut.
// endings is how many values of ValidTailColumns it takes.
func checkTiles(t *testing.T, fast, slow *microKernelsByTileSize, columns, fuses bool, endings int) {
	t.Helper()
	for groups := range fast {
		for rows, f := range fast[groups] {
			for i := 0; f != nil && i < 19; i++ {
				c := tileCase{
					columns: columns, rows: rows, cols: 16 * groups,
					k: i*7%19 + 1, segs: i/3%3 + 1, skip: i * 3 % 4, init: i % 3, relu: i%5 == 0, seed: uint32(i),
					high: fuses && i%2 == 0, shortcut: fuses && i%4 < 2, below: i / 2 % 3,
				}
				if (i+rows)%2 == 0 {
					c.present = (i + rows/2) % endings
				}
				kerneltest.AssertSameBits(t, fmt.Sprintf("%+v", c), c.run(f), c.run(slow[groups][rows]))
			}
		}
	}
}

// A prefetch changes no result, so only its position shows that it keeps pace with the tiles.
func TestPrefetchEndsWithItsIterations(t *testing.T) {
	const k, calls = 21, 5
	a, c := floats.Aligned(k), floats.Aligned(16)
	kerneltest.EachAssemblyISA(t, func(t *testing.T) {
		later := floats.Aligned(calls*Active().NumUnrolledIterations(k)*3*PrefetchUnitBytes/4 - 1) // three pairs of lines in an iteration
		arg := Tile{A: unsafe.Pointer(&a[0]), B: unsafe.Pointer(&a[0]), C: unsafe.Pointer(&c[0]), KPerSegment: k, NumKSegments: 1}
		f := &arg.PrefetchStreams[1]
		f.SetRange(later, calls*Active().NumUnrolledIterations(k))
		for call := 1; call <= calls; call++ {
			Active().TileRowMajorA[1][1](&arg)
			if done := f.nextAddress >= f.endAddress; done != (call == calls) {
				t.Errorf("after %d of %d calls, done is %v", call, calls, done)
			}
		}
	})
}

// A run of tiles must not leave the second maps of a prefetch waiting behind the first.
func TestRunEndsWhereAPrefetchIsRenewed(t *testing.T) {
	const k, tiles = 16, 12
	kerneltest.EachAssemblyISA(t, func(t *testing.T) {
		a, c := floats.Aligned(tiles*k), floats.Aligned(tiles*16)
		arg := Tile{A: unsafe.Pointer(&a[0]), ARowStride: 4 * k, B: unsafe.Pointer(&a[0]), C: unsafe.Pointer(&c[0]), CRowStride: 4 * 16, KPerSegment: k, NumKSegments: 1}
		var queue PrefetchQueue
		m := tensor.Maps{V: floats.Aligned(64 * 16), Pitch: 16}
		queue.ScheduleStrip(&arg, 0, m, m, strips.Strip{FirstPixel: 0, NumPixels: 64, FirstChannel: 0, NumChannels: 16}, tiles*Active().NumUnrolledIterations(k))
		if n := arg.RunTiles(Active(), Active().TileRowMajorA[1][1], tiles, &queue); n != tiles/2 {
			t.Errorf("the first maps are fetched in %d tiles, want %d", n, tiles/2)
		}
		if f := arg.PrefetchStreams[0]; f.nextAddress >= f.endAddress {
			t.Error("the prefetch has not gone on to the second maps")
		}
		if n := arg.RunTiles(Active(), Active().TileRowMajorA[1][1], tiles/2+1, &queue); n != tiles/2+1 {
			t.Errorf("with no maps waiting, a run has %d tiles, want all %d", n, tiles/2+1)
		}
	})
}

// BenchmarkTiles is the largest tile of each form, operands in the first cache.
func BenchmarkTiles(b *testing.B) {
	for _, set := range isa.Available[:len(isa.Available)-1] {
		impl := &Float32KernelsByISA[set]
		for form, table := range []*microKernelsByTileSize{&impl.TileRowMajorA, &impl.TileColumnMajorA} {
			for _, rows := range []int{impl.TileHeight, (impl.TileHeight + 1) / 2, 3, 1} {
				b.Run(fmt.Sprintf("%s/%s/%dx%d", set, []string{"rows", "columns"}[form], rows, impl.TileWidth), func(b *testing.B) {
					const k = 128
					x, y, z := floats.Aligned(MaxTileHeight*k), floats.Aligned(impl.TileWidth*k), floats.Aligned(MaxTileHeight*impl.TileWidth)
					t := Tile{
						A: unsafe.Pointer(&x[0]), ARowStride: 4 * k, AKStride: uintptr(4 * rows),
						B: unsafe.Pointer(&y[0]), BKStride: uintptr(4 * impl.TileWidth),
						C: unsafe.Pointer(&z[0]), CRowStride: uintptr(4 * impl.TileWidth), KPerSegment: k, NumKSegments: 1, ClampMin: tensor.NoClampMin,
					}
					f := table[impl.TileWidth/16][rows]
					for b.Loop() {
						f(&t)
					}
					b.ReportMetric(float64(2*k*rows*impl.TileWidth)*float64(b.N)/float64(b.Elapsed().Nanoseconds()), "GFLOP/s")
				})
			}
		}
	}
}
