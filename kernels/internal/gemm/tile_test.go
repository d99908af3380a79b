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
		A: unsafe.Pointer(&a[0]), ARow: uintptr(4 * k), AStep: uintptr(4 * c.rows), ASeg: uintptr(4 * c.skip),
		B: unsafe.Pointer(&b[0]), BStep: uintptr(4 * (c.cols + 3)), BSeg: uintptr(4 * c.skip * (c.cols + 3)),
		C: unsafe.Pointer(&out[0]), CRow: uintptr(4 * (c.cols + 5)),
		K: uintptr(c.k), Segs: uintptr(c.segs), Low: tensor.NoClampMin, below: uintptr(c.below), Present: uintptr(c.present),
	}
	if c.columns {
		t.ASeg *= uintptr(c.rows)
	}
	switch c.init {
	case 1:
		t.Init, t.InitRow = t.C, t.CRow
	case 2:
		t.Init = unsafe.Pointer(&bias[0])
	}
	if c.relu {
		t.Low = 0
	}
	if c.relu && c.high {
		t.High = 0.5
	}
	if c.shortcut {
		t.Shortcut, t.ShortcutRow = unsafe.Pointer(&z.Floats(rows * (c.cols + 1))[0]), uintptr(4*(c.cols+1))
	}
	f(&t)
	return out
}

func TestTiles(t *testing.T) {
	kerneltest.EachAssemblyISA(t, func(t *testing.T) {
		checkTiles(t, &Active().TileRows, &KernelsByISA[isa.Generic].TileRows, false, true, 16)
		checkTiles(t, &Active().TileLongRows, &KernelsByISA[isa.Generic].TileLongRows, false, false, 1)
		checkTiles(t, &Active().TileHalves, &KernelsByISA[isa.Generic].TileHalves, false, true, 8)
		checkTiles(t, &Active().TileColumns, &KernelsByISA[isa.Generic].TileColumns, true, false, 1)
		checkTiles(t, &Active().TileChannels, &KernelsByISA[isa.Generic].TileChannels, true, true, 1)
	})
}

// checkTiles compares all micro-kernels of a form. fuses says that it has a high and a shortcut.
// endings is how many values of Present it takes.
func checkTiles(t *testing.T, fast, slow *microKernelTable, columns, fuses bool, endings int) {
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
		later := floats.Aligned(calls*Active().PrefetchIterations(k)*3*PrefetchUnitBytes/4 - 1) // three pairs of lines in an iteration
		arg := Tile{A: unsafe.Pointer(&a[0]), B: unsafe.Pointer(&a[0]), C: unsafe.Pointer(&c[0]), K: k, Segs: 1}
		f := &arg.Fetch[1]
		f.SetRange(later, calls*Active().PrefetchIterations(k))
		for call := 1; call <= calls; call++ {
			Active().TileRows[1][1](&arg)
			if done := f.at >= f.end; done != (call == calls) {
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
		arg := Tile{A: unsafe.Pointer(&a[0]), ARow: 4 * k, B: unsafe.Pointer(&a[0]), C: unsafe.Pointer(&c[0]), CRow: 4 * 16, K: k, Segs: 1}
		var queue PrefetchQueue
		m := tensor.Maps{V: floats.Aligned(64 * 16), Pitch: 16}
		queue.ScheduleStrip(&arg, 0, m, m, strips.Strip{FirstPixel: 0, NumPixels: 64, FirstChannel: 0, NumChannels: 16}, tiles*Active().PrefetchIterations(k))
		if n := arg.RunTiles(Active(), Active().TileRows[1][1], tiles, &queue); n != tiles/2 {
			t.Errorf("the first maps are fetched in %d tiles, want %d", n, tiles/2)
		}
		if f := arg.Fetch[0]; f.at >= f.end {
			t.Error("the prefetch has not gone on to the second maps")
		}
		if n := arg.RunTiles(Active(), Active().TileRows[1][1], tiles/2+1, &queue); n != tiles/2+1 {
			t.Errorf("with no maps waiting, a run has %d tiles, want all %d", n, tiles/2+1)
		}
	})
}

// BenchmarkTiles is the largest tile of each form, operands in the first cache.
func BenchmarkTiles(b *testing.B) {
	for _, set := range isa.Available[:len(isa.Available)-1] {
		impl := &KernelsByISA[set]
		for form, table := range []*microKernelTable{&impl.TileRows, &impl.TileColumns} {
			for _, rows := range []int{impl.TileHeight, (impl.TileHeight + 1) / 2, 3, 1} {
				b.Run(fmt.Sprintf("%s/%s/%dx%d", set, []string{"rows", "columns"}[form], rows, impl.TileWidth), func(b *testing.B) {
					const k = 128
					x, y, z := floats.Aligned(MaxTileHeight*k), floats.Aligned(impl.TileWidth*k), floats.Aligned(MaxTileHeight*impl.TileWidth)
					t := Tile{
						A: unsafe.Pointer(&x[0]), ARow: 4 * k, AStep: uintptr(4 * rows),
						B: unsafe.Pointer(&y[0]), BStep: uintptr(4 * impl.TileWidth),
						C: unsafe.Pointer(&z[0]), CRow: uintptr(4 * impl.TileWidth), K: k, Segs: 1, Low: tensor.NoClampMin,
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
