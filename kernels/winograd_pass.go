package kernels

// A winogradPass computes output maps from input maps: forward, or backward-data.
type winogradPass struct {
	isa     *isa
	taps    int // the kernel's height and width
	k, o    int // channels of the input and output
	in, out patches
	grid    grid

	// The weight of tap (i, j) from input k to output o is w[k·kStep+o·oStep+taps·i+j]. The
	// taps are turned by 180° if turned.
	kStep, oStep int
	turned       bool

	// u holds the transformed weights in panels of isa.cols outputs, [36][o][k][cols];
	// the last panel may be narrower. A point is uSize floats after the one before.
	u     []float32
	uSize int
	// compact says that u holds the weights untransformed: see winograd_compact.go.
	compact bool

	// A task transforms, multiplies and transforms back a block of at most blockTiles tiles,
	// so that no core writes to what another has read. It reads the weights once for each
	// block.
	blockTiles int

	paddedBias []float32

	// Arguments and division of the call.
	pool     *Pool
	w        []float32
	bias     []float32
	add      bool
	low      float32
	shortcut Maps      // empty for none
	blocks   partition // divides the tiles of all examples into blocks
	runs     partition // divides the blocks among tasks
	outputs  partition // divides the panels among tasks
}

// If the weights are few, they come fast enough from the third-level cache. Then a block has
// few transformed tiles, which stay in the second-level cache beside the maps that are prefetched.
// If the weights are many, there are as few blocks as possible, because each reads all weights
// again. Then a block has up to a quarter more floats than the weights.
const (
	fewWeights  = 5 << 18
	blockFloats = 36 << 10
)

func (q *winogradPass) plan() {
	q.isa = active.shaped(manyRows, q.o)
	q.grid = newGrid(q.out.h, q.out.w, 7-q.taps)
	q.out.grid, q.out.size = q.grid, q.grid.step
	q.in.grid, q.in.size, q.in.form = q.grid, 6, inputs6
	q.uSize = q.k*round16(q.o) + 16
	q.paddedBias = Floats(round16(q.o))
	q.blockTiles = max(36, blockFloats/(winogradPoints*round16(max(q.k, q.o))))
	if !q.few() {
		q.blockTiles = (q.uSize + q.uSize/4) / (q.k + q.o + 32)
	}
}

func (q *winogradPass) few() bool { return winogradPoints*q.uSize <= fewWeights }

// tiny reports whether the weights stay in the second-level cache, and need no prefetching.
func (q *winogradPass) tiny() bool { return winogradPoints*q.uSize <= cacheFloats/2 }

// square reports whether isa.squareRows computes the products.
func (q *winogradPass) square() bool { return q.k == 16 && q.o <= 16 && q.isa.squareRows != nil }

func (q *winogradPass) panels() int { return (q.o + q.isa.cols - 1) / q.isa.cols }

// panelWidth returns how many columns the panel from output o on has.
func (q *winogradPass) panelWidth(o int) int { return min(q.isa.cols, round16(q.o-o)) }

// layout returns the planes of a block's inputs and products, without memory, and where the
// inputs begin behind the start of the products. The products overwrite the inputs of
// earlier points, which are in the cache.
func (q *winogradPass) layout() (v, m planes, offset int) {
	of := func(channels int) planes {
		p := planes{tiles: q.blocks.longest(), channels: channels, width: channels}
		if channels%128 == 0 {
			p.pad = 16
		}
		return p
	}
	outputs := min(q.isa.cols*q.outputs.longest(), round16(q.o))
	v, m = of(round16(q.k)), of(outputs)
	return v, m, max(m.planeSize(m.width), m.floats()-v.floats()+v.planeSize(v.width))
}

// space returns the scratch floats of a task.
func (q *winogradPass) space() int {
	v, _, offset := q.layout()
	return tileScratch + offset + v.floats()
}

func (q *winogradPass) bytes() int { return 4 * (winogradPoints*q.uSize + len(q.paddedBias)) }

// run computes y from x.
func (q *winogradPass) run(p *Pool, n int, x, y Maps) {
	if n == 0 {
		return
	}
	q.pool, q.in.maps, q.out.maps = p, x, y
	q.divide(n*q.grid.tiles(), p.threads)
	if q.compact {
		p.reserve(q.compactSpace())
		p.run(q.blocks.parts*q.outputs.parts, (*compactBlocks)(q))
	} else {
		p.reserve(q.space())
		p.run(q.runs.parts*q.outputs.parts, (*winogradBlocks)(q))
	}
	q.pool, q.in.maps, q.out.maps, q.bias, q.shortcut = nil, Maps{}, Maps{}, nil, Maps{}
}

// weightTiles is how many tiles' products take as long as reading the weights.
const weightTiles = 16

// divide gives each thread some tiles, in as few blocks as possible, and all outputs, or only
// some outputs if there are few tiles.
func (q *winogradPass) divide(tiles, threads int) {
	q.blocks, q.outputs = divide(threads, tiles, q.panels(), func(tiles, panels int) int {
		return (tiles + weightTiles) * (q.isa.cols*panels + transformProducts)
	})
	q.blocks.parts *= newPartition(q.blocks.longest(), q.blockTiles).parts
	q.runs = partition{q.blocks.parts, min(q.blocks.parts, 4*threads)}
	if threads == 1 { // only within a task does a block prefetch the next
		q.runs.parts = 1
	}
}
