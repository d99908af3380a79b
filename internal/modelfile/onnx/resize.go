package onnx

import "convoy/job"

// This file resizes as Pillow does. Each side is a product with a matrix of weights, which the graph
// computes from the image's size. ONNX's Resize antialiases only from opset 18 on, and would compute
// the pixels that the crop discards, which are millions if a long image is enlarged.

// The sides of an image.
const rows, columns = 0, 1

// A picture is an image whose size is known only when the graph runs.
type picture struct {
	pixels   string // [channels][rows][columns], bytes or floats
	channels int
	size     [2]string // scalars
}

// An axis says how a side is resized.
type axis struct {
	to   string // its new length, a scalar
	room int    // the length of the result
	kept string // the room new pixels to compute; they lie around the middle, and may reach beyond the side
}

// wholly returns the axes that keep all of a size.
func (g *graph) wholly(size [2]int) (axes [2]axis) {
	for side, n := range size {
		axes[side] = axis{to: g.index(n), room: n, kept: g.counting(n)}
	}
	return axes
}

// counting returns the numbers from 0 to n−1.
func (g *graph) counting(n int) string { return g.op("Range", g.index(0), g.index(n), g.index(1)) }

func (g *graph) slice(pixels string, side int, first, end string) string {
	list := func(scalar string) string { return g.op("Unsqueeze", scalar, g.indices(0)) }
	return g.op("Slice", pixels, list(first), list(end), g.indices(1+side))
}

// rounded rounds halves up.
func (g *graph) rounded(x string) string { return g.op("Floor", g.op("Add", x, g.scalar(0.5))) }

// resized changes the width first, unless the height shrinks by more than twice as many pixels.
func (g *graph) resized(p picture, axes [2]axis, filter string) string {
	lost := func(side int) string { return g.op("Sub", p.size[side], axes[side].to) }
	tall := g.op("Greater", lost(rows), g.op("Max", g.op("Mul", lost(columns), g.index(2)), g.index(0)))
	products := g.weighed(p, axes, filter)
	branch := func(name string, order ...int) message {
		outer := g.body
		g.body = nil
		result := valueProto(g.multiplied(products, order...), float32Type, fixed(p.channels), fixed(axes[rows].room), fixed(axes[columns].room))
		body := g.body.text(graphName, g.name(name)).bytes(graphOutput, result)
		g.body = outer
		return subgraph(name, body)
	}
	return g.node("If", value{name: tall}, nil, branch("then_branch", rows, columns), branch("else_branch", columns, rows)).name
}

// factors are the part of an image that a resize reads, as floats, and the weights of its sides.
type factors struct {
	pixels  string
	weights [2]weights
}

// weights are matrices [room][pixels] for rows, and [pixels][room] for columns. If there is a low,
// they are Pillow's multiples of 2⁻²²: high has the upper 11 bits, and low the others.
type weights struct{ high, low string }

const halfBits = 1 << 11

// multiplied rounds to the values of bytes after each side.
func (g *graph) multiplied(f factors, order ...int) string {
	x := f.pixels
	for _, side := range order {
		times := func(matrix string) string {
			if side == rows {
				return g.op("MatMul", matrix, x)
			}
			return g.op("MatMul", x, matrix)
		}
		w := f.weights[side]
		sums := times(w.high)
		if w.low != "" {
			carried := g.op("Floor", g.op("Div", times(w.low), g.scalar(halfBits)))
			sums = g.op("Div", g.op("Add", sums, carried), g.scalar(halfBits))
		}
		x = g.op("Clip", g.rounded(sums), g.scalar(0), g.scalar(255))
	}
	return x
}

// weighed measures positions from the middle of a side, in units of 1/(2·to) old pixels. So they are
// integers, and small enough for runtimes that compute with 32 bits.
func (g *graph) weighed(p picture, axes [2]axis, filter string) (f factors) {
	support, weigh := 1, g.triangle
	if filter == job.FilterBicubic {
		support, weigh = 2, g.cubic
	}
	position := func(pixels, of, unit string) string {
		return g.op("Mul", g.op("Sub", g.op("Add", g.op("Mul", pixels, g.index(2)), g.index(1)), of), unit)
	}
	f.pixels = p.pixels
	for side, a := range axes {
		from := p.size[side]
		width := g.op("Mul", g.op("Max", from, a.to), g.index(2)) // of the filter's unit
		reach := g.op("Add", g.op("Mul", from, g.index(a.room)), g.op("Mul", width, g.index(support+1)))
		first := g.op("Div", g.op("Max", g.op("Sub", from, g.op("Div", reach, a.to)), g.index(0)), g.index(2))
		end := g.op("Sub", from, first)
		f.pixels = g.slice(f.pixels, side, first, end)

		inside := g.op("Min", g.op("Max", a.kept, g.index(0)), g.op("Sub", a.to, g.index(1)))
		old := g.op("Unsqueeze", position(g.op("Range", first, end, g.index(1)), from, a.to), g.indices(side))
		kept := g.op("Unsqueeze", position(inside, a.to, from), g.indices(1-side))
		distances := g.op("Abs", g.cast(g.op("Sub", old, kept), float32Type))
		f.weights[side] = weigh(distances, g.cast(width, float32Type), 1-side)
	}
	f.pixels = g.cast(f.pixels, float32Type)
	return f
}

// triangle returns the bilinear weights, which add up to 1 along an axis. They are simple fractions, so
// many sums are halves. Only Pillow's integers round those as Pillow does.
func (g *graph) triangle(distances, width string, axis int) (w weights) {
	shares := g.op("Relu", g.op("Sub", width, distances))
	sum, scaled := g.op("ReduceSum", shares, g.indices(axis)), g.op("Mul", shares, g.scalar(halfBits))
	w.high = g.op("Floor", g.op("Div", scaled, sum))
	rest := g.op("Sub", scaled, g.op("Mul", w.high, sum))
	w.low = g.rounded(g.op("Div", g.op("Mul", rest, g.scalar(halfBits)), sum))
	return w
}

// cubic is triangle for Keys' cubic with a = −0.5.
func (g *graph) cubic(distances, width string, axis int) weights {
	x := g.op("Min", g.op("Div", distances, width), g.scalar(2)) // where the cubic is 0
	polynomial := func(coefficients ...float32) string {
		y := g.scalar(coefficients[0])
		for _, c := range coefficients[1:] {
			y = g.op("Add", g.op("Mul", y, x), g.scalar(c))
		}
		return y
	}
	shares := g.op("Where", g.op("Less", x, g.scalar(1)), polynomial(1.5, -2.5, 0, 1), polynomial(-0.5, 2.5, -4, 2))
	return weights{high: g.op("Div", shares, g.op("ReduceSum", shares, g.indices(axis)))}
}
