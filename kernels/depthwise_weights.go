package kernels

import "unsafe"

// This file computes the gradients of a depthwise convolution's weights and bias. Each piece of the
// sum has memory of its own, [vector][taps and bias][lanes], so that threads can take any pieces. The
// pieces are then added in their order, on a stack as treeOrder describes it.

// A depthwisePiece is one FMA chain for each weight.
type depthwisePiece struct {
	strip, end int  // its strips
	top        int  // the place of its micro-batch on the stack
	begins     bool // it is the first of its micro-batch
	additions  int  // that are due on the stack after it
}

// pieceFloats is about how much memory the pieces have that wait to be added.
const pieceFloats = 256 << 10

// sumFloats is the size of one sum.
func (j *depthwiseJob) sumFloats() int { return round16(j.s.C) * (j.s.KH*j.s.KW + 1) }

// pieceSums returns the sums of a piece of the present run. The stack is in front of them.
func (j *depthwiseJob) pieceSums(piece int) []float32 {
	return plane(j.pool.shared, stackDepth(j.cuts)+piece-j.first, j.sumFloats())
}

// sumPieces computes the call in rounds of some pieces.
func (j *depthwiseJob) sumPieces() {
	j.cutPieces()
	p, size := j.pool, j.sumFloats()
	rounds := newPartition(len(j.pieces), max(pieceFloats/size, j.tasks()))
	p.shared = grow(p.shared, (stackDepth(j.cuts)+rounds.longest())*size)
	for i := range rounds.parts {
		j.runUnits(rounds.part(i))
		p.run(j.stackTasks().parts, (*stackJob)(j))
	}
}

// cutPieces lists the pieces and their strips.
func (j *depthwiseJob) cutPieces() {
	var order treeOrder
	cut, height, width, depth := newPixelPieces(*j.s), j.s.OutH(), j.s.OutW(), 0
	j.pieces = j.pieces[:0]
	for m := range len(j.cuts) - 1 {
		low, high := j.cuts[m]*height*width, j.cuts[m+1]*height*width
		if low < high {
			depth++
		}
		for p := low; p < high; {
			q := cut.next(p, high)
			j.pieces = append(j.pieces, depthwisePiece{strip: len(j.strips), top: depth - 1, begins: p == low})
			for line, end := p/width, p/width+q.lines; line < end; line += height {
				j.addStrips(band{line / height, line % height, line%height + min(q.lines, height)}, p%width, q.width)
			}
			j.pieces[len(j.pieces)-1].end = len(j.strips)
			p += q.pixels()
		}
		if additions := order.after(low < high); additions > 0 {
			j.pieces[len(j.pieces)-1].additions += additions
			depth -= additions
		}
	}
}

// addProducts continues the chains of a strip's piece, or begins them.
func (t *depthwiseTask) addProducts(strip *depthwiseStrip, begins bool) {
	s, a, lanes := t.s, &t.sums, active.depthwiseLanes
	taps, rows, shape := s.KH*s.KW, strip.high-strip.low, active.lineShape(s.KW, s.StrideW, true)
	sums := t.pieceSums(strip.piece)[t.channel*(taps+1):]
	if begins {
		clear(sums[:round16(t.channels)*(taps+1)])
	}
	x := t.xBand(strip)
	t.xs.lines(t.xTable[:(x.high-x.low)*shape.lines], x.low, strip.column*s.StrideW-s.PadW, shape.lines)
	t.ins.lines(t.table[:rows], strip.low, strip.column, 1)
	a.gyLines, a.rows, a.pixels = unsafe.Pointer(&t.table[0]), uintptr(rows), uintptr(strip.width)
	a.xPixel, a.gyPixel = uintptr(4*shape.step*t.xs.pitch), uintptr(4*t.ins.pitch)
	a.xBack, a.linesRow = uintptr(shape.stride-shape.columns)*a.xPixel, unsafe.Sizeof(a.rows)*uintptr(s.StrideH*shape.lines)
	groups := newTiling(s.KH*shape.lines, len(shape.sums))
	for c := 0; c < t.channels; c += lanes {
		a.x, a.gy = unsafe.Pointer(&t.xs.v[c]), unsafe.Pointer(&t.ins.v[c])
		a.bias = unsafe.Pointer(&sums[c*(taps+1)+taps*lanes])
		for i := range groups.parts {
			line, n := groups.part(i)
			a.lines, a.sums = unsafe.Pointer(&t.xTable[line]), unsafe.Pointer(&sums[c*(taps+1)+line*shape.columns*lanes])
			shape.sums[n-1](a)
			a.bias = unsafe.Pointer(&t.unused)
		}
		if c%16 == 0 {
			t.ahead.step()
		}
	}
}

// A stackJob adds the pieces of a round to the stack, and writes the gradients after the last. A task
// has some channels.
type stackJob depthwiseJob

// stackTasks divides the channels, in 16s.
func (j *depthwiseJob) stackTasks() partition {
	vectors := round16(j.s.C) / 16
	return partition{vectors, min(vectors, max(j.pool.threads, j.sumFloats()/taskFloats))}
}

func (job *stackJob) do(thread, task int) {
	j := (*depthwiseJob)(job)
	l, taps := &j.pool.locals[thread], j.s.KH*j.s.KW
	first, n := j.stackTasks().part(task)
	own := func(sums []float32) []float32 { return sums[16*first*(taps+1):][:16*n*(taps+1)] }
	stack := func(i int) []float32 { return own(plane(j.pool.shared, i, j.sumFloats())) }
	end := j.first + j.ranges.n
	for i := j.first; i < end; i++ {
		q := &j.pieces[i]
		if q.begins {
			copy(stack(q.top), own(j.pieceSums(i)))
		} else {
			active.addTo(l, stack(q.top), own(j.pieceSums(i)))
		}
		for top := q.top; top > q.top-q.additions; top-- {
			active.addTo(l, stack(top-1), stack(top))
		}
	}
	if end == len(j.pieces) {
		j.write(16*first, min(16*(first+n), j.s.C))
	}
}

// write copies the sums of channels [low, high) from the bottom of the stack to gw and gb.
func (j *depthwiseJob) write(low, high int) {
	lanes, taps := active.depthwiseLanes, j.s.KH*j.s.KW
	for c := low; c < high; c++ {
		lane := c & (lanes - 1)
		sums := j.pool.shared[(c-lane)*(taps+1)+lane:]
		packRow(plane(j.gw, c, taps), sums, taps, lanes)
		if j.gb != nil {
			j.gb[c] = sums[taps*lanes]
		}
	}
}
