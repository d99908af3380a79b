package strips

import (
	"unsafe"

	"convoy/internal/numeric/threads"
)

// A Sweep is an inner loop of a LazyProducer or a ConvOutputListener, with its arguments
// for a range of pixels. Each call of Loop processes 16 channels of these
// pixels, and moves them between the feature maps and a local buffer that holds
// only these 16 channels. So a convolution can pass 16 channels through all its
// fused loops while they are in the L1 cache.
//
// The convolution sets ChannelByteOffset and LocalBufferByteOffset for each
// call. Offsets and strides are in bytes. internal/gen depends on the layout.
type Sweep struct {
	Loop                  func(*Sweep)
	ChannelByteOffset     uintptr // byte offset of the 16 channels to process, which is added to FeatureMaps, ChannelCoefficients and ChannelSums
	LocalBufferByteOffset uintptr // byte offset into the local buffer, which is added to LocalBuffer

	FeatureMaps                                   [2]unsafe.Pointer
	LocalBuffer                                   unsafe.Pointer // the local buffer, with 16 channels for each pixel
	FeatureMapPixelStride, LocalBufferPixelStride uintptr        // strides between pixels in the feature maps and in the local buffer
	NumPixels                                     uintptr
	ChannelCoefficients, ChannelSums              unsafe.Pointer // the per-channel coefficients, and the per-channel sums of a listener
	PerChannelArrayStride                         uintptr        // stride between the per-channel arrays within ChannelCoefficients and ChannelSums, in bytes
	PrefetchQueue                                 *LineFetch
}

// A FusedLoopProvider is a LazyProducer or a ConvOutputListener that can provide its inner loops as
// values of type Sweep, for a convolution to call from its own loops.
type FusedLoopProvider interface {
	// SupportsFusedLoops reports whether the layout of the feature maps and the
	// instruction set allow a convolution to call the fused layer's inner loops
	// (Sweep) directly.
	SupportsFusedLoops() bool
	// AppendFusedLoops appends to list the fused layer's inner loops that cover the given
	// range of pixels, and returns the list. The loops of a LazyProducer write
	// to the buffer local. The loops of a ConvOutputListener read local, and write the
	// sink's maps with non-temporal stores, which avoids loading their old
	// contents. After the loops have run for all channels, the convolution
	// reports the strip as usual.
	AppendFusedLoops(th *threads.Thread, list []Sweep, local []float32, firstPixel, pixels int) []Sweep
}

// AsFusedLoopProvider returns v, which is a LazyProducer, a ConvOutputListener or nil, as a
// FusedLoopProvider. It returns nil if a convolution cannot call v's inner
// loops directly.
func AsFusedLoopProvider(v any) FusedLoopProvider {
	if s, ok := v.(FusedLoopProvider); ok && s.SupportsFusedLoops() {
		return s
	}
	return nil
}
