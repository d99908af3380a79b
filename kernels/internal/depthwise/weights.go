package depthwise

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// This file computes the gradients of a depthwise convolution's weights and bias. Each piece of the
// sum has memory of its own, [vector][taps and bias][lanes], so that threads can take any pieces. The
// pieces are then added in their order, on a stack as split.TreeStep describes it.

// pieceFloats is about how much memory the pieces have that wait to be added.
const pieceFloats = 256 << 10

// sumFloats is the size of one sum.
func (j *job) sumFloats() int { return tensor.Round16(j.s.C) * (j.s.KH*j.s.KW + 1) }

// pieceSums returns the sums of a piece of the present run. The stack is in front of them.
func (j *job) pieceSums(piece int) []float32 {
	return tensor.Plane(j.shared, split.StackDepth(j.cuts)+piece-j.first, j.sumFloats())
}

// sumPieces computes the call in waves of some pieces.
func (j *job) sumPieces() {
	j.cutPieces()
	p, size := j.pool, j.sumFloats()
	waves := split.Even(len(j.pieces), max(pieceFloats/size, j.tasks()))
	j.shared = p.Shared((split.StackDepth(j.cuts) + waves.Longest()) * size)
	for i := range waves.Parts {
		j.runUnits(waves.Part(i))
		p.Run(j.stackTasks().Parts, (*stackJob)(j))
	}
}

// cutPieces lists the pieces and their strips.
func (j *job) cutPieces() {
	height, width := j.s.OutH(), j.s.OutW()
	j.pieces, j.starts = split.NewPixelPieces(*j.s).Summands(j.pieces, j.cuts), append(j.starts[:0], 0)
	for _, q := range j.pieces {
		for line, end := q.P/width, q.P/width+q.Lines; line < end; line += height {
			j.addStrips(band{line / height, line % height, line%height + min(q.Lines, height)}, q.P%width, q.Width)
		}
		j.starts = append(j.starts, len(j.strips))
	}
}

// addProducts continues the chains of a strip's piece, or begins them. It calls the loops for the task's
// first channels.
func (t *taskState) addProducts(strip *strip, begins bool, channels int) {
	s, a, lanes := t.s, &t.sums, loops.Active().lanes
	taps, rows, shape := s.KH*s.KW, strip.high-strip.low, loops.Active().lineShape(s.KW, s.StrideW, true)
	sums := t.pieceSums(strip.piece)[t.channel*(taps+1):]
	if begins {
		clear(sums[:tensor.Round16(t.channels)*(taps+1)])
	}
	x := t.xBand(strip)
	t.xs.lines(t.xTable[:(x.high-x.low)*shape.lines], x.low, strip.column*s.StrideW-s.PadW, shape.lines)
	t.ins.lines(t.Table[:rows], strip.low, strip.column, 1)
	a.gyLines, a.rows, a.pixels = unsafe.Pointer(&t.Table[0]), uintptr(rows), uintptr(strip.width)
	a.xPixel, a.gyPixel = uintptr(4*shape.step*t.xs.pitch), uintptr(4*t.ins.pitch)
	a.xBack, a.linesRow = uintptr(shape.stride-shape.columns)*a.xPixel, unsafe.Sizeof(a.rows)*uintptr(s.StrideH*shape.lines)
	groups := split.NewTiling(s.KH*shape.lines, shape.mostLines)
	for c := 0; c < channels; c += lanes {
		a.x, a.gy = unsafe.Pointer(&t.xs.v[c]), unsafe.Pointer(&t.ins.v[c])
		a.bias = unsafe.Pointer(&sums[c*(taps+1)+taps*lanes])
		for i := range groups.Parts {
			line, n := groups.Part(i)
			a.lines, a.sums = unsafe.Pointer(&t.xTable[line]), unsafe.Pointer(&sums[c*(taps+1)+line*shape.columns*lanes])
			if t.tape != nil {
				t.tape.sums = append(t.tape.sums, call[depthwiseSums]{shape.sums[n], *a})
			} else {
				shape.sums[n](a)
			}
			a.bias = unsafe.Pointer(&t.unused)
		}
		if c%16 == 0 {
			t.ahead.step()
		}
	}
}

// A stackJob adds the pieces of a wave to the stack, and writes the gradients after the last. A task
// has some channels.
type stackJob job

// stackTasks divides the channels, in 16s.
func (j *job) stackTasks() split.Partition {
	vectors := tensor.Round16(j.s.C) / 16
	return split.Partition{N: vectors, Parts: min(vectors, max(j.pool.Threads(), j.sumFloats()/threads.TaskFloats))}
}

func (s *stackJob) Do(th *threads.Thread, task int) {
	j := (*job)(s)
	taps := j.s.KH * j.s.KW
	first, n := j.stackTasks().Part(task)
	own := func(sums []float32) []float32 { return sums[16*first*(taps+1):][:16*n*(taps+1)] }
	stack := func(i int) []float32 { return own(tensor.Plane(j.shared, i, j.sumFloats())) }
	end := j.first + j.ranges.N
	for i := j.first; i < end; i++ {
		j.pieces[i].Push(th, own(j.pieceSums(i)), stack)
	}
	if end == len(j.pieces) {
		j.write(16*first, min(16*(first+n), j.s.C))
	}
}

// write copies the sums of channels [low, high) from the bottom of the stack to gw and gb.
func (j *job) write(low, high int) {
	lanes, taps := loops.Active().lanes, j.s.KH*j.s.KW
	for c := low; c < high; c++ {
		lane := c & (lanes - 1)
		sums := j.shared[(c-lane)*(taps+1)+lane:]
		tensor.PackRow(tensor.Plane(j.gw, c, taps), sums, taps, lanes)
		if j.gb != nil {
			j.gb[c] = sums[taps*lanes]
		}
	}
}
