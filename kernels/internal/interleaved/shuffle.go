package interleaved

import (
	"slices"
	"unsafe"

	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

// A shuffle reorders the channels of pixels. It assembles each vector of the result in steps, of
// which each takes some lanes from one vector of the source.
type shuffle struct {
	loop           func(*shuffledPixels)
	steps          []shuffleStep
	vectors, lanes int
}

// internal/gen depends on the layouts of these.
type (
	shuffleStep struct {
		index [16]int32 // for each lane of the result: see laneIndex
		from  int       // byte offset of the source's vector
		to    int       // byte offset of the result's vector, or −1 if it has more steps
	}
	shuffledPixels struct {
		src, last, dst     unsafe.Pointer // last is the source's last pixel
		srcPixel, dstPixel uintptr        // bytes to the next pixel
		steps              *shuffleStep
		vectors, lanes     int
	}
)

var shuffleLoops = isa.Table[func(*shuffledPixels)]{isa.Generic: (*shuffledPixels).compute}

// newShuffle returns the shuffle that gives channel i the source's channel sources[i], or zero if that
// is negative. The source has n channels. A last vector overlaps the one before it. So the shuffle
// reads or writes behind a pixel only if that has less than one vector.
func newShuffle(sources []int, n int) shuffle {
	lanes := gemm.Indirect().Lanes
	s := shuffle{loop: *shuffleLoops.Active(), lanes: lanes}
	vectorOf := func(channel, channels int) int { return max(min(channel/lanes*lanes, channels-lanes), 0) }
	for ; s.vectors*lanes < len(sources); s.vectors++ {
		to := vectorOf(s.vectors*lanes, len(sources))
		left := slices.Clone(sources[to:min(to+lanes, len(sources))])
		for more := true; more; more = slices.Max(left) >= 0 {
			from := vectorOf(slices.Max(left), n)
			if lowest := max(slices.Max(left)+1-lanes, 0); slices.ContainsFunc(left, func(c int) bool { return lowest <= c && c < from }) {
				from = lowest // an unaligned vector has more of them
			}
			step := shuffleStep{from: 4 * from, to: -1}
			for lane, channel := range left {
				step.index[lane] = laneIndex(channel - from)
				if channel >= from {
					left[lane] = -1
				}
			}
			s.steps = append(s.steps, step)
		}
		s.steps[len(s.steps)-1].to = 4 * to
	}
	return s
}

// laneIndex returns the index that takes a lane of the source, or none if lane is negative. NEON names
// the lane's four bytes. The other instruction sets mark the lanes that they take by the sign.
func laneIndex(lane int) int32 {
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

// run shuffles at least one pixel. It writes the pixels in order.
func (s *shuffle) run(a *shuffledPixels, dst, src tensor.Maps, pixels int) {
	a.src, a.last, a.dst = src.At(0, 0), src.At(pixels-1, 0), dst.At(0, 0)
	a.srcPixel, a.dstPixel = uintptr(4*src.Pitch), uintptr(4*dst.Pitch)
	a.steps, a.vectors, a.lanes = &s.steps[0], s.vectors, s.lanes
	s.loop(a)
}

func (a *shuffledPixels) compute() {
	for pixel := range (uintptr(a.last)-uintptr(a.src))/a.srcPixel + 1 {
		var result [tensor.VectorGroup]float32
		for i, done := 1, 0; done < a.vectors; i++ {
			step := &unsafe.Slice(a.steps, i)[i-1]
			for lane, index := range step.index[:a.lanes] {
				if index < 0 {
					result[lane] = *isa.At(a.src, pixel*a.srcPixel+uintptr(step.from), int(uint8(index)))
				}
			}
			if step.to >= 0 {
				copy(unsafe.Slice(isa.At(a.dst, pixel*a.dstPixel+uintptr(step.to), 0), a.lanes), result[:])
				clear(result[:])
				done++
			}
		}
	}
}
