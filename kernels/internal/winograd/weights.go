package winograd

import (
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// A gradient is the backward-weights of winograd. A task transforms tiles of x and gy
// and sums their products for some rows c of a panel of outputs o. It does so at all 36
// points, so that the sums can be transformed and added in the tree without leaving the core's
// cache. A task is a part of the weights (runParts) or, if the weights are few, a micro-batch
// (runBatches). Many threads take pieces of a micro-batch instead (runPieces), or share the
// transforms (runWaves). Micro-batches of a few tiles have a kernel of their own (runShort).
type gradient struct {
	s           tensor.Conv
	gemm        *gemm.Kernels
	x, gy       patches
	chain       int // tiles of a piece at most
	BlockFloats int // bounds the transformed tiles of gy that a part of the weights holds
	BatchTiles  int // the fewest tiles for which a micro-batch becomes a task
	ShortTiles  int // the most tiles of a micro-batch in runShort

	// Arguments and sums of the call.
	pool    *threads.Pool
	pieces  []piece
	longest int   // tiles of a piece
	starts  []int // the first piece of each micro-batch that has examples, and the number of pieces
	cuts    []int
	gw      []float32
	sums    []float32 // of micro-batches or pieces, in the pool's memory
	cached  bool      // whether a piece's tiles stay in the cache, so that the maps are prefetched instead
	bias    biasGradient

	wave          wave            // for runPieces, runWaves and runShort
	rows, columns split.Partition // divide the squares of runShort among tasks

	// For runParts.
	partRows, partPanels split.Partition // groups of 16 input channels, and panels
	blockTiles, runTiles int             // of the largest block, and of a micro-batch in one
	keptPoints, keptRows int             // floats of sums at the points, and blocks of rows, that outlive a block
	memory               []float32       // [part], in the pool's memory
}

// A piece is some tiles whose products make one FMA chain.
type piece struct {
	first, tiles  int
	opens, closes bool // whether it is the first, and the last, of its micro-batch
	depth         int  // of the stack of sums before the micro-batch
	additions     int  // due after it closes
}

// gradientGroups is how many groups of 16 input channels a block has at most.
const gradientGroups = 4

// gradientFloats is the BlockFloats of a plan.
const gradientFloats = 3 << 18

func newGradient(s tensor.Conv, integers bool) gradient {
	grid := newGrid(s.OutH(), s.OutW(), 7-s.KH)
	return gradient{
		chain: ChainTiles(s),
		bias:  biasGradient{s: s, gemm: gemm.Active()},
		s:     s, gemm: kernelsFor(integers, min(s.C, 16*gradientGroups), s.O), BlockFloats: gradientFloats, BatchTiles: batchTiles(s), ShortTiles: shortTiles,
		x: patches{c: s.C, h: s.H, w: s.W, padH: s.PadH, padW: s.PadW, grid: grid, size: 6, form: Inputs6},
		gy: patches{
			c: s.O, h: s.OutH(), w: s.OutW(), grid: grid,
			size: grid.step, form: Kernel2 + grid.step - 2,
		},
	}
}

func (g *gradient) panels() int { return (g.s.O + g.gemm.Cols - 1) / g.gemm.Cols }

// blockRows returns how many input channels a block of the tiles of x has.
func (g *gradient) blockRows() int {
	groups := split.Even(tensor.Round16(g.s.C)/16, gradientGroups)
	return 16 * ((groups.N + groups.Parts - 1) / groups.Parts)
}

// sumSize returns the floats of the sums at a point or tap.
func (g *gradient) sumSize() int { return g.blockRows()*g.gemm.Cols + 16 }

func (g *gradient) pointsSize() int { return points * g.sumSize() }

func (g *gradient) tapsSize() int { return g.s.KH * g.s.KW * g.sumSize() }

// stackSize returns the floats of a stack of sums of taps. It has no room for the sum that
// would fill it, because push adds that sum to the others instead.
func (g *gradient) stackSize() int { return max(split.StackDepth(g.cuts)-1, 1) * g.tapsSize() }

// run computes gw and gb.
func (g *gradient) run(p *threads.Pool, x, gy tensor.Maps, cuts []int, gw, gb []float32) {
	g.pool, g.x.maps, g.gy.maps, g.cuts, g.gw = p, x, gy, cuts, gw
	g.cut()
	batches := g.byBatches(p.Threads())
	pieces := !batches && p.Threads() > 1 && g.byPieces(p.Threads())
	g.cached = (batches || pieces) && g.chain < tileChain
	g.divide(p.Threads())
	switch {
	case g.short(p.Threads()):
		g.runShort()
	case batches:
		g.runBatches()
	case pieces:
		g.runPieces()
	case g.sharesTransforms(p.Threads()):
		g.runWaves()
	default:
		g.runParts()
	}
	if gb != nil {
		g.bias.run(p, gy, cuts, gb)
	}
	g.pool, g.x.maps, g.gy.maps, g.cuts, g.gw, g.sums, g.memory = nil, tensor.Maps{}, tensor.Maps{}, nil, nil, nil, nil
}

// cut lists the pieces of the call.
func (g *gradient) cut() {
	g.pieces, g.starts, g.longest = g.pieces[:0], append(g.starts[:0], 0), 0
	tiles := g.x.grid.tiles()
	examples, parts := max(g.chain/tiles, 1), split.Even(tiles, g.chain).Parts // one of them is 1
	for m, high := range g.cuts[1:] {
		depth, additions := split.TreeStep(g.cuts, m)
		for e := g.cuts[m]; e < high; e += examples {
			some := split.Partition{N: min(examples, high-e) * tiles, Parts: parts}
			for i := range parts {
				first, n := some.Part(i)
				p := piece{first: e*tiles + first, tiles: n, opens: e == g.cuts[m] && i == 0, depth: depth}
				if p.closes = p.first+n == high*tiles; p.closes {
					p.additions, g.starts = additions, append(g.starts, len(g.pieces)+1)
				}
				g.pieces, g.longest = append(g.pieces, p), max(g.longest, n)
			}
		}
	}
}

// A blockSums is the sums of rows input channels from c on, for a panel of outputs from o
// on.
type blockSums struct {
	c, rows  int
	o, width int
	points   []float32 // [36][rows][width]
	stack    []float32 // [depth][taps][rows][width]
	spare    []float32 // [taps][rows][width], for what is added to the stack
	temp     []float32 // scratch memory for transforms
}

// rowTiles divides rows × width sums into tiles. Only a square one has more than gemm.MaxRows.
func (g *gradient) rowTiles(rows, width int) split.Tiling {
	if rows == 16 && width == 16 && !g.gemm.Integer && loops.Active().squareColumns != nil {
		return split.NewTiling(rows, rows)
	}
	return split.NewTiling(rows, g.gemm.Rows)
}

// multiply adds pieces of a micro-batch to the sums at points [low, high). v and d hold the
// transformed tiles from tile first on.
func (g *gradient) multiply(t *gemm.Tile, s *blockSums, v, d planeBlock, first int, pieces []piece, low, high int) {
	size, rows, f := g.sumSize(), g.rowTiles(s.rows, s.width), &g.gemm.TileColumns[s.width/16]
	t.ARow, t.AStep, t.BStep = 4, uintptr(4*v.pitch), uintptr(4*d.pitch)
	t.CRow, t.InitRow, t.Low = uintptr(4*s.width), uintptr(4*s.width), tensor.NoLow
	tiles := tilesOf(pieces)
	iterations := rows.Parts * g.gemm.Iterations(g.gemm.Depth(tiles))
	for point := low; point < high; point++ {
		if next, skipped := point+1, pieces[0].first-first; next < high && !g.cached {
			t.Fetch[0].Spread(d.v[next*d.size+skipped*d.pitch:][:tiles*d.pitch], iterations)
			t.Fetch[1].Spread(v.v[next*v.size+skipped*v.pitch:][:tiles*v.pitch], iterations)
		}
		sums := s.points[point*size:][:s.rows*s.width]
		for _, p := range pieces {
			g.setChain(t, point, p.tiles)
			if t.K == 0 {
				clear(sums)
				break
			}
			a := v.at(point, p.first-first, 0)
			t.B, t.Init = d.at(point, p.first-first, 0), nil
			for i := 0; i < rows.Parts; {
				r, n := rows.Part(i)
				t.A, t.C = unsafe.Add(a, 4*r), unsafe.Pointer(&sums[r*s.width])
				if !p.opens {
					t.Init = t.C
				}
				kernel := loops.Active().squareColumns
				if n <= gemm.MaxRows {
					kernel = f[n]
				}
				i += t.Run(g.gemm, kernel, rows.Alike(i), nil)
			}
		}
	}
}

// needed returns the tiles of a piece whose products at a point count: runs runs of run tiles, one in
// each period. If the last row or column of tiles reaches over the edge, gy is zero at its points ∞.
// Layers without a bias skip these products in pieces of whole examples.
func (g *gradient) needed(point, tiles int) (runs, run, period int) {
	switch grid := &g.gy.grid; {
	case !g.s.NoBias || grid.tiles() > g.chain:
	case point/6 == 5 && grid.h%grid.step != 0:
		return tiles / grid.tiles(), grid.tiles() - grid.columns, grid.tiles()
	case point%6 == 5 && grid.w%grid.step != 0:
		return tiles / grid.columns, grid.columns - 1, grid.columns
	}
	return 1, tiles, tiles
}

// setChain sets the segments of t for a piece of some tiles at a point.
func (g *gradient) setChain(t *gemm.Tile, point, tiles int) {
	runs, run, period := g.needed(point, tiles)
	if g.gemm.Integer {
		t.K, t.Segs = uintptr(g.gemm.Depth(runs*run)), 1
		return
	}
	t.K, t.Segs = uintptr(run), uintptr(runs)
	t.ASeg, t.BSeg = uintptr(period-run)*t.AStep, uintptr(period-run)*t.BStep
}

// close follows the products of some pieces. It pushes the sums if the last one ends a micro-batch, and
// writes the gradients if it ends the call.
func (g *gradient) close(th *threads.Thread, s *blockSums, end piece, last bool) {
	if end.closes {
		g.push(th, s, end)
	}
	if last {
		g.write(th, s, s.spare)
	}
}

// push transforms a micro-batch's sums to taps, and pushes them on the stack or adds them to
// the sums there.
func (g *gradient) push(th *threads.Thread, s *blockSums, end piece) {
	k, size := g.s.KH, g.sumSize()
	taps := func(depth int) []float32 { return s.stack[depth*k*k*size:][:k*k*size] }
	sum, t := s.spare, &locals.Of(th).transform
	if end.additions == 0 {
		sum = taps(end.depth)
	}
	*t = transform{
		src: unsafe.Pointer(&s.points[0]), srcRow: uintptr(4 * 6 * size), srcColumn: uintptr(4 * size),
		dst: unsafe.Pointer(&sum[0]), dstRow: uintptr(4 * k * size), dstColumn: uintptr(4 * size),
		temp: unsafe.Pointer(&s.temp[0]), constants: &factors,
		groups: uintptr(s.rows * s.width / 16),
	}
	loops.Active().transforms[Outputs2+k-2](t)
	*t = transform{}
	for i := 1; i < end.additions; i++ {
		elementwise.AddTo(th, sum, taps(end.depth-i))
	}
	if end.additions > 0 {
		elementwise.AddTo(th, taps(end.depth-end.additions), sum)
	}
}

// write copies the gradients from the stack to gw. temp has tapsSize floats.
func (g *gradient) write(th *threads.Thread, s *blockSums, temp []float32) {
	n := g.s.KH * g.s.KW
	sums := gemm.TapSums{V: s.stack, Taps: n, Step: g.sumSize(), Channels: s.rows, Width: s.width, Outputs: min(s.width, g.s.O-s.o)}
	sums.Write(th, g.gemm, g.gw[(s.o*g.s.C+s.c)*n:], g.s.C*n, n, temp)
}

// A biasGradient computes only the gradient of a convolution's bias:
//
//	gb[o] = Σ gy[oh][ow][o]
//
// It cuts and adds the sum as the direct convolution's backward-weights does. A
// task sums one piece, whose pixels are contiguous in memory. Then the pieces
// are added.
type biasGradient struct {
	s    tensor.Conv
	gemm *gemm.Kernels

	// Arguments and sums of the call.
	gy     tensor.Maps
	pieces []split.Summand
	sums   []float32 // [piece][output], outputs padded to panels
}

func (g *biasGradient) run(p *threads.Pool, gy tensor.Maps, cuts []int, gb []float32) {
	g.gy, g.pieces = gy, split.NewPixelPieces(g.s).Summands(g.pieces, cuts)
	g.sums = floats.GrownAligned(g.sums, len(g.pieces)*g.width())
	p.Reserve(split.Piece * g.gemm.Cols)
	p.Run(len(g.pieces), (*biasJob)(g))
	sum := func(i int) []float32 { return tensor.Plane(g.sums, i, g.width()) }
	for i := range g.pieces {
		g.pieces[i].Push(p.Caller(), sum(i), sum) // the stack overwrites the pieces that it has added
	}
	copy(gb, g.sums)
	g.gy = tensor.Maps{}
}

// width returns the number of outputs, padded to whole panels.
func (g *biasGradient) width() int { return split.Even(g.s.O, g.gemm.Cols).Parts * g.gemm.Cols }

// A biasJob sums one piece of pixels per task.
type biasJob biasGradient

func (j *biasJob) Do(th *threads.Thread, task int) {
	g := (*biasGradient)(j)
	q, cols := g.pieces[task], g.gemm.Cols
	t := &locals.Of(th).tile
	for o := 0; o < g.s.O; o += cols {
		*t = gemm.Tile{
			A: unsafe.Pointer(&gemm.One[0]), B: g.gy.At(q.P, o), BStep: uintptr(4 * g.gy.Pitch),
			C: unsafe.Pointer(&g.sums[task*g.width()+o]), K: uintptr(q.Pixels()), Segs: 1, Low: tensor.NoLow,
		}
		if present := g.s.O - o; present < cols {
			copied := th.Space(split.Piece * cols)
			g.gemm.GatherPanel(th, copied, g.gy.From(q.P).Window(o), q.Pixels(), present, cols)
			t.B, t.BStep = unsafe.Pointer(&copied[0]), uintptr(4*cols)
		}
		g.gemm.TileColumns[cols/16][1](t)
	}
	*t = gemm.Tile{}
}
