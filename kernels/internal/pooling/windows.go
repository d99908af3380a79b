package pooling

import (
	"encoding/binary"
	"unsafe"

	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
)

// A windows is the argument of a pooling inner loop. The loop processes a run
// of pixels of y, with numChannels channels each. Each pixel of y corresponds
// to a window of windowHeight × windowWidth pixels of x.
//
// In the forward pass, x is the pooling's input and y is its output. The
// scattering backward loops read the output gradient from y, and write the
// input gradient to x. The gathering backward loops read the output gradient
// from x, and write the input gradient to y.
//
// All strides are in bytes. internal/gen depends on the names and the layout of
// the fields.
type windows struct {
	x                   unsafe.Pointer
	xColumnStride       uintptr // stride between the columns of a pooling window in x, in bytes
	xWindowRowSkipBytes uintptr // bytes that x skips after the last column of a pooling window's row, to reach its next row
	xWindowStride       uintptr // stride between successive pooling windows in x, in bytes
	offsetToWindowBelow uintptr // byte offset from a pooling window to the window below it, which the 2×2 loops prefetch
	y                   unsafe.Pointer
	yPixelStride        uintptr
	// argmax is the argmax buffer of max pooling. For each element of the
	// pooling's output, it holds the position of the maximum within the window,
	// kh·KW + kw.
	argmax unsafe.Pointer
	// argmaxColumnStride, argmaxWindowRowSkipBytes and argmaxWindowStride are
	// the byte strides of the argmax buffer: between the columns of a window,
	// after the last column of a window's row, and between windows.
	argmaxColumnStride, argmaxWindowRowSkipBytes, argmaxWindowStride uintptr
	windowHeight, windowWidth                                        int
	numWindows                                                       int // number of pooling windows, and so of pixels of y, that one call processes
	numChannels                                                      int // number of channels that the pooling loop processes in each pixel
	// firstArgmaxIndex is the argmax index, kh·KW + kw, of the first pixel that
	// the pooling loop visits in a window. The loop adds argmaxIndexColumnStep
	// to the index after each pixel, and also argmaxIndexRowSkip after each
	// row.
	firstArgmaxIndex, argmaxIndexColumnStep, argmaxIndexRowSkip int32
	// noGradientArgmaxMask is a mask that max pooling ORs into the argmax of
	// each output that is not positive. It has all argmax bits set if the
	// backward pass includes a preceding ReLU, and is 0 otherwise.
	noGradientArgmaxMask int32
	addsToInputGrad      uintptr // 1 if pooling's backward pass adds to the existing input gradient, 0 if it overwrites it
	avgPoolDivisor       float32 // the divisor of average pooling: the number of pixels that a window counts
}

// Op selects a pooling inner loop: max or average pooling, forward or backward.
type Op int

// These are the inner loops of pooling. The generated files loops_*.go use
// their names.
const (
	// Max is the forward loop of max pooling that stores only the maxima.
	Max Op = iota
	// MaxArg is the forward loop of max pooling that also stores the position of
	// each maximum (argmax).
	MaxArg
	// MaxBackward is the gathering backward loop of max pooling. Each input
	// pixel sums the gradients of the covering windows whose maximum it was.
	MaxBackward
	// MaxSpread is the scattering backward loop of max pooling. It writes each
	// window's gradient to the position of the window's maximum, and zero to the
	// other positions.
	MaxSpread
	// Avg is the forward loop of average pooling.
	Avg
	// AvgBackward is the gathering backward loop of average pooling. Each input
	// pixel sums the gradients of the covering windows, which must already be
	// divided by the windows' sizes.
	AvgBackward
	// AvgSpread is the scattering backward loop of average pooling. It gives
	// each pixel of a window an equal share of the window's gradient.
	AvgSpread
	numOps = iota
)

// A loopVariant selects a specialised version of a pooling inner loop. The
// generated files loops_*.go use the names of its constants.
type loopVariant int

const (
	// plain is the general version of a pooling loop, with ordinary stores and
	// one-byte argmax indices.
	plain loopVariant = iota
	// streamed is the version of a backward pooling loop that uses non-temporal
	// stores. The result must consist of whole aligned vectors, and is
	// overwritten rather than added to.
	streamed
	// wide is the version of a max pooling loop whose argmax indices have four
	// bytes instead of one.
	wide
	// square is the unrolled version of a pooling loop for complete 2×2 windows.
	// It overwrites the result, and cannot add to it.
	square
	numLoopVariants = iota
)

// A loopTable holds one instruction set's pooling inner loops, indexed by
// operation and by variant.
type loopTable [numOps][numLoopVariants]func(w *windows)

var loops = isa.Table[loopTable]{isa.Generic: genericLoops()}

func genericLoops() (all loopTable) {
	for v := range loopVariant(numLoopVariants) {
		all[Max][v] = func(w *windows) { w.maxPoolGeneric(v) }
		all[MaxArg][v] = all[Max][v]
		all[MaxBackward][v] = func(w *windows) { w.reduceEachWindow((*windows).sumGradsWithMatchingArgmax) }
		all[MaxSpread][v] = func(w *windows) { w.scatterGradientsGeneric(v) }
		all[Avg][v] = func(w *windows) { w.reduceEachWindow((*windows).windowMean) }
		all[AvgBackward][v] = func(w *windows) { w.reduceEachWindow((*windows).windowSum) }
		all[AvgSpread][v] = all[MaxSpread][v]
	}
	return all
}

// fastestVariant returns square, the pooling loop that is unrolled for 2×2
// windows, if v is plain and that loop can compute op on w. Otherwise it
// returns v. op must not be a gathering backward loop.
func (w *windows) fastestVariant(op Op, v loopVariant) loopVariant {
	if v == plain && op != Avg && w.windowHeight == 2 && w.windowWidth == 2 && w.argmaxIndexRowSkip == 0 && w.addsToInputGrad == 0 {
		return square
	}
	return v
}

// runLoop runs the pooling loop for op and v of the instruction set in use,
// with w as its argument.
func (w *windows) runLoop(op Op, v loopVariant) { loops.Active()[op][v](w) }

func (w *windows) maxPoolGeneric(variant loopVariant) {
	for i := range w.numWindows {
		for c := range w.numChannels {
			at, k := uintptr(i)*w.xWindowStride, w.firstArgmaxIndex
			best, where := *isa.Float32At(w.x, at, c), k
			for range w.windowHeight {
				for range w.windowWidth {
					if v := *isa.Float32At(w.x, at, c); v > best || v != v {
						best, where = v, k
					}
					at, k = at+w.xColumnStride, k+w.argmaxIndexColumnStep
				}
				at, k = at+w.xWindowRowSkipBytes, k+w.argmaxIndexRowSkip
			}
			if w.argmax != nil {
				if !(best > 0) {
					where |= w.noGradientArgmaxMask
				}
				w.storeArgmax(variant, i, c, where)
			}
			*isa.Float32At(w.y, uintptr(i)*w.yPixelStride, c) = best
		}
	}
}

func (w *windows) argmaxByteAt(offset int) *uint8 { return (*uint8)(unsafe.Add(w.argmax, offset)) }

// loadArgmax returns the stored position of the maximum within pooling window
// i, for channel c.
func (w *windows) loadArgmax(variant loopVariant, i, c int) int32 {
	if variant == wide {
		return int32(binary.LittleEndian.Uint32(w.wideArgmaxSlice(i, c)))
	}
	return int32(*w.argmaxByteAt(i*int(w.argmaxWindowStride) + c))
}

func (w *windows) storeArgmax(variant loopVariant, i, c int, k int32) {
	if variant == wide {
		binary.LittleEndian.PutUint32(w.wideArgmaxSlice(i, c), uint32(k))
	} else {
		*w.argmaxByteAt(i*int(w.argmaxWindowStride) + c) = uint8(k)
	}
}

func (w *windows) wideArgmaxSlice(i, c int) []uint8 {
	return unsafe.Slice(w.argmaxByteAt(i*int(w.argmaxWindowStride)+wideArgmaxBytes*c), wideArgmaxBytes)
}

// scatterGradientsGeneric is the scattering backward loop of pooling in pure
// Go. For max pooling, it gives each window's gradient to the position in the
// argmax buffer. Without an argmax buffer it computes average pooling, and
// gives each position an equal share.
func (w *windows) scatterGradientsGeneric(variant loopVariant) {
	for i := range w.numWindows {
		at, k := uintptr(i)*w.xWindowStride, w.firstArgmaxIndex
		for range w.windowHeight {
			for range w.windowWidth {
				for c := range w.numChannels {
					var sum float32
					if g := *isa.Float32At(w.y, uintptr(i)*w.yPixelStride, c); w.argmax == nil {
						sum += g / w.avgPoolDivisor
					} else if w.loadArgmax(variant, i, c) == k {
						sum += g
					}
					w.storeOrAccumulate(isa.Float32At(w.x, at, c), sum)
				}
				at, k = at+w.xColumnStride, k+w.argmaxIndexColumnStep
			}
			at, k = at+w.xWindowRowSkipBytes, k+w.argmaxIndexRowSkip
		}
	}
}

func (w *windows) storeOrAccumulate(result *float32, v float32) {
	if w.addsToInputGrad != 0 {
		v += *result
	}
	*result = v
}

// reduceEachWindow calls f to reduce each pooling window and channel to one
// value. It stores the value in y, or adds it to y if w.addsToInputGrad is set.
func (w *windows) reduceEachWindow(f func(w *windows, pixel, c int) float32) {
	for i := range w.numWindows {
		for c := range w.numChannels {
			w.storeOrAccumulate(isa.Float32At(w.y, uintptr(i)*w.yPixelStride, c), f(w, i, c))
		}
	}
}

func (w *windows) windowMean(i, c int) float32 { return w.windowSum(i, c) / w.avgPoolDivisor }

func (w *windows) windowSum(i, c int) float32 {
	var sum blockedSum
	at := uintptr(i) * w.xWindowStride
	for range w.windowHeight {
		for range w.windowWidth {
			sum.add(*isa.Float32At(w.x, at, c))
			at += w.xColumnStride
		}
		at += w.xWindowRowSkipBytes
	}
	return sum.total()
}

func (w *windows) sumGradsWithMatchingArgmax(i, c int) float32 {
	var sum blockedSum
	at, arg, k := uintptr(i)*w.xWindowStride, i*int(w.argmaxWindowStride)+c, w.firstArgmaxIndex
	for range w.windowHeight {
		for range w.windowWidth {
			if int32(*w.argmaxByteAt(arg)) == k {
				sum.add(*isa.Float32At(w.x, at, c))
			}
			at, arg, k = at+w.xColumnStride, arg+int(w.argmaxColumnStride), k+w.argmaxIndexColumnStep
		}
		at, arg, k = at+w.xWindowRowSkipBytes, arg+int(w.argmaxWindowRowSkipBytes), k+w.argmaxIndexRowSkip
	}
	return sum.total()
}

// A blockedSum adds floats in blocks of 256 terms, to limit the rounding error.
// Each block starts at +0, and the blocks' sums are added in order. The zero
// value is an empty sum.
type blockedSum struct {
	finishedBlocksSum, currentBlockSum float32
	numTermsInBlock                    int
	numFinishedBlocks                  int
}

func (s *blockedSum) add(v float32) {
	if s.numTermsInBlock == split.MaxKBlockSize {
		s.finishBlock()
	}
	s.currentBlockSum += v
	s.numTermsInBlock++
}

func (s *blockedSum) finishBlock() {
	s.finishedBlocksSum = s.total()
	s.currentBlockSum, s.numTermsInBlock = 0, 0
	s.numFinishedBlocks++
}

func (s *blockedSum) total() float32 {
	if s.numFinishedBlocks == 0 {
		return s.currentBlockSum
	}
	return s.finishedBlocksSum + s.currentBlockSum
}
