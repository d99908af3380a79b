package winograd

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/integer"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// A pass computes output maps from input maps: forward, or backward-data.
type pass struct {
	Gemm    *gemm.Kernels
	taps    int // the kernel's height and width
	k, o    int // channels of the input and output
	in, out patches
	grid    grid

	// The weight of tap (i, j) from input k to output o is w[k·kStep+o·oStep+taps·i+j]. The
	// taps are turned by 180° if turned.
	kStep, oStep int
	turned       bool

	// u holds the transformed weights in panels of gemm.Cols outputs, [36][o][k][cols];
	// the last panel may be narrower. A point is uSize floats after the one before.
	u     []float32
	uSize int
	// Compact says that u holds the weights untransformed: see pack.go.
	Compact bool

	// A task transforms, multiplies and transforms back a block of at most BlockTiles tiles,
	// so that no core writes to what another has read. It reads the weights once for each
	// block.
	BlockTiles int

	// Arguments and division of the call.
	w      []float32
	slices split.Partition // divides the input channels of a panel among the tasks that pack it
	tensor.Epilogue
	blocks  split.Partition // divides the tiles of all examples into blocks
	runs    split.Partition // divides the blocks among tasks
	outputs split.Partition // divides the panels among tasks
}

// If the weights are few, they come fast enough from the third-level cache. Then a block has
// few transformed tiles, which stay in the second-level cache beside the maps that are prefetched.
// If the weights are many, there are as few blocks as possible, because each reads all weights
// again. Then a block has up to a quarter more floats than the weights.
const (
	fewWeights  = 5 << 18
	blockFloats = 36 << 10
)

func (q *pass) plan(integers bool) {
	q.Gemm = kernelsFor(integers, gemm.ManyRows, q.o)
	q.grid = newGrid(q.out.h, q.out.w, 7-q.taps)
	q.out.grid, q.out.size = q.grid, q.grid.step
	q.in.grid, q.in.size, q.in.form = q.grid, 6, Inputs6
	q.uSize = q.depth()*tensor.Round16(q.o) + 16
	q.BlockTiles = max(36, blockFloats/(points*tensor.Round16(max(q.k, q.o))))
	if !q.few() {
		q.BlockTiles = (q.uSize + q.uSize/4) / (q.k + q.o + 32)
	}
	if q.grid.tiles() == 1 { // even a whole batch has few tiles
		q.makeCompact()
	}
}

func (q *pass) few() bool { return points*q.uSize <= fewWeights }

// tiny reports whether the weights stay in the second-level cache, and need no prefetching.
func (q *pass) tiny() bool { return points*q.uSize <= gemm.CacheFloats/2 }

// square reports whether loops.Active().squareRows computes the products.
func (q *pass) square() bool { return q.k == 16 && q.o <= 16 && loops.Active().squareRows != nil }

func (q *pass) panels() int { return (q.o + q.Gemm.Cols - 1) / q.Gemm.Cols }

// panelWidth returns how many columns the panel from output o on has.
func (q *pass) panelWidth(o int) int { return min(q.Gemm.Cols, tensor.Round16(q.o-o)) }

// layout returns the planes of a block's inputs and products, without memory, and where the
// inputs begin behind the start of the products. The products overwrite the inputs of
// earlier points, which are in the cache.
func (q *pass) layout() (v, m planes, offset int) {
	of := func(channels int) planes {
		p := planes{tiles: q.blocks.Longest(), channels: channels, width: channels}
		if channels%128 == 0 {
			p.pad = 16
		}
		return p
	}
	outputs := min(q.Gemm.Cols*q.outputs.Longest(), tensor.Round16(q.o))
	v, m = of(tensor.Round16(q.k)), of(outputs)
	return v, m, max(m.planeSize(m.width), m.floats()-v.floats()+v.planeSize(v.width))
}

// space returns the scratch floats of a task.
func (q *pass) space() int {
	v, _, offset := q.layout()
	return tileScratch + offset + v.floats() + q.roundedFloats()
}

func (q *pass) bytes() int {
	planes := points
	if q.Compact {
		planes = q.taps * q.taps
	}
	return 4 * (planes*q.uSize + tensor.Round16(q.o))
}

// run computes y from x.
func (q *pass) run(p *threads.Pool, n int, x tensor.Maps, e tensor.Epilogue, y tensor.Maps) {
	if n == 0 {
		return
	}
	q.in.maps, q.out.maps, q.Epilogue = x, y, e
	q.divide(n*q.grid.tiles(), p.Threads())
	if q.Compact {
		p.Reserve(q.compactSpace())
		p.Run(q.blocks.Parts*q.outputs.Parts, (*compactBlocks)(q))
	} else {
		p.Reserve(q.space())
		p.Run(q.runs.Parts*q.outputs.Parts, (*blocksJob)(q))
	}
	q.in.maps, q.out.maps, q.Epilogue = tensor.Maps{}, tensor.Maps{}, tensor.Epilogue{}
}

// weightTiles is how many tiles' products take as long as reading the weights.
const weightTiles = 16

// divide gives each thread some tiles, in as few blocks as possible, and all outputs, or only
// some outputs if there are few tiles.
func (q *pass) divide(tiles, threads int) {
	q.blocks, q.outputs = split.Grid(threads, tiles, q.panels(), func(tiles, panels int) int {
		return (tiles + weightTiles) * (q.Gemm.Cols*panels + transformProducts)
	})
	q.blocks.Parts *= split.Even(q.blocks.Longest(), q.BlockTiles).Parts
	q.runs = split.Partition{N: q.blocks.Parts, Parts: min(q.blocks.Parts, 8*threads)}
	if threads == 1 { // only within a task does a block prefetch the next
		q.runs.Parts = 1
	}
}

// A blocksJob computes some outputs of successive blocks of tiles per task.
type blocksJob pass

// A block is some outputs of a block of tiles.
type block struct {
	first, tiles int
	following    int // tiles to prefetch behind these
	walk         walk
	o, end       int        // outputs
	v, m         planeBlock // inputs and products
	rounded      []float32  // with integers: the inputs at the current point
}

func (j *blocksJob) Do(th *threads.Thread, task int) {
	q := (*pass)(j)
	first, blocks := q.runs.Part(task / q.outputs.Parts)
	panel, panels := q.outputs.Part(task % q.outputs.Parts)
	from, end := panel*q.Gemm.Cols, min((panel+panels)*q.Gemm.Cols, tensor.Round16(q.o))
	l, space := locals.Of(th), th.Space(q.space())
	inputs, products, offset := q.layout()
	inputs.v, products.v = space[tileScratch+offset:], space[tileScratch:]
	for i := first; i < first+blocks; i++ {
		b := block{o: from, end: end, v: inputs.block(0), m: products.block(0), rounded: space[len(space)-q.roundedFloats():]}
		b.first, b.tiles = q.blocks.Part(i)
		b.walk = q.grid.walk(b.first, b.tiles).sorted()
		q.in.transform(l, space, b.walk, &inputs)
		if i+1 < first+blocks {
			_, b.following = q.blocks.Part(i + 1)
		}
		q.products(th, &l.tile, &b)
		q.output(&l.transform, space, &b)
	}
}

// products computes b.m. Meanwhile it prefetches the weights that follow, and the maps if there
// is room in the cache, or else the inputs of the next point.
func (q *pass) products(th *threads.Thread, t *gemm.Tile, b *block) {
	*t = gemm.Tile{ARow: uintptr(4 * b.v.pitch), CRow: uintptr(4 * b.m.pitch), InitRow: uintptr(4 * b.m.pitch), Segs: 1, Low: tensor.NoLow}
	panelIterations := split.Even(b.tiles, q.Gemm.Rows).Parts * q.Gemm.Iterations(q.Gemm.Depth(q.k))
	if q.square() {
		panelIterations = max(1, b.tiles/8*2)
	}
	iterations := panelIterations * split.Even(b.end-b.o, q.Gemm.Cols).Parts
	middle := max(1, points*(b.end-b.o)/(b.end-b.o+q.k))
	for point := range points {
		if q.Gemm.Integer {
			q.roundInputs(th, b, point)
		}
		switch {
		case !q.few():
			t.Fetch[1].Spread(tensor.Plane(b.v.v, min(point+1, points-1), b.v.size), iterations)
		case q.tiny():
			if point == 0 {
				q.prefetchOutputs(&t.Fetch[1], b, points*iterations)
				q.prefetchInputs(&t.Fetch[0], b, points*iterations)
			}
		case point == 0:
			q.prefetchOutputs(&t.Fetch[1], b, middle*iterations)
		case point == middle:
			q.prefetchInputs(&t.Fetch[1], b, (points-middle)*iterations)
		}
		for o := b.o; o < b.end; o += q.Gemm.Cols {
			switch next := o + q.Gemm.Cols; {
			case q.tiny():
			case next < b.end:
				t.Fetch[0].Spread(q.weights(point, next), panelIterations)
			case len(q.u) > gemm.CacheFloats/2:
				t.Fetch[0].Spread(q.weights((point+1)%points, b.o), panelIterations)
			}
			q.multiply(t, b, point, o)
		}
	}
	*t = gemm.Tile{}
}

// prefetchOutputs makes f fetch the maps that the transform of b's outputs touches.
func (q *pass) prefetchOutputs(f *gemm.Prefetch, b *block, iterations int) {
	out := q.out.window(b.o, b.end-b.o)
	if q.Shortcut.V != nil { // a load that misses the cache holds up more than a store
		out.maps = q.Shortcut.Window(b.o)
	}
	out.prefetch(f, b.first, b.first+b.tiles, iterations)
}

// prefetchInputs makes f fetch the inputs of the block after b.
func (q *pass) prefetchInputs(f *gemm.Prefetch, b *block, iterations int) {
	q.in.prefetch(f, b.first+b.tiles, b.first+b.tiles+b.following, iterations)
}

// weights returns the panel of outputs from o on at a point.
func (q *pass) weights(point, o int) []float32 {
	return q.u[point*q.uSize+o*q.depth():][:q.depth()*q.panelWidth(o)]
}

// multiply computes the products with the panel of outputs from o on at a point.
func (q *pass) multiply(t *gemm.Tile, b *block, point, o int) {
	first, tiles := b.walk.needing(point)
	if tiles == 0 {
		return
	}
	u, width := q.weights(point, o), q.panelWidth(o)
	chains, c := q.chains(), b.m.at(point, first, o-b.o)
	if q.square() {
		t.A, t.B, t.C, t.K = b.v.at(point, first, 0), unsafe.Pointer(&u[0]), c, uintptr(tiles)
		loops.Active().squareRows(t)
		t.Fetch[0].Renew()
		t.Fetch[1].Renew()
		return
	}
	t.BStep = uintptr(4 * width)
	if q.Gemm.Integer {
		t.ARow, t.B, t.K = uintptr(4*integer.Pitch(q.k)), unsafe.Pointer(&u[0]), uintptr(integer.Pairs(q.k))
		q.multiplyRows(t, width, tiles, unsafe.Pointer(&b.rounded[0]), c, false)
		return
	}
	for i := range chains.Parts {
		k, n := chains.Part(i)
		t.B, t.K = unsafe.Pointer(&u[k*width]), uintptr(n)
		q.multiplyRows(t, width, tiles, b.v.at(point, first, k), c, i > 0)
	}
}

// multiplyRows multiplies the inputs of some tiles at a by t's weights. It writes the products to
// c, or adds them to it.
func (q *pass) multiplyRows(t *gemm.Tile, width, tiles int, a, c unsafe.Pointer, add bool) {
	f, rows := &q.Gemm.TileRows[width/16], split.NewTiling(tiles, q.Gemm.Rows)
	t.Init = nil
	for j := 0; j < rows.Parts; {
		row, height := rows.Part(j)
		t.A, t.C = unsafe.Add(a, row*int(t.ARow)), unsafe.Add(c, row*int(t.CRow))
		if add {
			t.Init = t.C
		}
		j += t.Run(q.Gemm, f[height], rows.Alike(j), nil)
	}
}

// output transforms b.m to the maps.
func (q *pass) output(t *transform, scratch []float32, b *block) {
	step, y := q.grid.step, &q.out
	f := loops.Active().transforms[Outputs2+step-2]
	*t = transform{
		temp: unsafe.Pointer(&scratch[0]), constants: &factors, low: q.Low,
		srcRow: uintptr(4 * 6 * b.m.size), srcColumn: uintptr(4 * b.m.size),
	}
	t.dstRow, t.dstColumn = uintptr(4*y.w*y.maps.Pitch), uintptr(4*y.maps.Pitch)
	t.shortcutRow, t.shortcutColumn = uintptr(4*y.w*q.Shortcut.Pitch), uintptr(4*q.Shortcut.Pitch)
	whole, w := min(b.end, q.o&^15), b.walk
	t.groups = uintptr((whole - b.o) / 16)
	for w.next() {
		pixel := (w.example*y.h+w.y)*y.w + w.x
		t.outside = outside(step, w.y, y.h) | outside(step, w.x, y.w)<<8
		if whole > b.o {
			t.src, t.rest = b.m.at(0, w.slot, 0), 0
			q.setOutputs(t, pixel, b.o)
			f(t)
		}
		if whole < b.end {
			t.src, t.rest = b.m.at(0, w.slot, whole-b.o), uintptr(q.o-whole)
			q.setOutputs(t, pixel, whole)
			f(t)
		}
	}
	*t = transform{}
}

// setOutputs sets where the transform writes the outputs from a pixel and channel c on, and what it adds to them.
func (q *pass) setOutputs(t *transform, pixel, c int) {
	t.dst = q.out.maps.At(pixel, c)
	if q.Add {
		t.init, t.initRow, t.initColumn = t.dst, t.dstRow, t.dstColumn
	} else if q.Bias != nil {
		t.init = unsafe.Pointer(&q.Bias[c])
	}
	if q.Shortcut.V != nil {
		t.shortcut = q.Shortcut.At(pixel, c)
	}
}
