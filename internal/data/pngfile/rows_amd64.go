//go:build !purego

package pngfile

import (
	"golang.org/x/sys/cpu"

	"convoy/internal/data/inflate"
)

var hasVectors = cpu.X86.HasAVX2

// unfilterAVX2 reads and writes up to 15 bytes beyond the n bytes of each row.
//
//go:noescape
func unfilterAVX2(filter byte, row, filtered, above *byte, n, step int)

// unfilterVectors is unfilter for any filter but filterNone, if there are vector instructions for that.
func unfilterVectors(filter byte, row, filtered, above []byte, step int) (done bool) {
	if hasVectors {
		padded := len(row) + inflate.Padding
		unfilterAVX2(filter, &row[:padded][0], &filtered[:padded][0], &above[:padded][0], len(row), step)
	}
	return hasVectors
}

// gatherAVX2 computes dst[x] = src[x*step] for n pixels, a positive multiple of 32. It reads n*step bytes.
//
//go:noescape
func gatherAVX2(dst, src *byte, n, step int, shuffles *[maxPixelBytes][16]byte)

// shuffles[step][v] picks the bytes of 16 pixels that lie in vector v, and clears the other places.
var shuffles = func() (s [maxPixelBytes + 1][maxPixelBytes][16]byte) {
	for step := range s {
		for v := range step {
			for x := range 16 {
				s[step][v][x] = 0x80
				if x*step/16 == v {
					s[step][v][x] = byte(x * step % 16)
				}
			}
		}
	}
	return s
}()

// gatherVectors is gather for whole groups of 32 pixels. It returns the number of pixels that it handled.
func gatherVectors(dst, row []byte, step, k int) (done int) {
	if done = len(dst) &^ 31; !hasVectors || done == 0 {
		return 0
	}
	gatherAVX2(&dst[0], &row[k : k+done*step][0], done, step, &shuffles[step])
	return done
}
