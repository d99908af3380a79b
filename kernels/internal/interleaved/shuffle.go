package interleaved

import (
	"slices"
	"unsafe"

	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

// A channelShuffle is a precomputed permutation of the channels of a pixel. It
// assembles each SIMD vector of the result in steps. Each step takes some lanes
// from one vector of the source.
type channelShuffle struct {
	kernel                 func(*shuffledPixels)
	steps                  []shuffleStep
	vectorsPerPixel, lanes int
}

// internal/gen depends on the names and the memory layouts of shuffleStep and
// shuffledPixels, because the generated shuffle kernel reads their fields.
type (
	// A shuffleStep is one vector permutation of a channel shuffle. It copies
	// some lanes of one source vector into the result vector that is being
	// assembled.
	shuffleStep struct {
		// permuteIndices selects the source lane, or none, for each lane of the
		// result vector. encodePermuteIndex defines the encoding.
		permuteIndices [16]int32
		// srcByteOffset is the byte offset of the source vector within the
		// source pixel.
		srcByteOffset int
		// dstByteOffset is the byte offset within the destination pixel at
		// which to store the result vector. It is −1 if further steps must
		// complete that vector first.
		dstByteOffset int
	}
	// A shuffledPixels is the argument of the SIMD kernel that applies a
	// channel shuffle to a range of pixels.
	shuffledPixels struct {
		// src and lastSrcPixel point to the first and the last source pixel.
		// dst points to the first destination pixel.
		src, lastSrcPixel, dst unsafe.Pointer
		// srcPixelStride and dstPixelStride are the strides between pixels in
		// the source and the destination, in bytes.
		srcPixelStride, dstPixelStride uintptr
		steps                          *shuffleStep
		vectorsPerPixel, lanes         int
	}
)

var shuffleLoops = isa.Table[func(*shuffledPixels)]{isa.Generic: (*shuffledPixels).computeGeneric}

// newShuffle returns the permutation that copies the source's channel
// sources[i] to channel i of the result, or writes zero if sources[i] is
// negative. An incomplete last vector is shifted to overlap the vector before
// it. So the shuffle reads or writes past the end of a pixel only if the pixel
// is smaller than one SIMD vector.
func newShuffle(sources []int, numSourceChannels int) channelShuffle {
	lanes := gemm.ActiveIndirectKernels().Lanes
	s := channelShuffle{kernel: *shuffleLoops.Active(), lanes: lanes}
	vectorOf := func(channel, channels int) int { return max(min(channel/lanes*lanes, channels-lanes), 0) }
	for ; s.vectorsPerPixel*lanes < len(sources); s.vectorsPerPixel++ {
		to := vectorOf(s.vectorsPerPixel*lanes, len(sources))
		pending := slices.Clone(sources[to:min(to+lanes, len(sources))])
		for more := true; more; more = slices.Max(pending) >= 0 {
			from := vectorOf(slices.Max(pending), numSourceChannels)
			if lowest := max(slices.Max(pending)+1-lanes, 0); slices.ContainsFunc(pending, func(c int) bool { return lowest <= c && c < from }) {
				from = lowest // an unaligned load covers more of the pending channels
			}
			step := shuffleStep{srcByteOffset: 4 * from, dstByteOffset: -1}
			for lane, channel := range pending {
				step.permuteIndices[lane] = encodePermuteIndex(channel - from)
				if channel >= from {
					pending[lane] = -1
				}
			}
			s.steps = append(s.steps, step)
		}
		s.steps[len(s.steps)-1].dstByteOffset = 4 * to
	}
	return s
}

// encodePermuteIndex returns the index with which a vector permutation selects
// the given source lane, or selects nothing if lane is negative. For NEON's
// table lookup, the index lists the lane's four bytes. For the other
// instruction sets, the sign bit marks the lanes that are selected.
func encodePermuteIndex(lane int) int32 {
	switch neon := isa.Active == isa.NEON; {
	case neon && lane < 0:
		return -1
	case neon:
		return 0x03020100 + 0x04040404*int32(lane)
	case lane < 0:
		return 0
	}
	return -1<<31 | int32(lane)
}

// run permutes the channels of the given number of pixels, at least one, from
// src to dst. It writes the pixels in ascending order.
func (s *channelShuffle) run(a *shuffledPixels, dst, src tensor.Maps, pixels int) {
	a.src, a.lastSrcPixel, a.dst = src.Address(0, 0), src.Address(pixels-1, 0), dst.Address(0, 0)
	a.srcPixelStride, a.dstPixelStride = uintptr(4*src.Pitch), uintptr(4*dst.Pitch)
	a.steps, a.vectorsPerPixel, a.lanes = &s.steps[0], s.vectorsPerPixel, s.lanes
	s.kernel(a)
}

func (a *shuffledPixels) computeGeneric() {
	for pixel := range (uintptr(a.lastSrcPixel)-uintptr(a.src))/a.srcPixelStride + 1 {
		var result [tensor.MaxVectorFloats]float32
		for i, done := 1, 0; done < a.vectorsPerPixel; i++ {
			step := &unsafe.Slice(a.steps, i)[i-1]
			for lane, index := range step.permuteIndices[:a.lanes] {
				if index < 0 {
					result[lane] = *isa.Float32At(a.src, pixel*a.srcPixelStride+uintptr(step.srcByteOffset), int(uint8(index)))
				}
			}
			if step.dstByteOffset >= 0 {
				copy(unsafe.Slice(isa.Float32At(a.dst, pixel*a.dstPixelStride+uintptr(step.dstByteOffset), 0), a.lanes), result[:])
				clear(result[:])
				done++
			}
		}
	}
}
