// Package integer computes the forward pass of 1×1 convolutions with dynamic quantisation to 16-bit
// integers. One instruction of AVX2 multiplies twice as many of those as of float32.
//
// How it rounds: the channels of each pixel, and the weights of each output, are scaled to the
// Euclidean length radius and rounded to integers. By the Cauchy–Schwarz inequality their dot product
// then fits 32 bits. So sums are exact in any order, and need no K blocks.
package integer

import (
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// maxInputs keeps the rounding error of a length far below the gap between radius and 2¹⁵.
const maxInputs = 1 << 16

// Fits reports whether a layer has whole vectors of inputs and whole panels of outputs, on every
// instruction set.
func Fits(in, out int) bool {
	return in > 0 && in <= maxInputs && in%tensor.VectorGroup == 0 && out > 0 && out%maxColumns == 0
}

// A Plan computes one layer. The memory of a float32 holds a pair of integers.
type Plan struct {
	in, out int
	loops   *vectors  // of the last Pack
	panels  []float32 // [out / columns][in / 2][columns] pairs
	units   []float32 // for each output, the weight that 1 stands for

	// The state of the current call.
	w, bias       []float32
	x, y          tensor.Maps
	pixels        int
	tiles, shares split.Partition // divide the rows of tiles, and the panels, among tasks
}

func New(in, out int) *Plan { return &Plan{in: in, out: out} }

func (l *Plan) Bytes() int { return 2*l.in*l.out + 4*l.out }

func (l *Plan) Pack(p *threads.Pool, w []float32) {
	l.loops, l.w = loops.Active(), w
	l.panels, l.units = floats.GrownAligned(l.panels, l.in/2*l.out), floats.GrownAligned(l.units, l.out)
	p.Reserve(l.in / 2 * l.loops.columns)
	p.Run(l.out/l.loops.columns, (*packJob)(l))
	l.w = nil
}

func (l *Plan) Share(from *Plan) { l.loops, l.panels, l.units = from.loops, from.panels, from.units }

// A packJob packs one panel per task.
type packJob Plan

func (j *packJob) Do(th *threads.Thread, panel int) {
	pairs, columns := j.in/2, j.loops.columns
	rows := th.Space(pairs * columns)
	for r := range columns {
		o := panel*columns + r
		j.units[o] = j.loops.round(th, rows[r*pairs:], groupPairs, tensor.Plane(j.w, o, j.in))
	}
	gemm.Active().TransposeTo(th, columns, pairs, rows, pairs, tensor.Plane(j.panels, panel, len(rows)), columns)
}

const (
	// blockPairs of rounded inputs stay in the second-level cache while all panels pass.
	blockPairs = 56 << 10
	// Rounding a pixel takes about as long as its products with this many outputs. So does fetching an
	// output's weights, compared with their products with this many pixels.
	startCost = 12
)

// Forward takes a bias for each output.
func (l *Plan) Forward(p *threads.Pool, pixels int, x tensor.Maps, bias []float32, y tensor.Maps) {
	if pixels == 0 {
		return
	}
	l.pixels, l.x, l.bias, l.y = pixels, x, bias, y
	l.tiles, l.shares = split.Grid(p.Threads(), split.Even(pixels, tileRows).Parts, l.out/l.loops.columns, func(tiles, panels int) int {
		return (tiles*tileRows + startCost) * (panels*l.loops.columns + startCost)
	})
	p.Reserve(l.blockFloats())
	p.Run(l.tiles.Parts*l.shares.Parts, (*forwardJob)(l))
	l.x, l.bias, l.y = tensor.Maps{}, nil, tensor.Maps{}
}

// blockTiles is the greatest number of tiles whose inputs are rounded at a time.
func (l *Plan) blockTiles() int { return max(blockPairs/(tileRows*l.in/2), 1) }

// blockFloats is the work space of a block: its pairs, and a unit for each pixel.
func (l *Plan) blockFloats() int { return l.blockTiles() * tileRows * (l.in/2 + 1) }

// A forwardJob computes some outputs of some pixels per task.
type forwardJob Plan

func (j *forwardJob) Do(th *threads.Thread, task int) {
	l := (*Plan)(j)
	first, tiles := l.tiles.Part(task / l.shares.Parts)
	panel, panels := l.shares.Part(task % l.shares.Parts)
	blocks := split.Even(tiles, l.blockTiles())
	for i := range blocks.Parts {
		low, high := (first+blocks.From(i))*tileRows, (first+blocks.From(i+1))*tileRows
		l.block(th, low, min(high, l.pixels)-low, panel, panels)
	}
}

var products = threads.NewLocal[panelProduct]()

// block rounds n pixels from low on, and multiplies them with some panels.
func (l *Plan) block(th *threads.Thread, low, n, first, panels int) {
	space, pairs, columns := th.Space(l.blockFloats()), l.in/2, l.loops.columns
	units := space[len(space)-n:]
	for r := range n {
		units[r] = l.loops.round(th, space[(r-r%tileRows)*pairs+r%tileRows*groupPairs:], tileRows*groupPairs, l.x.From(low + r).V[:l.in])
	}
	t, groups, panelBytes := products.Of(th), l.in/tensor.VectorGroup, 4*pairs*columns
	for o := first * columns; o < (first+panels)*columns; o += columns {
		*t = panelProduct{
			x: unsafe.Pointer(&space[0]), xUnits: unsafe.Pointer(&units[0]), w: unsafe.Pointer(&l.panels[o*pairs]), wUnits: unsafe.Pointer(&l.units[o]),
			bias: unsafe.Pointer(&l.bias[o]), y: l.y.At(low, o), yRow: uintptr(4 * l.y.Pitch), rows: uintptr(n), groups: uintptr(groups),
			next: uintptr(unsafe.Pointer(&l.panels[o*pairs])) + uintptr(panelBytes), nextStep: uintptr(min(split.Even(panelBytes, groups*split.Even(n, tileRows).Parts).Parts, 64)),
		}
		l.loops.multiply(t)
	}
	*t = panelProduct{}
}
