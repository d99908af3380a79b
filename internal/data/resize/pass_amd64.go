//go:build !purego

package resize

import "golang.org/x/sys/cpu"

var hasVectors = cpu.X86.HasAVX2

// spreadAVX2 writes each of width columns of eight rows as eight 32-bit lanes. width is 8 or more.
//
//go:noescape
func spreadAVX2(lanes *[4]uint64, src *byte, stride, width int)

// weightedAVX2 writes the eight pixels of each of n spans to a row of dst.
//
//go:noescape
func weightedAVX2(dst *byte, stride int, lanes *[4]uint64, spans *span, n int, taps *uint64)

// eightVectors resizes eight rows as pass does, if there are vector instructions for that.
func (w *weighing) eightVectors(dst []byte, dstStride int, lanes [][4]uint64, src []byte, srcStride int) (done bool) {
	width, n := len(lanes), len(w.spans)
	if !hasVectors || width < 8 {
		return false
	}
	_, _ = src[7*srcStride+width-1], dst[(n-1)*dstStride+7]
	spreadAVX2(&lanes[0], &src[0], srcStride, width)
	weightedAVX2(&dst[0], dstStride, &lanes[0], &w.spans[0], n, &w.taps[0])
	return true
}
