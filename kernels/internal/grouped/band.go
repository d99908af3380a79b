package grouped

import (
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// An axis is the rows or the columns of a direction. Its padded inputs are those from the first to
// the last that an output reads, with zeros outside of the image.
type axis struct {
	in, out, kernel     int
	inStride, outStride int // one is the layer's stride, and the other 1
	offset              int // of the first tap of output 0
	origin, padded      int // the first padded input, and their number
	tapStep             int // from the kernel position of a phase's tap to that of the next
	phases              []tensor.PhaseOf
}

func forwardAxis(in, out, kernel, stride, pad int) axis {
	phases := []tensor.PhaseOf{{N: out, First: -pad, Taps: kernel, LastTap: 0}}
	return axis{in: in, out: out, kernel: kernel, inStride: stride, outStride: 1, offset: -pad, tapStep: 1, phases: phases}.measured()
}

// backward returns the axis of backward-data for that of forward.
func (a axis) backward() axis {
	return axis{
		in: a.out, out: a.in, kernel: a.kernel, inStride: 1, outStride: a.inStride, offset: 1 - a.offset - a.kernel,
		tapStep: -a.inStride, phases: tensor.PhaseLines(a.in, a.kernel, a.inStride, -a.offset),
	}.measured()
}

func (a axis) measured() axis {
	a.origin = a.ceil(a.offset)
	a.padded = max(a.end(a.out-1), 1)
	return a
}

// ceil divides by outStride and rounds up.
func (a *axis) ceil(n int) int {
	if n > 0 {
		n += a.outStride - 1
	}
	return n / a.outStride
}

// first and end return the padded inputs that an output reads. Both count over all examples.
func (a *axis) first(out int) int { return a.input(out, 0) }
func (a *axis) end(out int) int   { return a.input(out, a.kernel) }

func (a *axis) input(out, tap int) int {
	return out/a.out*a.padded + a.ceil(out%a.out*a.inStride+a.offset+tap) - a.origin
}

// imageEnd is end without the padding.
func (a *axis) imageEnd(out int) int {
	return out/a.out*a.in + min(max(a.end(out%a.out)+a.origin, 0), a.in)
}

// most returns how many padded inputs n successive outputs read at most.
func (a *axis) most(n int) int {
	examples := (n+a.out-2)/a.out + 1
	return min(a.ceil(n*a.inStride)+examples*(a.ceil(a.kernel)+1), examples*a.padded)
}

// reached reports whether each output has a tap.
func (a *axis) reached() bool { return len(a.phases) == min(a.outStride, a.out) }

// A band is a thread's copy of the padded input rows [first, end) of a pass.
type band struct {
	v          []float32
	first, end int
}

// line returns the floats of a row of a band.
func (p *pass) line() int { return p.columns.padded * p.in.pitch }

// cover moves b on to the inputs of the output rows [low, high). It keeps the rows that it has.
func (p *pass) cover(l *local, b *band, x *strips.Input, low, high int) {
	rows, line := &p.rows, p.line()
	first, end := rows.first(low), rows.end(high-1)
	if b.first < first && first < b.end {
		copy(b.v, b.v[(first-b.first)*line:(b.end-b.first)*line])
	}
	from := max(first, b.end)
	b.first, b.end = first, max(end, b.end)
	example, row := from/rows.padded, from%rows.padded
	for i := from; i < end; i++ {
		switch h := row + rows.origin; {
		case rows.inStride > rows.kernel && row%rows.inStride >= rows.kernel: // no window has it
		case h < 0 || h >= rows.in:
			clear(tensor.Plane(b.v, i-first, line))
		default:
			p.loadRow(l, tensor.Plane(b.v, i-first, line), x, example*rows.in+h)
		}
		if row++; row == rows.padded {
			example, row = example+1, 0
		}
	}
}

func (p *pass) loadRow(l *local, dst []float32, x *strips.Input, row int) {
	a, pitch := &p.columns, p.in.pitch
	before, from := min(max(-a.origin, 0), a.padded), max(a.origin, 0)
	inside := max(min(a.padded-before, a.in-from), 0)
	clear(dst[:before*pitch])
	if inside > 0 {
		p.in.load(l, dst[before*pitch:], x, row*a.in+from, inside)
	}
	clear(dst[(before+inside)*pitch:])
}

// following returns the inputs that the output rows [low, high) read, and row low−1 does not.
func (p *pass) following(low, high int) strips.Strip {
	first, end := p.rows.imageEnd(low-1), p.rows.imageEnd(high-1)
	return p.in.strip(first*p.columns.in, (end-first)*p.columns.in)
}
