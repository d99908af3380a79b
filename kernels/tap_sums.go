package kernels

import "unsafe"

// tapSums are the gradients of a panel of weights as tiles compute them:
// [taps][channels][width], with step floats from tap to tap. The first outputs columns count.
type tapSums struct {
	v              []float32
	taps, step     int
	channels       int
	width, outputs int
}

// write copies the sums to gw[o·pitch+channel·kernel+tap]. temp has room for all taps of 16
// channels, or of all if there are fewer.
func (s *tapSums) write(p *Pool, i *isa, thread int, gw []float32, pitch, kernel int, temp []float32) {
	if kernel == 1 {
		p.transposeTo(i, thread, s.channels, s.outputs, s.v, s.width, gw, pitch)
		return
	}
	g, group := &p.locals[thread].gather, 16
	if s.taps < kernel { // the channels are not contiguous in gw
		group = 1
	}
	for c := 0; c < s.channels; c += group {
		n := min(group, s.channels-c)
		rows := temp[:n*s.taps*s.width]
		*g = panelGather{
			src: unsafe.Pointer(&s.v[c*s.width]), srcRow: uintptr(4 * s.step),
			dst: unsafe.Pointer(&rows[0]), dstPanel: uintptr(4 * s.taps * s.width),
			rows: uintptr(s.taps), panels: uintptr(n), width: uintptr(s.width / 16),
		}
		i.gather(g)
		p.transposeTo(i, thread, n*s.taps, s.outputs, rows, s.width, gw[c*kernel:], pitch)
	}
	*g = panelGather{}
}
