// Package strips is how convolutions exchange maps with their neighbours in strips, which are in the
// cache: a normalisation then needs no pass of its own over the maps. Direct and depthwise
// convolutions do this for the normalisations and gates around them. An Input computes each strip as
// it is loaded, so activated maps are not stored. A Sink sums finished strips in the same order as a
// separate pass would.
package strips

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/tensor"
)

// A Strip is some channels of successive pixels. Pixels count over all examples.
type Strip struct{ Pixel, Pixels, Channel, Channels int }

// An Input is maps that a convolution reads. They are stored, or a formula computes each strip
// from stored maps when it is loaded.
type Input struct {
	tensor.Maps             // the values, or the formula's operand, which has the same shape
	Second      tensor.Maps // the formula's second operand, or empty; an algorithm may prefetch both
	Formula     Formula     // nil if the values are stored
	Store       Storer      // for a gradient's formula, else nil
}

// A Formula computes the values of an Input. Several threads call it at a time.
type Formula interface {
	Fill(th *threads.Thread, dst tensor.Maps, s Strip)
}

// A Storer computes all values of an Input in one pass, and stores them.
type Storer interface {
	Store(p *threads.Pool) tensor.Maps
}

// Stored reports whether x.Maps has the values. Otherwise an algorithm must load them.
func (x *Input) Stored() bool { return x.Formula == nil }

// Load writes a strip to the first channels of the first pixels of dst, and nothing else. dst
// overlaps no operand. th is the calling thread. A strip may span rows and examples, and
// may be loaded any number of times.
func (x *Input) Load(th *threads.Thread, dst tensor.Maps, s Strip) {
	if x.Stored() {
		elementwise.Copy(th, s.Pixels, s.Channels, x.From(s.Pixel).Window(s.Channel), dst)
	} else {
		x.Formula.Fill(th, dst, s)
	}
}

// LoadRow fills dst with the pixels of a row from pixel left on, which may be negative. Pixels
// outside of the row are zeros.
func (x *Input) LoadRow(th *threads.Thread, dst []float32, row Strip, left int) {
	n := row.Channels
	pixels, from := len(dst)/n, max(left, 0)
	before := min(max(-left, 0), pixels)
	inside := max(0, min(pixels-before, row.Pixels-from))
	clear(dst[:before*n])
	clear(dst[(before+inside)*n:])
	if inside > 0 {
		x.Load(th, tensor.Maps{V: dst[before*n:], Pitch: n}, Strip{row.Pixel + from, inside, row.Channel, n})
	}
}

// A Sink is maps that a convolution writes, and perhaps a listener that works on finished strips
// while they are in the cache. Sink{Maps: m} has no listener.
//
// Reports are optional: the listener's owner later works on all that was not reported.
type Sink struct {
	tensor.Maps
	// Samples are a few ascending pixels that the listener needs before the first report. An algorithm that
	// reports writes all their channels first, for example by computing their rows, and then calls
	// begin. It computes and reports them again with the others. Gradients have no samples.
	Samples  []int
	Read     tensor.Maps // other maps that the listener reads for each strip, or empty; worth prefetching
	Listener Listener
}

// A Listener hears of the strips of a Sink. Several threads call finished at a time.
type Listener interface {
	Begin()
	Finished(th *threads.Thread, s Strip)
}

// Begin tells that the samples are written. Call it once, outside of the tasks, before any report.
func (y *Sink) Begin() {
	if y.Listener != nil {
		y.Listener.Begin()
	}
}

// Finished reports that a strip has its final values, which the algorithm will neither read nor
// write again: the listener may change them. Strips come in any order and size, but no value
// twice. th is the calling thread.
func (y *Sink) Finished(th *threads.Thread, s Strip) {
	if y.Listener != nil {
		y.Listener.Finished(th, s)
	}
}
