package lanes

import (
	"math/bits"
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// backwardJob is the job of Backward. A task takes one group from the last stage to the
// first. Each lane has its own sums.
type backwardJob Plan

func (l *backwardJob) Do(th *threads.Thread, task int) {
	task = len(l.groups) - 1 - task // the groups that forward computed last are still in the cache
	t := locals.Of(th)
	small, large, more := (*Plan)(l).backwardSizes()
	space := th.Space(small + large + more)
	for i := len(l.stages) - 1; i >= 0; i-- {
		s := l.stages[i]
		t.gy, t.g = s.gOut, s.grad
		t.gy.v, t.g.v = space[:small], space[small:small+large]
		if i == len(l.stages)-1 {
			t.gy.move(&t.blocks, 0, &l.groups[task], l.jobs.gy, noExample[:], true)
		}
		b := lanePass{stage: s, local: t, group: task}
		b.weights()
		if s.across > 0 {
			b.values = s.backwardPoints()
			b.values.take(space[small+large:])
			b.sumPoints()
		}
		if i > 0 {
			t.gx = l.stages[i-1].gOut
			t.gx.v = space[:small]
			if s.across > 0 {
				b.dataPoints()
			} else {
				b.data()
			}
		}
	}
}

// backwardSizes returns the scratch floats for gy, which gx overwrites, for g, and for the
// values at points.
func (l *Plan) backwardSizes() (small, large, more int) {
	for _, s := range l.stages {
		small, large = max(small, s.gOut.floats()*lane), max(large, s.grad.floats()*lane)
		if s.across > 0 {
			m := s.backwardPoints()
			more = max(more, m.floats()*lane)
		}
	}
	return small, large, more
}

// lanePass is the backward pass through one stage for one group.
type lanePass struct {
	*stage
	*local
	group  int
	values backwardPoints // if the stage computes at points
}

// weights computes g and sums the gradients of the weights and biases. For some outputs at a
// time, it takes the rows piece by piece, so that a piece stays in the first-level cache.
func (b *lanePass) weights() {
	if b.g.padH > 0 {
		b.clearBorder()
	}
	if b.Pooling == Subsampled {
		b.subsampled()
	}
	taps := split.Even(b.Conv.KW, laneTaps)
	panels := split.Even(b.Conv.O, loops.Active().laneSumMost[taps.Longest()])
	for i := range panels.Parts {
		o, outputs := panels.Part(i)
		for j := range b.pieces.Parts {
			row, rows := b.pieces.Part(j)
			r := laneRows{row: row, rows: rows, o: o, outputs: outputs, add: uintptr(min(j, 1))}
			if b.pooled() {
				r.row, r.rows = 2*row, 2*rows
			}
			if b.g.padH > 0 {
				r.at = r.row
			}
			b.spread(r)
			b.sumBias(r)
			if b.across > 0 {
				continue
			}
			for k := range taps.Parts {
				kw, n := taps.Part(k)
				b.sumWeights(r, kw, n)
			}
		}
	}
}

// laneRows is a piece of the rows of a convolution's output for some outputs.
type laneRows struct {
	row, rows, o, outputs int
	at                    int     // first row in g
	add                   uintptr // 0 for the first piece, else 1
}

func (s *stage) pooled() bool { return s.Pooling != Unpooled }

// spread computes g from gy.
func (b *lanePass) spread(r laneRows) {
	gy, g := &b.gy, &b.g
	for o := r.o; o < r.o+r.outputs; o++ {
		switch b.Pooling {
		case Unpooled:
			b.derivative(b.Activation, b.y, gy.at(0, o, r.row, 0), gy, g.at(0, o, r.at, 0), g, o, r.row, r.rows)
			continue
		case MaxPooled:
			p := gy.at(0, o, r.row/2, 0)
			b.derivative(b.Activation, b.y, p, gy, p, gy, o, r.row/2, r.rows/2)
		}
		b.windowsOf(b.local, gy.at(0, o, r.row/2, 0), gy, g.at(0, o, r.at, 0), g, r.rows/2)
		if b.Pooling == MaxPooled {
			b.windows.arg = b.arg.at(b.group, o, r.row/2, 0)
			loops.Active().laneRoute(&b.windows)
			continue
		}
		b.windows.y, b.windows.yRow = b.full.at(b.group, o, r.row, 0), uintptr(b.full.rowBytes())
		loops.Active().laneScatter[b.Activation](&b.windows)
	}
}

// clearBorder sets the border of g to zero.
func (b *lanePass) clearBorder() {
	row := b.g.rowBytes() / 4
	for rest := b.g.v[:b.g.floats()*lane]; len(rest) > 0; {
		plane := rest[:b.g.planeBytes()/4]
		rest = rest[len(plane):]
		clear(plane[:row+lane])
		for y := 1; y <= b.g.h; y++ {
			clear(plane[(y+1)*row-lane : (y+1)*row+lane])
		}
		clear(plane[len(plane)-row+lane:])
	}
}

// derivative computes gx = gy · act′(y) for n rows of output o, beginning with row from of the
// group's activated values y.
func (b *lanePass) derivative(a elementwise.Activation, y *laneMaps, gy unsafe.Pointer, gyMaps *laneMaps, gx unsafe.Pointer, gxMaps *laneMaps, o, from, n int) {
	b.rows = elementwise.Rows{
		X: y.at(b.group, o, from, 0), XRow: uintptr(y.rowBytes()),
		G: gy, GRow: uintptr(gyMaps.rowBytes()), Y: gx, YRow: uintptr(gxMaps.rowBytes()),
		Rows: uintptr(n), N: uintptr(y.w * lane),
	}
	if a != elementwise.Identity {
		elementwise.Loops.Active()[a.Backward()](&b.rows)
	} else if gx != gy {
		for r := range uintptr(n) {
			copy(unsafe.Slice(isa.At(gx, r*b.rows.YRow, 0), b.rows.N), unsafe.Slice(isa.At(gy, r*b.rows.GRow, 0), b.rows.N))
		}
	}
}

// sumBias sums a piece of g. With max pooling it sums gy instead, which has the same values
// without the zeros of g.
func (b *lanePass) sumBias(r laneRows) {
	g, row := &b.g, r.at
	if b.Pooling == MaxPooled {
		g, row, r.rows = &b.gy, r.row/2, r.rows/2
	}
	s := &b.sum
	*s = laneSum{
		gO: uintptr(g.planeBytes()), gRowSkip: uintptr(g.rowBytes() - g.w*laneBytes),
		rows: uintptr(r.rows), cols: uintptr(g.w), outO: laneBytes, add: r.add,
		x: unsafe.Pointer(&gemm.One), g: g.at(0, r.o, row, 0), out: b.gradients(b.Conv.Weights() + r.o),
	}
	s.each(loops.Active().laneSum[1][r.outputs])
}

// sumWeights sums the products of a piece of g with the group's inputs, for some taps of each
// row of the kernel, from kw on.
func (b *lanePass) sumWeights(r laneRows, kw, taps int) {
	c, g, s, f := b.Conv, &b.g, &b.sum, loops.Active().laneSum[taps][r.outputs]
	step, row := c.StrideW*laneBytes, c.StrideH*b.in.rowBytes()
	*s = laneSum{
		xStep: uintptr(step), xRowSkip: uintptr(row - g.w*step),
		gO: uintptr(g.planeBytes()), gRowSkip: uintptr(g.rowBytes() - g.w*laneBytes),
		rows: uintptr(r.rows), cols: uintptr(g.w), outO: uintptr(c.C * c.KH * c.KW * laneBytes), add: r.add,
	}
	for k := range c.C * c.KH {
		ch, kh := k/c.KH, k%c.KH
		s.x = b.in.at(b.group, ch, r.row*c.StrideH+kh-c.PadH, kw-c.PadW)
		s.g, s.out = g.at(0, r.o, r.at, 0), b.gradients((r.o*c.C*c.KH+k)*c.KW+kw)
		s.each(f)
	}
}

// gradients returns where the group's sums for weight i begin, or for bias i − Weights.
func (b *lanePass) gradients(i int) unsafe.Pointer {
	return unsafe.Pointer(&b.sums[(b.group*b.gradient+i)*lane])
}

// data computes the gradient of the stage's input.
func (b *lanePass) data() {
	c, gx := b.Conv, &b.gx
	if !b.covered {
		clear(gx.v[:gx.floats()*lane])
	}
	b.tile = laneTile{
		xNext: 2 * laneBytes, low: tensor.NoLow, bias: unsafe.Pointer(&noBias),
		yNext: uintptr(2 * c.StrideW * laneBytes), yO: uintptr(gx.planeBytes()),
	}
	at := 0
	for _, ph := range b.phases[0] {
		for _, pw := range b.phases[1] {
			for _, p := range b.dataPanels {
				b.dataPhase(ph, pw, p, at)
				at += c.O * ph.Taps * pw.Taps * p.outputs
			}
		}
	}
}

// dataPhase computes the pixels of a pair of phases for a panel of channels, whose weights
// begin at at. Successive pairs of columns that the same taps reach go in one call.
func (b *lanePass) dataPhase(ph, pw lanePhase, p lanePanel, at int) {
	t, gx, row := &b.tile, &b.gx, b.g.rowBytes()
	t.xRow, t.yRow = uintptr(row), uintptr(ph.stride*gx.rowBytes())
	if ph.N == 1 {
		t.xRow, t.yRow = 0, 0
	}
	t.xCol, t.yCol = laneBytes, uintptr(pw.stride*laneBytes)
	if pw.N == 1 {
		t.xCol, t.yCol = 0, 0
	}
	for i := 0; i < ph.N; i += 2 {
		i := max(0, min(i, ph.N-2))
		top, bottom := ph.pair(i)
		if top >= bottom {
			continue
		}
		t.rows = uintptr(bottom - top)
		t.xPlaneSkip = uintptr(b.g.planeBytes() - (bottom-top)*row)
		t.wPlaneSkip = uintptr(4 * (ph.Taps - bottom + top) * pw.Taps * p.outputs)
		for j := 0; j < pw.N; {
			first := max(0, min(j, pw.N-2))
			left, right := pw.pair(first)
			t.tiles, j = 1, j+2
			for l, r := pw.pair(j); j+2 <= pw.N && l == left && r == right; l, r = pw.pair(j) {
				t.tiles, j = t.tiles+1, j+2
			}
			if left >= right {
				continue
			}
			t.taps = uintptr(right - left)
			t.xRowSkip = uintptr(row - (right-left)*laneBytes)
			t.wRowSkip = uintptr(4 * (pw.Taps - right + left) * p.outputs)
			t.y = gx.at(0, p.first, ph.To+i*ph.stride, pw.To+first*pw.stride)
			b.dataTiles(p, ph.First+i+top, pw.First+first+left, at+(top*pw.Taps+left)*p.outputs, ph.Taps*pw.Taps*p.outputs)
		}
	}
}

// dataTiles runs b.tile from a pixel of g on, piece by piece. The weights of successive
// outputs are apart floats apart.
func (b *lanePass) dataTiles(p lanePanel, row, col, weights, apart int) {
	t, outputs, y := &b.tile, b.pieceChannels(), b.tile.y
	for o := 0; o < b.Conv.O; o += outputs {
		t.planes, t.add = uintptr(min(outputs, b.Conv.O-o)), 0
		if o > 0 {
			t.add = 1
		}
		t.x, t.w, t.y = b.g.at(0, o, row, col), unsafe.Pointer(&b.dataWeights[weights+o*apart]), y
		t.each(loops.Active().laneTile[p.outputs])
	}
}

// laneChunk is how many gradients a task of reduceJob sums at most.
const laneChunk = 128

// reduceJob is the job that sums the groups' gradients. A task is some weights
// or biases of a stage.
type reduceJob Plan

// chunks returns the number of tasks.
func (l *Plan) chunks() int {
	n := 0
	for _, s := range l.stages {
		n += s.chunks()
	}
	return n
}

func (s *stage) chunks() int { return (s.gradient + laneChunk - 1) / laneChunk }

// reduceSpace returns the scratch floats of a task: for the sums of groups, and
// for a slice at each level of the tree.
func (l *Plan) reduceSpace() int { return laneChunk * (lane + bits.Len(uint(len(l.micros)))) }

func (l *reduceJob) Do(th *threads.Thread, task int) {
	space := th.Space((*Plan)(l).reduceSpace())
	sum, space := space[:laneChunk*lane], space[laneChunk*lane:]
	for i, s := range l.stages {
		if n := s.chunks(); task >= n {
			task -= n
			continue
		}
		low := task * laneChunk
		dst := space[:min(laneChunk, s.gradient-low)]
		r := laneSumTree{l, locals.Of(th), s, low, sum}
		r.node(0, len(l.micros), dst, space[laneChunk:])
		weights := s.Conv.Weights()
		if low < weights {
			copy(l.jobs.gw[i][low:], dst)
		}
		if low+len(dst) > weights {
			skip := max(0, weights-low)
			copy(l.jobs.gb[i][low+skip-weights:], dst[skip:])
		}
		return
	}
}

// laneSumTree sums the gradients of a stage from low on.
type laneSumTree struct {
	*reduceJob
	*local
	stage *stage
	low   int
	sum   []float32 // of groups
}

// node computes tree.Sum over micro-batches low to high−1, and reports whether
// any has examples.
func (t laneSumTree) node(low, high int, dst, space []float32) bool {
	if high-low == 1 {
		return t.leaf(&t.micros[low], dst)
	}
	mid := (low + high) / 2
	if !t.node(low, mid, dst, space) {
		return t.node(mid, high, dst, space)
	}
	other := space[:len(dst)]
	if t.node(mid, high, other, space[laneChunk:]) {
		for i, v := range other {
			dst[i] += v
		}
	}
	return true
}

// leaf sums one micro-batch, and reports whether it has examples.
func (t laneSumTree) leaf(m *laneMicro, dst []float32) bool {
	if m.examples == 0 {
		return false
	}
	x := t.lanes(m.group, len(dst))
	if m.examples > lane {
		x = t.addGroups(m, len(dst))
	}
	present := min(m.examples, lane)
	whole := 0
	if log := bits.Len(uint(present)) - 1; present == 1<<log && log >= 2 {
		if whole = len(dst) &^ 3; whole > 0 {
			t.fold = laneFold{x: unsafe.Pointer(&x[m.first]), y: unsafe.Pointer(&dst[0]), n: uintptr(whole)}
			loops.Active().laneFold[log](&t.fold)
		}
	}
	for i := whole; i < len(dst); i++ {
		v := laneValues(x[i*lane:])
		dst[i] = sumLanes(&v, m.first, present)
	}
	return true
}

// lanes returns a group's sums of n gradients.
func (t laneSumTree) lanes(group, n int) []float32 {
	return t.stage.sums[(group*t.stage.gradient+t.low)*lane:][:n*lane]
}

// addGroups adds a micro-batch's groups in order.
func (t laneSumTree) addGroups(m *laneMicro, n int) []float32 {
	sum := t.sum[:n*lane]
	x := t.lanes(m.group, n)
	for rest, group := m.examples-lane, m.group+1; rest > 0; rest, group = rest-lane, group+1 {
		more := t.lanes(group, n)
		if rest >= lane {
			t.rows = elementwise.Rows{
				X: unsafe.Pointer(&more[0]), G: unsafe.Pointer(&x[0]), Y: unsafe.Pointer(&sum[0]), Rows: 1, N: uintptr(n * lane),
			}
			elementwise.Loops.Active()[elementwise.OpAdd](&t.rows)
		} else {
			copy(sum, x)
			for i := range n {
				for l := range rest {
					sum[i*lane+l] += more[i*lane+l]
				}
			}
		}
		x = sum
	}
	return sum
}

// sumLanes adds n lanes from first on as a binary tree, without the lanes after
// them.
func sumLanes(v *laneValues, first, n int) float32 {
	if n == lane {
		return (((v[0] + v[1]) + (v[2] + v[3])) + ((v[4] + v[5]) + (v[6] + v[7]))) +
			(((v[8] + v[9]) + (v[10] + v[11])) + ((v[12] + v[13]) + (v[14] + v[15])))
	}
	for ; n > 1; n = (n + 1) / 2 {
		for i := range n / 2 {
			v[first+i] = v[first+2*i] + v[first+2*i+1]
		}
		if n%2 == 1 {
			v[first+n/2] = v[first+n-1]
		}
	}
	return v[first]
}
