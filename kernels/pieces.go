package kernels

// piece is the size of a K block: the most products that one FMA chain accumulates.
const piece = 256

// A kernelPiece is a K block of the sum over a kernel. It takes rows kernel rows from row
// on, and of each row's run the n products from first on.
type kernelPiece struct{ row, rows, first, n int }

// kernelPieces cuts a sum over kh kernel rows of run products each.
func kernelPieces(kh, run int) (pieces []kernelPiece) {
	if run <= piece {
		rows := newPartition(kh, piece/run)
		for i := range rows.parts {
			pieces = append(pieces, kernelPiece{rows.from(i), rows.from(i+1) - rows.from(i), 0, run})
		}
		return pieces
	}
	parts := newPartition(run, piece)
	for row := range kh {
		for i := range parts.parts {
			pieces = append(pieces, kernelPiece{row, 1, parts.from(i), parts.from(i+1) - parts.from(i)})
		}
	}
	return pieces
}

// A pixelPiece is a K block of the weight gradient: output pixels in lines of equal width.
// Its first pixel is p, counted over all examples.
type pixelPiece struct{ p, lines, width int }

// pixels returns the number of pixels of q.
func (q pixelPiece) pixels() int { return q.lines * q.width }

// pixelPieces says how the sum over a micro-batch's pixels is cut.
type pixelPieces struct {
	examples int       // examples per K block; 0 if one example needs several blocks
	lines    partition // divides an example's lines among K blocks
	parts    partition // divides a line among K blocks
}

func newPixelPieces(s Conv) pixelPieces {
	return pixelPieces{
		examples: piece / (s.OutH() * s.OutW()),
		lines:    newPartition(s.OutH(), max(1, piece/s.OutW())),
		parts:    newPartition(s.OutW(), piece),
	}
}

// next returns the piece that begins at pixel p of a micro-batch. The next micro-batch begins
// at pixel end.
func (q pixelPieces) next(p, end int) pixelPiece {
	area := q.lines.n * q.parts.n
	if q.examples > 0 {
		n := min(end-p, q.examples*area)
		return pixelPiece{p, n / q.parts.n, q.parts.n}
	}
	line, column := p%area/q.parts.n, p%q.parts.n
	if q.parts.parts > 1 {
		i := q.parts.at(column)
		return pixelPiece{p, 1, q.parts.from(i+1) - column}
	}
	i := q.lines.at(line)
	return pixelPiece{p, q.lines.from(i+1) - line, q.parts.n}
}
