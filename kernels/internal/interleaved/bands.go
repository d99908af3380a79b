package interleaved

import (
	"slices"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// Bands computes forward or backward-data of a convolution without groups whose outputs fill vectors
// badly, such as 4 or 20. It cuts the maps into vertical bands, and treats these as the groups of one
// bundle, which all have the same weights.
type Bands struct {
	direction direction
	passes    []*pass // one, from the first Pack on
	maps      mapsJob
}

// maxBandFloats bounds the packed weights, which have a copy for each band, and the rows that a thread holds.
const maxBandFloats = 1 << 20

// NewBands plans a direction of s. It returns nil unless that is clearly faster than plain tiles, which
// compute percent of the products.
func NewBands(s tensor.Conv, backward bool, percent int) *Bands {
	if s.Weights() > maxBandFloats || rowFloats(s) > maxBandFloats {
		return nil
	}
	plain := newDirection(s)
	if backward {
		plain = plain.backward()
	}
	var best *Bands
	least := plain.rowCycles() * percent / 100 * bandPercent / 100
	for q := 2; q <= plain.kernels.Lanes; q *= 2 {
		d := plain
		d.bundle, d.columns = q, plain.columns.band(q)
		if cost := d.rowCycles() + d.bandCycles(); cost < least && d.packedFloats(q) <= maxBandFloats {
			best, least = &Bands{direction: d}, cost
		}
	}
	return best
}

// bandPercent is the share of the plain tiles' estimated time that bands must beat.
const bandPercent = 80

// rowCycles estimates the products of an output row, in eighths of a cycle.
func (d *direction) rowCycles() int {
	return d.columns.ceil(d.rows.ceil(d.columns.out * d.depth() * d.productCycles()))
}

// bandCycles estimates what bands add to rowCycles: the shuffles, their calls, and the packing, which a
// few examples share.
func (d *direction) bandCycles() int {
	const call, examples = 400, 16
	in := d.rows.ceil(d.rows.inStride * d.columns.padded * split.Even(d.bundle*d.inputs, d.kernels.Lanes).Parts)
	out := d.columns.out * (d.vectors() + 1)
	return d.bundle*(stepCycles*(in+out)+call) + 16*d.packedFloats(d.bundle)/(examples*d.rows.out)
}

// Floats returns the memory of the packed weights.
func (b *Bands) Floats() int { return b.direction.packedFloats(b.direction.bundle) }

func (b *Bands) Pack(w []float32) {
	if d := &b.direction; b.passes == nil {
		shift := d.columns.out * d.columns.inStride / d.columns.outStride
		in := newBandLayout(d.inputs, d.bundle, shift, d.columns.padded, 1)
		out := newBandLayout(d.outputs, d.bundle, d.columns.out, d.columns.out, d.kernels.Lanes)
		b.passes = []*pass{newPass(d, 1, in, out)}
	}
	b.passes[0].pack(w)
}

// Share makes b read the packed weights of another.
func (b *Bands) Share(from *Bands) { b.passes = from.passes }

// Run computes the maps of n examples. e has no shortcut.
func (b *Bands) Run(p *threads.Pool, n int, x strips.Input, e tensor.Epilogue, y strips.Sink) {
	b.maps = mapsJob{passes: b.passes, x: x, e: e, y: y}
	b.maps.run(p, n)
}

// A banding is the part of a layout that only bands have.
type banding struct {
	shift, width int       // the pixels from one band to the next, and those of a band
	out          []shuffle // for each band
}

// newBandLayout is newLayout for q bands.
func newBandLayout(channels, q, shift, width, align int) layout {
	y := newLayout(0, q, channels, q, align)
	y.channels, y.bands = channels, &banding{shift: shift, width: width}
	inRow := slices.Clone(y.sources)
	for band := range q {
		places := make([]int, channels)
		for c := range places {
			places[c] = c*q + band
			y.sources[places[c]], inRow[places[c]] = c, band*shift*channels+c
		}
		y.bands.out = append(y.bands.out, newShuffle(places, y.floats))
	}
	y.in, y.buffered = newShuffle(inRow, ((q-1)*shift+1)*channels), ((q-1)*shift+width)*channels
	return y
}

// loadBands copies the bands of a row to dst. The first begins at pixel left, which may be negative.
func (y *layout) loadBands(l *local, dst []float32, x *strips.Input, row strips.Strip, left int) {
	x.LoadRow(l.th, l.buffer[:y.buffered], row, left)
	y.in.run(&l.shuffled, tensor.Maps{V: dst, Pitch: y.pitch}, tensor.Maps{V: l.buffer, Pitch: y.channels}, y.bands.width)
}

// storeBands copies the bands of a row from src to m.
func (y *layout) storeBands(l *local, m tensor.Maps, src []float32, row strips.Strip) {
	buffer := tensor.Maps{V: l.buffer, Pitch: y.channels}
	for band := range y.bands.out {
		y.bands.out[band].run(&l.shuffled, buffer.From(band*y.bands.shift), tensor.Maps{V: src, Pitch: y.pitch}, y.bands.width)
	}
	elementwise.Copy(l.th, row.Pixels, y.channels, buffer, m.From(row.Pixel))
}
