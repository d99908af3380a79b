// Package strips fuses a convolution with its neighbouring layers. They exchange feature maps in strips,
// which are small ranges of pixels and channels that fit the cache. A normalisation then needs no
// separate pass over the feature maps. Direct and depthwise convolutions do this with the normalisations
// and gates around them.
//
// Start with ConvInput and ConvOutput. A ConvInput computes each strip when the convolution loads it, so the
// activated maps are never stored. A ConvOutput passes each finished strip to a listener, which sums it in
// the same order as a separate pass would.
//
// To run the tests: go test ./kernels -run 'Strips|Sink|FusedDepthwise'
package strips

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/tensor"
)

// A Strip is a rectangle of feature maps: NumPixels consecutive pixels from
// FirstPixel on, and NumChannels channels from FirstChannel on. The pixel index
// counts the pixels of all examples.
type Strip struct{ FirstPixel, NumPixels, FirstChannel, NumChannels int }

// A ConvInput is the feature maps that a convolution reads. They are either stored
// in memory, or a LazyProducer computes each strip on demand from other stored
// maps.
type ConvInput struct {
	// Maps holds the stored input values. For a lazily computed input, Maps
	// is the producer's first operand, which has the same shape.
	tensor.Maps
	// ProducerSecondOperand is the second operand of a lazily computed input, or empty. A
	// convolution algorithm may prefetch both operands.
	ProducerSecondOperand tensor.Maps
	// LazyProducer computes the convolution's input on demand. It is nil if the
	// values are stored.
	LazyProducer LazyProducer
	// Materialiser writes a lazily computed gradient to memory. It is nil for other
	// inputs.
	Materialiser Materialiser
}

// A LazyProducer computes a convolution's input on demand: ComputeStrip writes the
// values of the strip s to dst. Several threads call ComputeStrip concurrently.
type LazyProducer interface {
	ComputeStrip(th *threads.Thread, dst tensor.Maps, s Strip)
}

// A Materialiser writes a lazily computed ConvInput to memory: Materialise computes all
// values in one pass, and returns them.
type Materialiser interface {
	Materialise(p *threads.Pool) tensor.Maps
}

// IsMaterialised reports whether x.Maps holds the input values themselves. If not, a
// convolution algorithm must get the values through LoadStrip.
func (x *ConvInput) IsMaterialised() bool { return x.LazyProducer == nil }

// LoadStrip copies or computes the strip s of the convolution's input. It writes
// only the first s.NumChannels channels of the first s.NumPixels pixels of dst,
// which must not overlap an operand. th is the calling thread. A strip may span
// image rows and examples, and may be loaded any number of times.
func (x *ConvInput) LoadStrip(th *threads.Thread, dst tensor.Maps, s Strip) {
	if x.IsMaterialised() {
		elementwise.CopyMapsOnThread(th, s.NumPixels, s.NumChannels, x.FromPixel(s.FirstPixel).ChannelWindow(s.FirstChannel), dst)
	} else {
		x.LazyProducer.ComputeStrip(th, dst, s)
	}
}

// LoadPaddedRow fills dst with pixels of one image row of the input, beginning at
// firstColumn, which may be negative. Pixels outside of the row become zero
// padding.
func (x *ConvInput) LoadPaddedRow(th *threads.Thread, dst []float32, row Strip, firstColumn int) {
	n := row.NumChannels
	pixels, from := len(dst)/n, max(firstColumn, 0)
	before := min(max(-firstColumn, 0), pixels)
	inside := max(0, min(pixels-before, row.NumPixels-from))
	clear(dst[:before*n])
	clear(dst[(before+inside)*n:])
	if inside > 0 {
		x.LoadStrip(th, tensor.Maps{V: dst[before*n:], Pitch: n}, Strip{row.FirstPixel + from, inside, row.FirstChannel, n})
	}
}

// A ConvOutput is the feature maps that a convolution writes. It may have a listener, which processes each
// finished strip while the strip is still in the cache. ConvOutput{Maps: m} has no listener.
//
// An algorithm need not report every strip. The layer that owns the listener later processes all strips
// that were not reported.
type ConvOutput struct {
	tensor.Maps
	// MeanSamplePixels lists a few output pixels, in ascending order, that the listener
	// needs before the first strip is reported, such as those from which a
	// normalisation estimates the mean. An algorithm that reports strips first
	// writes all channels of these pixels, for example by computing their rows,
	// and then calls ReportMeanSamplePixelsWritten. It later computes and reports them
	// again with the other pixels. The sinks of gradients have no such pixels.
	MeanSamplePixels []int
	// ListenerMapsToPrefetch holds other feature maps that the listener reads for each strip, or
	// is empty. The convolution should prefetch them.
	ListenerMapsToPrefetch tensor.Maps
	Listener               ConvOutputListener
}

// A ConvOutputListener processes a convolution's finished output strips while they are in
// the cache. Several threads call OnStripFinished concurrently.
type ConvOutputListener interface {
	OnMeanSamplePixelsWritten()
	OnStripFinished(th *threads.Thread, s Strip)
}

// ReportMeanSamplePixelsWritten tells the listener that the convolution has written the output pixels
// in ConvOutput.MeanSamplePixels. Call it once, outside of the thread pool's tasks,
// before the first call of ReportFinishedStrip.
func (y *ConvOutput) ReportMeanSamplePixelsWritten() {
	if y.Listener != nil {
		y.Listener.OnMeanSamplePixelsWritten()
	}
}

// ReportFinishedStrip tells the listener that the output strip s has its final values. The algorithm must neither
// read nor write the strip again, because the listener may change it. Strips may come in any order and
// size, but must not overlap. th is the calling thread.
func (y *ConvOutput) ReportFinishedStrip(th *threads.Thread, s Strip) {
	if y.Listener != nil {
		y.Listener.OnStripFinished(th, s)
	}
}
