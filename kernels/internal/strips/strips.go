// Package strips fuses a convolution with its neighbouring layers. They exchange feature maps in strips,
// which are small ranges of pixels and channels that fit the cache. A normalisation then needs no
// separate pass over the feature maps. Direct and depthwise convolutions do this with the normalisations
// and gates around them.
//
// Start with Input and Sink. An Input computes each strip when the convolution loads it, so the
// activated maps are never stored. A Sink passes each finished strip to a listener, which sums it in the
// same order as a separate pass would.
//
// To run the tests: go test ./kernels -run 'Strips|Sink|FusedDepthwise'
package strips

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/tensor"
)

// A Strip is a rectangle of feature maps: Pixels consecutive pixels from Pixel on, and Channels channels
// from Channel on. The pixel index counts the pixels of all examples.
type Strip struct{ Pixel, Pixels, Channel, Channels int }

// An Input is the feature maps that a convolution reads. They are either stored in memory, or a Formula
// computes each strip lazily from other stored maps.
type Input struct {
	tensor.Maps             // the stored values, or the Formula's first operand, which has the same shape
	Second      tensor.Maps // the Formula's second operand, or empty; an algorithm may prefetch both operands
	Formula     Formula     // computes the input lazily; nil if the values are stored
	Store       Storer      // materialises a lazily computed gradient; nil for other inputs
}

// A Formula lazily computes a convolution's input: Fill writes the values of the strip s to dst. Several
// threads call Fill concurrently.
type Formula interface {
	Fill(th *threads.Thread, dst tensor.Maps, s Strip)
}

// A Storer materialises a lazily computed Input: Store computes all values in one pass, and returns them.
type Storer interface {
	Store(p *threads.Pool) tensor.Maps
}

// Stored reports whether x.Maps holds the input values themselves. If not, an algorithm must get the
// values through Load.
func (x *Input) Stored() bool { return x.Formula == nil }

// Load copies or computes the strip s of the input. It writes only the first s.Channels channels of the
// first s.Pixels pixels of dst, which must not overlap an operand. th is the calling thread. A strip may
// span image rows and examples, and may be loaded any number of times.
func (x *Input) Load(th *threads.Thread, dst tensor.Maps, s Strip) {
	if x.Stored() {
		elementwise.Copy(th, s.Pixels, s.Channels, x.From(s.Pixel).Window(s.Channel), dst)
	} else {
		x.Formula.Fill(th, dst, s)
	}
}

// LoadRow fills dst with pixels of one image row of the input, beginning with pixel left of the row.
// left may be negative. Pixels outside of the row become zero padding.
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

// A Sink is the feature maps that a convolution writes. It may have a listener, which processes each
// finished strip while the strip is still in the cache. Sink{Maps: m} has no listener.
//
// An algorithm need not report every strip. The layer that owns the listener later processes all strips
// that were not reported.
type Sink struct {
	tensor.Maps
	// Samples lists a few output pixels, in ascending order, that the listener needs before the first
	// strip is reported. An algorithm that reports strips first writes all channels of these pixels, for
	// example by computing their rows, and then calls Begin. It later computes and reports them again
	// with the other pixels. The sinks of gradients have no such pixels.
	Samples  []int
	Read     tensor.Maps // other maps that the listener reads for each strip, or empty; worth prefetching
	Listener Listener
}

// A Listener processes a convolution's finished output strips while they are in the cache. Several
// threads call Finished concurrently.
type Listener interface {
	Begin()
	Finished(th *threads.Thread, s Strip)
}

// Begin tells the listener that the pixels in Sink.Samples are written. Call it once, outside of the
// thread pool's tasks, before the first call of Finished.
func (y *Sink) Begin() {
	if y.Listener != nil {
		y.Listener.Begin()
	}
}

// Finished tells the listener that the output strip s has its final values. The algorithm must neither
// read nor write the strip again, because the listener may change it. Strips may come in any order and
// size, but must not overlap. th is the calling thread.
func (y *Sink) Finished(th *threads.Thread, s Strip) {
	if y.Listener != nil {
		y.Listener.Finished(th, s)
	}
}
