package split

import (
	"math/bits"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/tensor"
)

// Piece is the size of a K block: the most products that one FMA chain accumulates.
const Piece = 256

// A KBlock is a K block of the sum over a kernel. It takes rows kernel rows from row
// on, and of each row's run the n products from first on.
type KBlock struct{ Row, Rows, First, N int }

// KBlocks cuts a sum over kh kernel rows of run products each.
func KBlocks(kh, run int) (pieces []KBlock) {
	if run <= Piece {
		rows := Even(kh, Piece/run)
		for i := range rows.Parts {
			pieces = append(pieces, KBlock{rows.From(i), rows.From(i+1) - rows.From(i), 0, run})
		}
		return pieces
	}
	parts := Even(run, Piece)
	for row := range kh {
		for i := range parts.Parts {
			pieces = append(pieces, KBlock{row, 1, parts.From(i), parts.From(i+1) - parts.From(i)})
		}
	}
	return pieces
}

// A PixelPiece is a K block of the weight gradient: output pixels in lines of equal width.
// Its first pixel is p, counted over all examples.
type PixelPiece struct{ P, Lines, Width int }

// Pixels returns the number of pixels of q.
func (q PixelPiece) Pixels() int { return q.Lines * q.Width }

// PixelPieces says how the sum over a micro-batch's pixels is cut.
type PixelPieces struct {
	Examples int       // examples per K block; 0 if one example needs several blocks
	Lines    Partition // divides an example's lines among K blocks
	Parts    Partition // divides a line among K blocks
}

func NewPixelPieces(s tensor.Conv) PixelPieces {
	return PixelPieces{
		Examples: Piece / (s.OutH() * s.OutW()),
		Lines:    Even(s.OutH(), max(1, Piece/s.OutW())),
		Parts:    Even(s.OutW(), Piece),
	}
}

// Next returns the piece that begins at pixel p of a micro-batch. The next micro-batch begins
// at pixel end.
func (q PixelPieces) Next(p, end int) PixelPiece {
	area := q.Lines.N * q.Parts.N
	if q.Examples > 0 {
		n := min(end-p, q.Examples*area)
		return PixelPiece{p, n / q.Parts.N, q.Parts.N}
	}
	line, column := p%area/q.Parts.N, p%q.Parts.N
	if q.Parts.Parts > 1 {
		i := q.Parts.at(column)
		return PixelPiece{p, 1, q.Parts.From(i+1) - column}
	}
	i := q.Lines.at(line)
	return PixelPiece{p, q.Lines.From(i+1) - line, q.Parts.N}
}

// TreeStep says how to add the sums of the micro-batches between cuts as tree.Sum does, with a stack.
// The sum of each micro-batch m that has examples is pushed on depth others. Then the top sum is
// added to the one below and dropped, additions times. In the end one sum is left.
func TreeStep(cuts []int, m int) (depth, additions int) {
	for size := 1; size <= m; size *= 2 {
		// The left half of a node waits, if it has examples, for the last examples of the right half.
		if first := m &^ (2*size - 1); m&size != 0 && cuts[first] < cuts[first+size] {
			depth++
			if cuts[m+1] == cuts[first+2*size] {
				additions++
			}
		}
	}
	return depth, additions
}

// A Summand is a piece of a sum over the pixels of all micro-batches.
type Summand struct {
	PixelPiece
	Begins           bool // it is the first of its micro-batch
	Depth, Additions int  // as in TreeStep; only the last of a micro-batch has additions
}

// Summands lists in dst the pieces of all micro-batches.
func (q PixelPieces) Summands(dst []Summand, cuts []int) []Summand {
	dst = dst[:0]
	area := q.Lines.N * q.Parts.N
	for m, high := range cuts[1:] {
		depth, additions := TreeStep(cuts, m)
		for p := cuts[m] * area; p < high*area; {
			s := Summand{PixelPiece: q.Next(p, high*area), Begins: p == cuts[m]*area, Depth: depth}
			if p += s.Pixels(); p == high*area {
				s.Additions = additions
			}
			dst = append(dst, s)
		}
	}
	return dst
}

// Push adds the summand's sum to a stack. Their lengths are multiples of tensor.VectorGroup.
func (s *Summand) Push(th *threads.Thread, sum []float32, stack func(depth int) []float32) {
	if s.Begins {
		copy(stack(s.Depth), sum)
	} else {
		elementwise.AddTo(th, stack(s.Depth), sum)
	}
	for i := range s.Additions {
		elementwise.AddTo(th, stack(s.Depth-i-1), stack(s.Depth-i))
	}
}

// StackDepth returns how many sums the stack of TreeStep holds at most.
func StackDepth(cuts []int) int { return bits.Len(uint(len(cuts) - 1)) }

// ExampleSums is the memory for adding vectors of float64 over micro-batches. It grows as needed.
type ExampleSums struct {
	Total []float64 // of a micro-batch
	Stack []float32
}

// Sum calls add for each micro-batch that has examples, which adds them to a total of width zeros. It
// rounds the totals to float32, and adds them as tree.Sum does. The result lasts until the next call.
func (s *ExampleSums) Sum(cuts []int, width int, add func(low, high int, total []float64)) []float32 {
	s.Total, s.Stack = floats.Grown(s.Total, width), floats.Grown(s.Stack, width*StackDepth(cuts))
	for m, high := range cuts[1:] {
		if cuts[m] == high {
			continue
		}
		clear(s.Total)
		add(cuts[m], high, s.Total)
		depth, additions := TreeStep(cuts, m)
		for i, total := range s.Total {
			v := float32(total)
			for below := range additions {
				v = s.Stack[(depth-1-below)*width+i] + v
			}
			s.Stack[(depth-additions)*width+i] = v
		}
	}
	return s.Stack[:width]
}
