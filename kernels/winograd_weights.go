package kernels

import "unsafe"

// A winogradGradient is the backward-weights of winograd. A task transforms tiles of x and gy
// and sums their products for some rows c of a panel of outputs o. It does so at all 36
// points, so that the sums can be transformed and added in the tree without leaving the core's
// cache. A task is a part of the weights (runParts) or, if the weights are few, a micro-batch
// (runBatches).
type winogradGradient struct {
	s           Conv
	isa         *isa
	x, gy       patches
	chain       int // tiles of a piece at most
	blockFloats int // bounds the transformed tiles of gy that a part of the weights holds
	batchTiles  int // the fewest tiles for which a micro-batch becomes a task

	// Arguments and sums of the call.
	pool   *Pool
	pieces []winogradPiece
	cuts   []int
	gw     []float32
	sums   []float32 // of micro-batches
	cached bool      // whether a piece's tiles stay in the cache, so that the maps are prefetched instead
	bias   biasGradient

	// For runParts.
	partRows, partPanels partition // groups of 16 input channels, and panels
	blockTiles, runTiles int       // of the largest block, and of a micro-batch in one
	keptPoints, keptRows int       // floats of sums at the points, and blocks of rows, that outlive a block
	memory               []float32 // [part]
}

// A winogradPiece is some tiles whose products make one FMA chain.
type winogradPiece struct {
	first, tiles  int
	opens, closes bool // whether it is the first, and the last, of its micro-batch
	depth         int  // of the stack of sums before the micro-batch
	additions     int  // due after it closes
}

// gradientGroups is how many groups of 16 input channels a block has at most.
const gradientGroups = 4

// gradientFloats is the blockFloats of a plan.
const gradientFloats = 3 << 18

func newWinogradGradient(s Conv) winogradGradient {
	grid := newGrid(s.OutH(), s.OutW(), 7-s.KH)
	return winogradGradient{
		chain: chainTiles(s),
		bias:  biasGradient{s: s, isa: active},
		s:     s, isa: active.shaped(min(s.C, 16*gradientGroups), s.O), blockFloats: gradientFloats, batchTiles: batchTiles(s),
		x: patches{c: s.C, h: s.H, w: s.W, padH: s.PadH, padW: s.PadW, grid: grid, size: 6, form: inputs6},
		gy: patches{
			c: s.O, h: s.OutH(), w: s.OutW(), grid: grid,
			size: grid.step, form: kernel2 + grid.step - 2,
		},
	}
}

func (g *winogradGradient) panels() int { return (g.s.O + g.isa.cols - 1) / g.isa.cols }

// blockRows returns how many input channels a block of the tiles of x has.
func (g *winogradGradient) blockRows() int {
	groups := newPartition(round16(g.s.C)/16, gradientGroups)
	return 16 * ((groups.n + groups.parts - 1) / groups.parts)
}

// sumSize returns the floats of the sums at a point or tap.
func (g *winogradGradient) sumSize() int { return g.blockRows()*g.isa.cols + 16 }

func (g *winogradGradient) pointsSize() int { return winogradPoints * g.sumSize() }

func (g *winogradGradient) tapsSize() int { return g.s.KH * g.s.KW * g.sumSize() }

// stackSize returns the floats of a stack of sums of taps. It has no room for the sum that
// would fill it, because push adds that sum to the others instead.
func (g *winogradGradient) stackSize() int { return max(stackDepth(g.cuts)-1, 1) * g.tapsSize() }

func (g *winogradGradient) bytes(cuts []int) int {
	g.cuts = shortened(cuts, max(plannedTiles/(len(cuts)-1)/g.x.grid.tiles(), 1))
	defer func() { g.cuts, g.pieces = nil, nil }()
	g.cut()
	if g.byBatches(1) {
		return 4 * g.batches() * g.batchTaps()
	}
	g.divide(1)
	g.measure()
	return 4 * g.partSize()
}

// plannedTiles is how many tiles bytes cuts into pieces. They fill many blocks, and further
// blocks use the same memory.
const plannedTiles = 1 << 18

// shortened returns the cuts of micro-batches that have at most the given number of their examples.
func shortened(cuts []int, examples int) []int {
	short := make([]int, len(cuts))
	for m := range len(cuts) - 1 {
		short[m+1] = short[m] + min(cuts[m+1]-cuts[m], examples)
	}
	return short
}

// run computes gw and gb.
func (g *winogradGradient) run(p *Pool, x, gy Maps, cuts []int, gw, gb []float32) {
	g.pool, g.x.maps, g.gy.maps, g.cuts, g.gw = p, x, gy, cuts, gw
	g.cut()
	batches := g.byBatches(p.threads)
	g.cached = batches && g.chain < tileChain
	if batches {
		g.runBatches()
	} else {
		g.runParts()
	}
	if gb != nil {
		g.bias.run(p, gy, cuts, gb)
	}
	g.pool, g.x.maps, g.gy.maps, g.cuts, g.gw = nil, Maps{}, Maps{}, nil, nil
}

// cut lists the pieces of the call.
func (g *winogradGradient) cut() {
	g.pieces = g.pieces[:0]
	tiles := g.x.grid.tiles()
	var order treeOrder
	depth := 0
	for m := range len(g.cuts) - 1 {
		low, high := g.cuts[m], g.cuts[m+1]
		begin := len(g.pieces)
		if tiles <= g.chain {
			for e := low; e < high; e += g.chain / tiles {
				g.pieces = append(g.pieces, winogradPiece{first: e * tiles, tiles: min(g.chain/tiles, high-e) * tiles, depth: depth})
			}
		} else {
			parts := newPartition(tiles, g.chain)
			for e := low; e < high; e++ {
				for i := range parts.parts {
					g.pieces = append(g.pieces, winogradPiece{first: e*tiles + parts.from(i), tiles: parts.from(i+1) - parts.from(i), depth: depth})
				}
			}
		}
		additions := order.after(low < high)
		if low < high {
			g.pieces[begin].opens = true
			g.pieces[len(g.pieces)-1].closes = true
			depth++
		}
		if additions > 0 { // an empty micro-batch may complete a block
			g.pieces[len(g.pieces)-1].additions += additions
			depth -= additions
		}
	}
}

// A winogradSum is the sums of rows input channels from c on, for a panel of outputs from o
// on.
type winogradSum struct {
	c, rows  int
	o, width int
	points   []float32 // [36][rows][width]
	stack    []float32 // [depth][taps][rows][width]
	spare    []float32 // [taps][rows][width], for what is added to the stack
	temp     []float32 // scratch memory for transforms
}

// rowTiles divides rows × width sums into tiles. Only a square one has more than maxRows.
func (g *winogradGradient) rowTiles(rows, width int) tiling {
	if rows == 16 && width == 16 && g.isa.squareColumns != nil {
		return newTiling(rows, rows)
	}
	return newTiling(rows, g.isa.rows)
}

// multiply adds pieces of a micro-batch to the sums at all points. v and d hold the
// transformed tiles from tile first on.
func (g *winogradGradient) multiply(t *tile, s *winogradSum, v, d planeBlock, first int, pieces []winogradPiece) {
	size, rows, f := g.sumSize(), g.rowTiles(s.rows, s.width), &g.isa.tileColumns[s.width/16]
	t.aRow, t.aStep, t.bStep = 4, uintptr(4*v.pitch), uintptr(4*d.pitch)
	t.cRow, t.initRow, t.low = uintptr(4*s.width), uintptr(4*s.width), noLow
	tiles := tilesOf(pieces)
	rounds := rows.parts * g.isa.rounds(tiles)
	for point := range winogradPoints {
		if next := point + 1; next < winogradPoints && !g.cached {
			t.fetch[0].spread(d.v[next*d.size:][:tiles*d.pitch], rounds)
			t.fetch[1].spread(v.v[next*v.size:][:tiles*v.pitch], rounds)
		}
		sums := s.points[point*size:][:s.rows*s.width]
		for _, p := range pieces {
			if g.setChain(t, point, p.tiles); t.k == 0 {
				clear(sums)
				break
			}
			a := v.at(point, p.first-first, 0)
			t.b, t.init = d.at(point, p.first-first, 0), nil
			for i := 0; i < rows.parts; {
				r, n := rows.part(i)
				t.a, t.c = unsafe.Add(a, 4*r), unsafe.Pointer(&sums[r*s.width])
				if !p.opens {
					t.init = t.c
				}
				kernel := g.isa.squareColumns
				if n <= maxRows {
					kernel = f[n]
				}
				i += t.run(g.isa, kernel, rows.alike(i), nil)
			}
		}
	}
}

// setChain sets the segments of t for a piece of some tiles at a point. If the last row or
// column of tiles reaches over the edge, gy is zero at its points ∞. Layers without a bias skip
// these products in pieces of whole examples.
func (g *winogradGradient) setChain(t *tile, point, tiles int) {
	grid, period, skip, segs := &g.gy.grid, tiles, 0, 1
	switch {
	case !g.s.NoBias || grid.tiles() > g.chain:
	case point/6 == 5 && grid.h%grid.step != 0:
		period, skip, segs = grid.tiles(), grid.columns, tiles/grid.tiles()
	case point%6 == 5 && grid.w%grid.step != 0:
		period, skip, segs = grid.columns, 1, tiles/grid.columns
	}
	t.k, t.segs = uintptr(period-skip), uintptr(segs)
	t.aSeg, t.bSeg = uintptr(skip)*t.aStep, uintptr(skip)*t.bStep
}

// push transforms a micro-batch's sums to taps, and pushes them on the stack or adds them to
// the sums there.
func (g *winogradGradient) push(l *local, s *winogradSum, end winogradPiece) {
	k, size := g.s.KH, g.sumSize()
	taps := func(depth int) []float32 { return s.stack[depth*k*k*size:][:k*k*size] }
	sum, t := s.spare, &l.transform
	if end.additions == 0 {
		sum = taps(end.depth)
	}
	*t = transform{
		src: unsafe.Pointer(&s.points[0]), srcRow: uintptr(4 * 6 * size), srcColumn: uintptr(4 * size),
		dst: unsafe.Pointer(&sum[0]), dstRow: uintptr(4 * k * size), dstColumn: uintptr(4 * size),
		temp: unsafe.Pointer(&s.temp[0]), constants: &winogradTable,
		groups: uintptr(s.rows * s.width / 16),
	}
	g.isa.transforms[outputs2+k-2](t)
	*t = transform{}
	for i := 1; i < end.additions; i++ {
		g.isa.addTo(l, sum, taps(end.depth-i))
	}
	if end.additions > 0 {
		g.isa.addTo(l, taps(end.depth-end.additions), sum)
	}
}

// write copies the gradients from the stack to gw. temp has tapsSize floats.
func (g *winogradGradient) write(thread int, s *winogradSum, temp []float32) {
	n := g.s.KH * g.s.KW
	sums := tapSums{v: s.stack, taps: n, step: g.sumSize(), channels: s.rows, width: s.width, outputs: min(s.width, g.s.O-s.o)}
	sums.write(g.pool, g.isa, thread, g.gw[(s.o*g.s.C+s.c)*n:], g.s.C*n, n, temp)
}
