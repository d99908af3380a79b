// Package lanes computes the first stages of a network with few channels, with 16 examples in the
// lanes of the vectors.
package lanes

import (
	"fmt"
	"math"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// Pooling is how a stage pools its activated convolution.
type Pooling uint8

// The poolings, in the order of kernels.Pooling.
const (
	Unpooled Pooling = iota
	MaxPooled
	AveragePooled
	Subsampled
)

// A Stage is a convolution, the activation and the pooling that follow it.
type Stage struct {
	Conv       tensor.Conv
	Activation elementwise.Activation
	Pooling    Pooling
	After      elementwise.Activation // after Subsampled
}

func (s Stage) Biases() int {
	if s.Pooling == Subsampled {
		return 3 * s.Conv.O
	}
	return s.Conv.O
}

// Limits of the stages that Lanes accepts.
const (
	laneChannels = 16      // of the input and of the output
	laneFloats   = 1 << 14 // that an example keeps in a stage: 1 MiB for all lanes
)

func (s Stage) Fits() bool {
	c := s.Conv
	if c.GroupCount() > 1 || c.C > laneChannels || c.O > laneChannels || c.KH*c.KW > split.Piece || c.OutW() > split.Piece {
		return false
	}
	kept := c.Out()
	if s.Pooling == MaxPooled {
		kept /= 4
	}
	return c.C*(c.H+2*c.PadH)*(c.W+2*c.PadW)+kept <= laneFloats && (s.Pooling == Unpooled || c.OutH() >= 2 && c.OutW() >= 2)
}

func (s Stage) Out() (o, h, w int) {
	h, w = s.Conv.OutH(), s.Conv.OutW()
	if s.Pooling != Unpooled {
		h, w = h/2, w/2
	}
	return s.Conv.O, h, w
}

// A Plan computes some stages. kernels.Lanes says how it rounds.
type Plan struct {
	stages []*stage
	out    laneMaps // the last stage's output
	groups []laneGroup
	micros []laneMicro
	n      int
	jobs   struct {
		x, y   []float32
		gy     []float32
		gw, gb [][]float32
	}
}

func New(stages []Stage) *Plan {
	l := &Plan{}
	for i, s := range stages {
		if !s.Fits() {
			panic(fmt.Sprintf("kernels: Lanes: stage %d, %+v, does not fit", i, s))
		}
		c := s.Conv
		if i > 0 {
			o, h, w := stages[i-1].Out()
			if o != c.C || h != c.H || w != c.W {
				panic(fmt.Sprintf("kernels: Lanes: stage %d takes %d×%d×%d, the one before it gives %d×%d×%d", i, c.C, c.H, c.W, o, h, w))
			}
		}
		l.stages = append(l.stages, newStage(s, i == 0))
	}
	if len(stages) == 0 {
		panic("kernels: Lanes of no stages")
	}
	o, h, w := stages[len(stages)-1].Out()
	l.out = laneMaps{c: o, h: h, w: w}
	return l
}

func (l *Plan) Pack(w [][]float32, backward bool) {
	tensor.Length("Lanes.Pack", "w", len(w), len(l.stages))
	for i, s := range l.stages {
		tensor.Length("Lanes.Pack", "w", len(w[i]), s.Conv.Weights())
		if s.across > 0 {
			s.packPoints(w[i], backward)
			continue
		}
		s.pack(w[i])
		if backward && i > 0 {
			s.packBackward(w[i])
		}
	}
}

func (l *Plan) Share(from *Plan) {
	tensor.Length("Lanes.Share", "from", len(from.stages), len(l.stages))
	for i, s := range l.stages {
		packed := from.stages[i]
		if s.Stage != packed.Stage {
			panic(fmt.Sprintf("kernels: Lanes.Share: %+v cannot use the weights of %+v", s.Stage, packed.Stage))
		}
		s.panels, s.weights, s.dataPanels, s.dataWeights = packed.panels, packed.weights, packed.dataPanels, packed.dataWeights
	}
}

func (l *Plan) Forward(p *threads.Pool, cuts []int, x []float32, b [][]float32, y []float32) {
	const op = "Lanes.Forward"
	first := l.stages[0].Conv
	n := tensor.LastCut(op, cuts)
	tensor.Length(op, "x", len(x), n*first.In())
	tensor.Length(op, "y", len(y), n*l.out.floats())
	tensor.Length(op, "b", len(b), len(l.stages))
	for i, s := range l.stages {
		tensor.Length(op, "b", len(b[i]), s.Biases())
		s.bias = append(s.bias[:0], b[i]...)
	}
	l.divide(cuts)
	l.reserve(p)
	l.jobs.x, l.jobs.y = x, y
	p.Run(len(l.groups), (*forwardJob)(l))
	l.jobs.x, l.jobs.y = nil, nil
}

func (l *Plan) Backward(p *threads.Pool, gy []float32, gw, gb [][]float32) {
	const op = "Lanes.Backward"
	tensor.Length(op, "gy", len(gy), l.n*l.out.floats())
	tensor.Length(op, "gw", len(gw), len(l.stages))
	tensor.Length(op, "gb", len(gb), len(l.stages))
	for i, s := range l.stages {
		tensor.Length(op, "gw", len(gw[i]), s.Conv.Weights())
		tensor.Length(op, "gb", len(gb[i]), s.Biases())
		s.sums = floats.GrownAligned(s.sums, len(l.groups)*s.gradient*lane)
	}
	small, large, more := l.backwardSizes()
	p.Reserve(small + large + more)
	l.jobs.gy = gy
	p.Run(len(l.groups), (*backwardJob)(l))
	l.jobs.gw, l.jobs.gb = gw, gb
	p.Reserve(l.reduceSpace())
	p.Run(l.chunks(), (*reduceJob)(l))
	l.jobs.gy, l.jobs.gw, l.jobs.gb = nil, nil, nil
}

func (l *Plan) Bytes(n int) int {
	groups := (n + lane - 1) / lane
	per := l.out.floats()
	for _, s := range l.stages {
		per += s.in.floats() + s.full.floats() + s.mean.floats() + s.arg.floats() + s.gradient
	}
	return 4 * lane * groups * per
}

// reserve allocates the buffers of all groups.
func (l *Plan) reserve(p *threads.Pool) {
	groups := len(l.groups)
	for i, s := range l.stages {
		s.in.reserve(groups)
		s.full.reserve(groups)
		s.mean.reserve(groups)
		s.arg.reserve(groups)
		s.y = &l.out
		if i+1 < len(l.stages) {
			s.y = &l.stages[i+1].in
		}
	}
	l.out.reserve(groups)
	space := l.out.floats()
	for _, s := range l.stages {
		space = max(space, s.forwardSpace())
	}
	p.Reserve(space)
}

// local holds what one thread's tasks pass by address: the arguments of micro-kernels,
// and the maps of the gradients of one group.
type local struct {
	tile    laneTile
	sum     laneSum
	windows laneWindows
	blocks  laneBlocks
	fold    laneFold
	points  lanePoints
	rows    elementwise.Rows

	gy, gx, g laneMaps
}

var locals = threads.NewLocal[local]()

// stage is a stage with its packed weights and with what forward keeps for
// backward, for all groups.
type stage struct {
	Stage
	in   laneMaps // padded
	full laneMaps // activated convolution, kept for averages
	mean laneMaps // averages, kept for subsampling
	arg  laneMaps // places of the maxima
	y    *laneMaps
	grad laneMaps // the shape of the convolution's gradient: with a border, or one piece in the first stage
	gOut laneMaps // the shape of gy

	gradient int // number of weights, biases, coefficients and shifts

	h, w   int             // the convolution's output size, without pixels that no pooling window covers
	across int             // tiles of a row if sums are computed at points, else 0
	pieces split.Partition // the K blocks of the weight gradient, in rows or rows of windows

	panels      []lanePanel // forward
	weights     []float32
	bias        []float32      // followed by coefficients and shifts
	phases      [2][]lanePhase // backward data: of rows and of columns
	covered     bool           // outputs reach every pixel of the input
	dataPanels  []lanePanel
	dataWeights []float32

	// If sums are computed at points:
	values           []float32 // of the kernels' rows, [o][c][kh][point]
	order, dataOrder []int32   // for each packed weight, its place in values

	sums []float32 // [group][weights and biases][16]
}

// A lanePanel is the outputs that one call of a micro-kernel computes, and
// where their weights begin.
type lanePanel struct{ first, outputs, at int }

// noBias is a bias that changes nothing: v + −0 is v, for −0 as well.
var noBias = func() (v [laneChannels]float32) {
	for i := range v {
		v[i] = float32(math.Copysign(0, -1))
	}
	return v
}()

// lanePiece is how many products a piece of a gradient's sums has at most,
// unless a single row has more. With so few, g and the inputs of a piece stay
// in the first-level cache.
const lanePiece = 112

func newStage(s Stage, first bool) *stage {
	c := s.Conv
	o, h, w := s.Out()
	st := &stage{Stage: s, h: h, w: w}
	st.gradient = c.Weights() + st.Biases()
	st.in = laneMaps{c: c.C, h: c.H, w: c.W, padH: c.PadH, padW: c.PadW}
	st.gOut = laneMaps{c: o, h: h, w: w}
	if s.Pooling != Unpooled {
		st.h, st.w = 2*h, 2*w
	}
	if st.averages() {
		st.full = laneMaps{c: o, h: st.h, w: st.w}
	}
	switch s.Pooling {
	case Subsampled:
		st.mean = laneMaps{c: o, h: h, w: w}
	case MaxPooled:
		st.arg = laneMaps{c: o, h: h, w: w}
	}
	if st.pooled() {
		st.pieces = split.Even(h, max(1, lanePiece/(2*st.w)))
	} else {
		st.pieces = split.Even(h, max(1, lanePiece/st.w))
	}
	st.grad = laneMaps{c: o, h: st.h, w: st.w, padH: 1, padW: 1}
	if first {
		st.grad = laneMaps{c: o, h: st.pieces.Longest() * (st.h / h), w: st.w}
	}
	if !first && s.atPoints() {
		st.across = st.w / pointOutputs
	}
	rows, allRows := lanePhases(c.H, c.KH, c.StrideH, c.PadH, st.h)
	columns, allColumns := lanePhases(c.W, c.KW, c.StrideW, c.PadW, st.w)
	st.phases, st.covered = [2][]lanePhase{rows, columns}, allRows && allColumns
	return st
}

// pieceChannels returns how many channels make up a piece: of the convolution's
// input in the forward pass, of its output in the backward pass.
func (s *stage) pieceChannels() int { return split.Piece / (s.Conv.KH * s.Conv.KW) }

// lanePanels divides outputs among calls of micro-kernels, at most most for
// each. Each output has weights weights.
func lanePanels(panels []lanePanel, outputs, most, weights int) []lanePanel {
	panels = panels[:0]
	parts := split.Even(outputs, most)
	for i := range parts.Parts {
		first, n := parts.Part(i)
		panels = append(panels, lanePanel{first, n, first * weights})
	}
	return panels
}

// pack puts the weights in panels, [panel][c][kh][kw][o].
func (s *stage) pack(w []float32) {
	c := s.Conv
	taps := c.C * c.KH * c.KW
	s.panels = lanePanels(s.panels, c.O, loops.Active().laneMost, taps)
	s.weights = floats.GrownAligned(s.weights, len(w))
	for _, p := range s.panels {
		to := s.weights[p.at:]
		for o := range p.outputs {
			for k, f := range w[(p.first+o)*taps:][:taps] {
				to[k*p.outputs+o] = f
			}
		}
	}
}

// A lanePhase is the rows (or columns) of the input with one remainder modulo
// the stride. Pixel i of them is row To + i·stride. The outputs oh = First+i
// … First+i+Taps−1 reach it through the kernel's rows LastTap, LastTap−stride, ….
type lanePhase struct {
	tensor.PhaseOf
	stride, out int // out is the rows of the output
}

// lanePhases returns the phases that have taps, and whether some output reaches each pair of pixels.
func lanePhases(size, kernel, stride, pad, out int) (phases []lanePhase, covered bool) {
	lines := tensor.PhaseLines(size, kernel, stride, pad)
	covered = len(lines) == min(stride, size)
	for _, line := range lines {
		p := lanePhase{line, stride, out}
		for i := 0; i < p.N; i += 2 {
			low, high := p.pair(max(0, min(i, p.N-2)))
			covered = covered && low < high
		}
		phases = append(phases, p)
	}
	return phases, covered
}

// pair returns the taps, low to high−1, that reach pixel i or i+1 of the phase.
func (p lanePhase) pair(i int) (low, high int) {
	at := p.First + i
	return max(0, -1-at), max(0, min(p.Taps, p.out-at))
}

// packBackward puts the weights in panels of input channels for each pair of
// phases, [row phase][column phase][panel][o][tap row][tap column][c], taps in
// the order of the outputs that they come from.
func (s *stage) packBackward(w []float32) {
	c := s.Conv
	s.dataPanels = lanePanels(s.dataPanels, c.C, loops.Active().laneMost, 0)
	s.dataWeights = floats.GrownAligned(s.dataWeights, len(w))
	at := 0
	for _, ph := range s.phases[0] {
		for _, pw := range s.phases[1] {
			for _, p := range s.dataPanels {
				for o := range c.O {
					at = s.packTaps(at, w[o*c.C*c.KH*c.KW:], ph, pw, p)
				}
			}
		}
	}
}

func (s *stage) packTaps(at int, w []float32, ph, pw lanePhase, p lanePanel) int {
	c := s.Conv
	for i := range ph.Taps {
		for j := range pw.Taps {
			tap := (ph.LastTap-i*ph.stride)*c.KW + pw.LastTap - j*pw.stride
			for ch := range p.outputs {
				s.dataWeights[at] = w[(p.first+ch)*c.KH*c.KW+tap]
				at++
			}
		}
	}
	return at
}
