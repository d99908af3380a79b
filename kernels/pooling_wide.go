package kernels

import "encoding/binary"

// This file has max pooling for windows whose positions do not fit the byte that the generated
// loops have for them. All implementations use these loops.

const (
	wideArg   = 4         // bytes of a position
	noWideArg = 1<<32 - 1 // is to them what noArg is to a byte
)

// wide reports whether a window has more positions than a byte can tell from noArg.
func (s Pool2D) wide() bool { return s.KH*s.KW > noArg }

// ArgBytes is the length of max pooling's arg for one example.
func (s Pool2D) ArgBytes() int {
	if s.wide() {
		return wideArg * s.Out()
	}
	return s.Out()
}

// wideForwardRow computes row oh of example n.
func (j *poolingJob) wideForwardRow(where []uint32, n, oh int) {
	s := &j.s
	h0, h1 := window(oh, s.StrideH, s.PadH, s.KH, s.H)
	for ow := range j.outW {
		w0, w1 := window(ow, s.StrideW, s.PadW, s.KW, s.W)
		pixel := (n*j.outH+oh)*j.outW + ow
		best := j.y.from(pixel).V[:s.C]
		for h := h0; h < h1; h++ {
			for w := w0; w < w1; w++ {
				k := (h+s.PadH-oh*s.StrideH)*s.KW + w + s.PadW - ow*s.StrideW
				raise(best, where, j.x.from((n*s.H+h)*s.W+w).V, uint32(k), h == h0 && w == w0)
			}
		}
		if j.arg == nil {
			continue
		}
		for c, k := range where[:s.C] {
			if s.ReLU && !(best[c] > 0) {
				k = noWideArg
			}
			binary.LittleEndian.PutUint32(j.arg[wideArg*(pixel*s.C+c):], k)
		}
	}
}

// raise takes those channels of x, the pixel at position k, that exceed the best ones so far.
func raise(best []float32, where []uint32, x []float32, k uint32, first bool) {
	where = where[:len(best)]
	for c, v := range x[:len(best)] {
		if v > best[c] || v != v || first {
			best[c], where[c] = v, k
		}
	}
}

// wideBackwardRow computes row ih of example n. It visits each window that covers the row
// once, not once for each pixel.
func (j *poolingJob) wideBackwardRow(sums []sum, n, ih int) {
	s := &j.s
	clear(sums)
	h0, h1 := covering(ih, s.StrideH, s.PadH, s.KH, j.outH)
	for oh := h0; oh < h1; oh++ {
		first := uint32((ih + s.PadH - oh*s.StrideH) * s.KW) // the row's first position in the window
		for ow := range j.outW {
			pixel := (n*j.outH+oh)*j.outW + ow
			for c, g := range j.x.from(pixel).V[:s.C] {
				if kw := binary.LittleEndian.Uint32(j.arg[wideArg*(pixel*s.C+c):]) - first; kw < uint32(s.KW) {
					sums[(ow*s.StrideW+int(kw)-s.PadW)*s.C+c].add(g)
				}
			}
		}
	}
	for iw := range s.W {
		gx, of := j.y.from((n*s.H+ih)*s.W + iw).V[:s.C], plane(sums, iw, s.C)
		for c := range gx {
			if j.add {
				gx[c] += of[c].total()
			} else {
				gx[c] = of[c].total()
			}
		}
	}
}
