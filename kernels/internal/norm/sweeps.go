package norm

import (
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// This file implements strips.FusedLoopProvider for fusedStripPass, so that a convolution
// can call the inner loops of a normalisation or a gate from its own loops, 16
// channels at a time.

// sweepLoops holds versions of some normalisation loops (columnLoops) that
// process only 16 channels, for fusion into a convolution's loops. They exist
// only for AVX2. A loop that computes the convolution's input writes to the
// convolution's local buffer. A loop that sums the convolution's output reads
// that buffer, and also stores its values to the first feature maps of the
// strips.Sweep.
var sweepLoops isa.Table[[numLoopFormulas][NumActivationKinds]func(s *strips.Sweep)]

func (p *fusedStripPass) SupportsFusedLoops() bool {
	for _, m := range p.fusedLoopOperands() {
		if m.Pitch != p.numChannels || uintptr(m.Address(0, 0))%floats.Alignment != 0 {
			return false
		}
	}
	return p.numChannels%tensor.MaxVectorFloats == 0 && sweepLoops.Active()[p.formula][p.activation.Kind] != nil
}

// fusedLoopOperands returns the two feature maps that the pass's strips.Sweep loops
// access: the gradient and the input x. A pass without a gradient operand
// returns x twice.
func (p *fusedStripPass) fusedLoopOperands() [2]*tensor.Maps {
	if p.operands[operandGrad].V != nil {
		return [2]*tensor.Maps{&p.operands[operandGrad], &p.operands[operandX]}
	}
	return [2]*tensor.Maps{&p.operands[operandX], &p.operands[operandX]}
}

func (p *fusedStripPass) AppendFusedLoops(th *threads.Thread, list []strips.Sweep, local []float32, pixel, pixels int) []strips.Sweep {
	// add appends to list a strips.Sweep loop that processes every step-th
	// pixel of [low, high), with the coefficients of u.
	add := func(u *pixelSpan, low, high, step int) *strips.Sweep {
		m := p.fusedLoopOperands()
		list = append(list, strips.Sweep{
			Loop: sweepLoops.Active()[p.formula][p.activation.Kind], FeatureMaps: [2]unsafe.Pointer{m[0].Address(low, 0), m[1].Address(low, 0)},
			LocalBuffer: unsafe.Pointer(&local[(low-pixel)*tensor.MaxVectorFloats]), FeatureMapPixelStride: uintptr(4 * step * p.numChannels), LocalBufferPixelStride: uintptr(4 * step * tensor.MaxVectorFloats),
			NumPixels: uintptr((high - low + step - 1) / step), ChannelCoefficients: unsafe.Pointer(&u.coefficients[0]), PerChannelArrayStride: uintptr(4 * p.perChannelArrayStride),
			PrefetchQueue: strips.ThreadPrefetchQueue(th),
		})
		return &list[len(list)-1]
	}
	if !p.isReduction() {
		for spans, low := p.spansFromPixel(pixel), pixel; low < pixel+pixels; spans, low = spans[1:], spans[0].endPixel {
			add(spans[0], low, min(pixel+pixels, spans[0].endPixel), 1)
		}
		return list
	}
	for q := range p.splitAtPixelBlocks(pixel, pixels) {
		at, low, high := &q.span.progressByBlock[q.blockIndex], q.blockFirstPixel+q.startInBlock, q.blockFirstPixel+q.endInBlock
		if at.finishedPrefixPixels.Load() != int64(q.startInBlock) || q.startInBlock%p.pixelsPerRow != 0 || q.endInBlock%p.pixelsPerRow != 0 && q.endInBlock < q.blockPixels {
			// These pixels cannot continue the pixel block's running sums in
			// order. So the loop only stores the pixels, and its sums are
			// discarded. OnStripFinished sums the pixels later.
			s := add(q.span, low, high, 1)
			s.Loop, s.ChannelSums = sweepLoops.Active()[formMoments][Identity], discardedSumsBuffer(th, p.perChannelArrayStride)
			continue
		}
		sums := tensor.NthSlice(q.span.sumsByPixelBlock, q.blockIndex, 2*p.perChannelArrayStride)
		at.endPixelSummedByFusedLoops = q.endInBlock
		if q.startInBlock == 0 {
			clear(sums)
		}
		for i := range min(p.pixelsPerRow, high-low) {
			s := add(q.span, low+i, high, p.pixelsPerRow)
			s.ChannelSums = unsafe.Pointer(&sums[i*p.numChannels])
		}
	}
	return list
}

func (m *convOutputMomentsListener) SupportsFusedLoops() bool {
	return m.reductionPass.SupportsFusedLoops()
}

func (m *convOutputMomentsListener) AppendFusedLoops(th *threads.Thread, list []strips.Sweep, local []float32, pixel, pixels int) []strips.Sweep {
	return m.reductionPass.AppendFusedLoops(th, list, local, pixel, pixels)
}

var discardedSumsByThread = threads.NewLocal[[]float32]()

// discardedSumsBuffer returns a per-thread dummy buffer for two planes of
// per-channel sums. Loops write to it when their sums are not needed, and no
// caller reads it.
func discardedSumsBuffer(th *threads.Thread, planeStride int) unsafe.Pointer {
	planes := discardedSumsByThread.Of(th)
	*planes = floats.GrownAligned(*planes, 2*planeStride)
	return unsafe.Pointer(&(*planes)[0])
}
