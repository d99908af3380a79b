package kernels

import (
	"math/big"
	"testing"
	"unsafe"

	"convoy/internal/test/skip"
)

// tileCase is a tile of any form with everything that can differ.
type tileCase struct {
	columns        bool // whether k has steps of aStep
	rows, cols     int
	k, segs, skip  int
	below          int
	init           int // 0: none, 1: C itself, 2: a bias
	relu           bool
	high, shortcut bool
	seed           uint32
}

// run computes the case with f and returns C with what lies around it.
func (c tileCase) run(f micro) []float32 {
	z := noise(c.seed)
	k := c.k*c.segs + c.skip*c.segs
	rows := c.rows * (1 + c.below)
	a, b := z.floats(2*rows*k+c.cols), z.floats((k+1)*(c.cols+3))
	out, bias := z.floats(rows*(c.cols+5)), z.floats(c.cols)
	t := tile{
		a: unsafe.Pointer(&a[0]), aRow: uintptr(4 * k), aStep: uintptr(4 * c.rows), aSeg: uintptr(4 * c.skip),
		b: unsafe.Pointer(&b[0]), bStep: uintptr(4 * (c.cols + 3)), bSeg: uintptr(4 * c.skip * (c.cols + 3)),
		c: unsafe.Pointer(&out[0]), cRow: uintptr(4 * (c.cols + 5)),
		k: uintptr(c.k), segs: uintptr(c.segs), low: noLow, below: uintptr(c.below),
	}
	if c.columns {
		t.aSeg *= uintptr(c.rows)
	}
	switch c.init {
	case 1:
		t.init, t.initRow = t.c, t.cRow
	case 2:
		t.init = unsafe.Pointer(&bias[0])
	}
	if c.relu {
		t.low = 0
	}
	if c.relu && c.high {
		t.high = 0.5
	}
	if c.shortcut {
		t.shortcut, t.shortcutRow = unsafe.Pointer(&z.floats(rows * (c.cols + 1))[0]), uintptr(4*(c.cols+1))
	}
	f(&t)
	return out
}

func TestTiles(t *testing.T) {
	eachAssembly(t, func(t *testing.T) {
		checkTiles(t, &active.tileRows, &generic.tileRows, false, true)
		checkTiles(t, &active.tileLongRows, &generic.tileLongRows, false, false)
		checkTiles(t, &active.tileHalves, &generic.tileHalves, false, true)
		checkTiles(t, &active.tileColumns, &generic.tileColumns, true, false)
		checkTiles(t, &active.tileChannels, &generic.tileChannels, true, true)
	})
}

// checkTiles compares all micro-kernels of a form. fuses says that it has a high and a shortcut.
func checkTiles(t *testing.T, fast, slow *micros, columns, fuses bool) {
	t.Helper()
	for groups := range fast {
		for rows, f := range fast[groups] {
			for i := 0; f != nil && i < 19; i++ {
				c := tileCase{
					columns: columns, rows: rows, cols: 16 * groups,
					k: i*7%19 + 1, segs: i/3%3 + 1, skip: i * 3 % 4, init: i % 3, relu: i%5 == 0, seed: uint32(i),
					high: fuses && i%2 == 0, shortcut: fuses && i%4 < 2, below: i / 2 % 3,
				}
				sameBits(t, name(c), c.run(f), c.run(slow[groups][rows]))
			}
		}
	}
}

// A prefetch changes no result, so only its position shows that it keeps pace with the tiles.
func TestPrefetchEndsWithItsRounds(t *testing.T) {
	const k, calls = 21, 5
	a, c := Floats(k), Floats(16)
	eachAssembly(t, func(t *testing.T) {
		later := Floats(calls*active.rounds(k)*3*roundBytes/4 - 1) // three pairs of lines in a round
		arg := tile{a: unsafe.Pointer(&a[0]), b: unsafe.Pointer(&a[0]), c: unsafe.Pointer(&c[0]), k: k, segs: 1}
		f := &arg.fetch[1]
		f.spread(later, calls*active.rounds(k))
		for call := 1; call <= calls; call++ {
			active.tileRows[1][1](&arg)
			if done := f.at >= f.end; done != (call == calls) {
				t.Errorf("after %d of %d calls, done is %v", call, calls, done)
			}
		}
	})
}

// A run of tiles must not leave the second maps of a prefetch waiting behind the first.
func TestRunEndsWhereAPrefetchIsRenewed(t *testing.T) {
	const k, tiles = 16, 12
	eachAssembly(t, func(t *testing.T) {
		a, c := Floats(tiles*k), Floats(tiles*16)
		arg := tile{a: unsafe.Pointer(&a[0]), aRow: 4 * k, b: unsafe.Pointer(&a[0]), c: unsafe.Pointer(&c[0]), cRow: 4 * 16, k: k, segs: 1}
		var ahead fetchQueue
		m := Maps{Floats(64 * 16), 16}
		ahead.fetch(&arg, 0, m, m, strip{0, 64, 0, 16}, tiles*active.rounds(k))
		if n := arg.run(active, active.tileRows[1][1], tiles, &ahead); n != tiles/2 {
			t.Errorf("the first maps are fetched in %d tiles, want %d", n, tiles/2)
		}
		if f := arg.fetch[0]; f.at >= f.end {
			t.Error("the prefetch has not gone on to the second maps")
		}
		if n := arg.run(active, active.tileRows[1][1], tiles/2+1, &ahead); n != tiles/2+1 {
			t.Errorf("with no maps waiting, a run has %d tiles, want all %d", n, tiles/2+1)
		}
	})
}

// TestFMA compares with exact arithmetic, over the whole range of exponents.
func TestFMA(t *testing.T) {
	skip.Under(t, skip.Bochs, "runs no assembly")
	z := noise(1)
	scales := []float32{1, 1e-45, 3e-39, 1e-20, 1e19, 1.5, 1 << 24, 1.0 / (1 << 24), 1.0 / (1 << 25)}
	for i := range 200000 {
		x, y, v := z.next()*scales[i%9], z.next()*scales[i/9%9], z.next()*scales[i/81%9]
		if i%7 == 0 {
			v = -float32(float64(x) * float64(y))
		}
		checkFMA(t, x, y, v)
	}
}

// TestFMAHalfway has sums that lie halfway between two float32 only after rounding to float64.
func TestFMAHalfway(t *testing.T) {
	for _, sign := range []float32{1, -1} {
		checkFMA(t, 1+0x1p-12, 1+0x1p-12, sign*0x1p-60)
		checkFMA(t, 1+0x1p-12, 1+0x3p-12, sign*0x1p-60)
		checkFMA(t, sign*0x1.000002p-75, 0x1.fffffcp-76, 0x1.000004p-127) // a denormal result
	}
}

func checkFMA(t *testing.T, x, y, z float32) {
	exact := new(big.Float).SetPrec(400).Mul(big.NewFloat(float64(x)), big.NewFloat(float64(y)))
	exact.Add(exact, big.NewFloat(float64(z)))
	want, _ := exact.Float32()
	if got := fma(x, y, z); got != want {
		t.Fatalf("fma(%g, %g, %g) = %g, want %g", x, y, z, got, want)
	}
}
