package lanes

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/tensor"
)

// forwardJob is the job of Forward. A task takes one group through all stages.
type forwardJob Plan

func (l *forwardJob) Do(th *threads.Thread, task int) {
	g := &l.groups[task]
	t := locals.Of(th)
	l.stages[0].in.move(&t.blocks, task, g, l.jobs.x, noExample[:], true)
	for _, s := range l.stages {
		s.forward(t, task, th.Space(s.forwardSpace()))
	}
	l.out.move(&t.blocks, task, g, l.jobs.y, th.Space(l.out.floats()), false)
}

// forwardSpace returns the scratch floats that forward needs, for sums that wait for their
// maxima and for the values at points.
func (s *stage) forwardSpace() int {
	if s.across > 0 {
		m := s.forwardPoints()
		return (m.floats() + s.rawFloats()) * lane
	}
	return s.rawFloats() * lane
}

// rawFloats returns how many sums of an example wait for their maxima.
func (s *stage) rawFloats() int {
	switch {
	case s.Pooling != MaxPooled:
		return 0
	case s.across > 0:
		return s.Conv.O * s.h * s.w
	case s.onePiece():
		return 0
	}
	return s.Conv.O * 2 * s.w
}

// onePiece reports whether the sums of the forward pass have one piece.
func (s *stage) onePiece() bool { return s.Conv.C <= s.pieceChannels() }

// forward computes one group's outputs from its inputs. It computes two rows of the
// convolution at a time, so that the next steps find them in the first-level cache. At points
// it computes all rows together.
func (s *stage) forward(t *local, group int, scratch []float32) {
	band := 2
	if s.across > 0 {
		band = s.h
	}
	for i := 0; i < s.h; i += band {
		row := max(0, min(i, s.h-band))
		switch {
		case s.Pooling == Unpooled:
			s.band(t, group, row, s.y, group, row, scratch, false)
			s.activate(t, s.behind(), s.y, group, row, min(band, s.h))
		case s.averages():
			s.band(t, group, row, &s.full, group, row, scratch, false)
			for o := range s.Conv.O {
				s.windowsOf(t, s.means().at(group, o, row/2, 0), s.means(), s.full.at(group, o, row, 0), &s.full, band/2)
				loops.Active().laneAverage[s.behind()](&t.windows)
			}
			if s.Pooling == Subsampled {
				for r := range band / 2 {
					s.subsample(t, group, row/2+r)
				}
			}
		case s.across == 0 && s.onePiece():
			s.convolveMax(t, group, row/2)
			s.activate(t, s.behind(), s.y, group, row/2, 1)
		default:
			t.g = laneMaps{c: s.Conv.O, h: band, w: s.w, v: scratch}
			s.band(t, group, row, &t.g, 0, 0, scratch, true)
			for o := range s.Conv.O {
				s.windowsOf(t, s.y.at(group, o, row/2, 0), s.y, t.g.at(0, o, 0, 0), &t.g, band/2)
				t.windows.arg = s.arg.at(group, o, row/2, 0)
				t.windows.bias, t.windows.low = s.bias[o], s.low()
				loops.Active().lanePool(&t.windows)
			}
			s.activate(t, s.behind(), s.y, group, row/2, band/2)
		}
	}
}

// band computes a band of rows of one group's sums and writes it to y from row at on. Unless
// raw, it includes bias and ReLU.
func (s *stage) band(t *local, group, row int, y *laneMaps, to, at int, scratch []float32, raw bool) {
	if s.across > 0 {
		s.convolvePoints(t, group, y, to, scratch[s.rawFloats()*lane:], raw)
		return
	}
	s.convolve(t, group, row, y, to, at, raw)
}

// low returns the least value of a convolution's output.
func (s *stage) low() float32 { return tensor.LowOf(s.Activation == elementwise.ReLU) }

// start sets the fields that all tiles of a convolution have in common.
func (s *stage) start(t *laneTile) {
	c := s.Conv
	row, plane := s.in.rowBytes(), s.in.planeBytes()
	*t = laneTile{
		xCol: uintptr(c.StrideW * laneBytes), xRow: uintptr(c.StrideH * row), xNext: uintptr(2 * c.StrideW * laneBytes),
		xRowSkip: uintptr(row - c.KW*laneBytes), xPlaneSkip: uintptr(plane - c.KH*row),
		taps: uintptr(c.KW), rows: uintptr(c.KH),
		one: 1, two: 2, three: 3,
	}
}

// convolve computes two rows of one group's sums and writes them to y from row at on. Unless
// raw, it includes bias and ReLU.
func (s *stage) convolve(thread *local, group, row int, y *laneMaps, to, at int, raw bool) {
	t := &thread.tile
	s.start(t)
	t.yRow, t.yO = uintptr(y.rowBytes()), uintptr(y.planeBytes())
	if s.h == 1 {
		t.xRow, t.yRow = 0, 0
	}
	for _, p := range s.panels {
		t.yCol, t.yNext = laneBytes, 2*laneBytes
		if t.tiles = uintptr(s.w / 2); t.tiles > 0 {
			s.tiles(t, p, group, row, 0, y.at(to, p.first, at, 0), raw)
		}
		if s.w%2 == 0 {
			continue
		}
		t.tiles = 1
		if s.w > 1 {
			s.tiles(t, p, group, row, s.w-2, y.at(to, p.first, at, s.w-2), raw)
			continue
		}
		t.xCol, t.yCol = 0, 0
		s.tiles(t, p, group, row, 0, y.at(to, p.first, at, 0), raw)
	}
}

// tiles runs t from pixel (row, col) on, piece by piece.
func (s *stage) tiles(t *laneTile, p lanePanel, group, row, col int, y unsafe.Pointer, raw bool) {
	channels := s.pieceChannels()
	for c := 0; c < s.Conv.C; c += channels {
		last := c+channels >= s.Conv.C
		t.planes, t.low, t.add, t.bias = uintptr(min(channels, s.Conv.C-c)), tensor.NoLow, 0, unsafe.Pointer(&noBias)
		if c > 0 {
			t.add = 1
		}
		if last && !raw {
			t.low, t.bias = s.low(), unsafe.Pointer(&s.bias[p.first])
		}
		t.w = unsafe.Pointer(&s.weights[p.at+c*s.Conv.KH*s.Conv.KW*p.outputs])
		t.x = s.in.at(group, c, row*s.Conv.StrideH-s.Conv.PadH, col*s.Conv.StrideW-s.Conv.PadW)
		t.y = y
		t.each(loops.Active().laneTile[p.outputs])
	}
}

// convolveMax computes one row of a group's maxima in registers, from sums that have one
// piece.
func (s *stage) convolveMax(thread *local, group, row int) {
	t, y := &thread.tile, s.y
	s.start(t)
	t.yNext, t.yO, t.argO = laneBytes, uintptr(y.planeBytes()), uintptr(s.arg.planeBytes())
	t.tiles, t.planes = uintptr(y.w), uintptr(s.Conv.C)
	t.low = s.low()
	for _, p := range s.panels {
		t.w, t.bias = unsafe.Pointer(&s.weights[p.at]), unsafe.Pointer(&s.bias[p.first])
		t.x = s.in.at(group, 0, 2*row*s.Conv.StrideH-s.Conv.PadH, -s.Conv.PadW)
		t.y, t.arg = y.at(group, p.first, row, 0), s.arg.at(group, p.first, row, 0)
		t.each(loops.Active().laneTileMax[p.outputs])
	}
}

// windowsOf sets t.windows to some rows of windows. Their values begin at small in the maps m,
// and their pixels at big in the maps b.
func (s *stage) windowsOf(t *local, small unsafe.Pointer, m *laneMaps, big unsafe.Pointer, b *laneMaps, rows int) {
	t.windows = laneWindows{
		small: small, smallRow: uintptr(m.rowBytes()), big: big, bigRow: uintptr(b.rowBytes()),
		rows: uintptr(rows), cols: uintptr(m.w), quarter: 0.25, one: 1, two: 2, three: 3,
	}
}

// behind returns the activation that remains after the convolution, which includes ReLU.
func (s *stage) behind() elementwise.Activation {
	if s.Activation == elementwise.ReLU {
		return elementwise.Identity
	}
	return s.Activation
}

// activate applies an activation to some rows of a group's maps.
func (s *stage) activate(t *local, a elementwise.Activation, y *laneMaps, group, from, n int) {
	if a == elementwise.Identity {
		return
	}
	op := a.Forward()
	for c := range y.c {
		p, row := y.at(group, c, from, 0), uintptr(y.rowBytes())
		t.rows = elementwise.Rows{X: p, XRow: row, Y: p, YRow: row, Rows: uintptr(n), N: uintptr(y.w * lane)}
		elementwise.Loops.Active()[op](&t.rows)
	}
}

// windowValues is the number of pixels of a window. It is a power of two, so
// the mean times windowValues is the sum without another rounding.
const windowValues = 4

// averages reports whether the stage computes means of windows.
func (s *stage) averages() bool { return s.Pooling == AveragePooled || s.Pooling == Subsampled }

// means returns the maps for the means of the windows: the output, or the maps
// that subsampling reads.
func (s *stage) means() *laneMaps {
	if s.Pooling == Subsampled {
		return &s.mean
	}
	return s.y
}

// coefficient returns what output o multiplies the mean of a window by, and
// what it then adds.
func (s *stage) coefficient(o int) (scale, shift float32) {
	return windowValues * s.bias[s.Conv.O+o], s.bias[2*s.Conv.O+o]
}

// subsample computes a row of a group's outputs from the means.
func (s *stage) subsample(t *local, group, row int) {
	for o := range s.Conv.O {
		scale, shift := s.coefficient(o)
		y := s.y.row(group, o, row)
		for i, v := range s.mean.row(group, o, row) {
			y[i] = float32(scale*v) + shift
		}
	}
	s.activate(t, s.After, s.y, group, row, 1)
}

// subsampled sums the gradients of the coefficients and the shifts in each
// lane, and turns gy into the gradient of the means.
func (b *lanePass) subsampled() {
	for o := range b.Conv.O {
		p := b.gy.at(0, o, 0, 0)
		b.derivative(b.After, b.y, p, &b.gy, p, &b.gy, o, 0, b.gy.h)
		scale, _ := b.coefficient(o)
		var products, plain laneValues
		for row := range b.gy.h {
			rowProducts, rowPlain := laneProducts(b.gy.row(0, o, row), b.mean.row(b.group, o, row), scale)
			if row > 0 {
				rowProducts, rowPlain = plusLanes(&products, &rowProducts), plusLanes(&plain, &rowPlain)
			}
			products, plain = rowProducts, rowPlain
		}
		for l := range products {
			products[l] *= windowValues
		}
		sums := b.sums[(b.group*b.gradient+b.Conv.Weights())*lane:]
		copy(sums[(b.Conv.O+o)*lane:], products[:])
		copy(sums[(2*b.Conv.O+o)*lane:], plain[:])
	}
}

// laneProducts returns Σ g·m and Σ g of a row, lane by lane, and multiplies g by
// scale.
func laneProducts(g, m []float32, scale float32) (products, plain laneValues) {
	for ; len(g) > 0; g, m = g[lane:], m[lane:] {
		g, m := (*laneValues)(g), (*laneValues)(m)
		for l, v := range g {
			products[l] += float32(v * m[l])
			plain[l] += v
			g[l] = v * scale
		}
	}
	return products, plain
}
