package interleaved

import (
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A window is a thread's copy of the padded input rows [first, end) of a pass.
type window struct {
	v          []float32
	first, end int
}

// line returns the floats of a row of a window.
func (p *pass) line() int { return p.columns.padded * p.in.pitch }

// cover moves b on to the inputs of the output rows [low, high). It keeps the rows that it has.
func (p *pass) cover(l *local, b *window, x *strips.Input, low, high int) {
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
	if p.in.bands != nil {
		p.in.loadBands(l, dst, x, p.in.strip(row*a.in, a.in), a.origin)
		return
	}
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
