package winograd

import (
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// packDepth is how many input channels a task of packing gathers at a time.
const packDepth = 16

// pack transforms the weights into panels.
func (q *pass) pack(p *threads.Pool, w []float32) {
	if q.Compact {
		q.packCompact(p, w)
		return
	}
	q.u = floats.GrownAligned(q.u, points*q.uSize)
	q.w = w
	if q.Gemm.Integer {
		p.Reserve(q.roundSpace())
		p.Run(q.panels(), (*roundJob)(q))
	} else {
		p.Reserve(transformTemp + q.packSpace())
		q.slices = split.Even(q.k, 4*packDepth)
		q.slices.Parts = max(q.slices.Parts, p.Parts(q.panels(), q.k/packDepth))
		p.Run(q.panels()*q.slices.Parts, (*packJob)(q))
	}
	q.w = nil
}

func (q *pass) packSpace() int { return 2 * q.taps * q.taps * packDepth * q.Gemm.Cols }

// A packJob packs a slice of the input channels of a panel per task.
type packJob pass

func (j *packJob) Do(th *threads.Thread, task int) {
	q := (*pass)(j)
	slices := q.slices
	o, slice := task/slices.Parts*q.Gemm.Cols, task%slices.Parts
	q.transformPanel(th, o, slices.From(slice), slices.From(slice+1), q.u[o*q.k:], q.uSize)
}

// transformPanel transforms the weights of the input channels [first, end) for the panel from output o on.
// dst is [36][k][width], with size floats from a point to the next.
func (q *pass) transformPanel(th *threads.Thread, o, first, end int, dst []float32, size int) {
	space := th.Space(transformTemp + q.packSpace())
	taps, width := space[transformTemp:], q.panelWidth(o)
	t := &locals.Of(th).transform
	*t = transform{
		srcRow: uintptr(4 * q.taps * width), srcColumn: uintptr(4 * width), groups: uintptr(width / 16),
		dstRow: uintptr(4 * 6 * size), dstColumn: uintptr(4 * size),
		temp: unsafe.Pointer(&space[0]), constants: &factors,
	}
	for k := first; k < end; k += packDepth {
		depth := min(packDepth, end-k)
		q.gather(th, taps, o, k, depth)
		for d := range depth {
			t.src, t.dst = unsafe.Pointer(&taps[d*q.taps*q.taps*width]), unsafe.Pointer(&dst[(k+d)*width])
			loops.Active().transforms[Kernel2+q.taps-2](t)
		}
	}
	*t = transform{}
}

// gather writes the weights of depth inputs from k on and of the panel from output o on to the
// first half of space: [depth][taps][width], with zeros for missing outputs.
func (q *pass) gather(th *threads.Thread, space []float32, o, k, depth int) {
	n, width := q.taps*q.taps, q.panelWidth(o)
	w, present := q.w[k*q.kStep+o*q.oStep:], min(width, q.o-o)
	taps, temp := space[:len(space)/2], space[len(space)/2:]
	if present < width {
		clear(taps)
	}
	if !q.turned {
		q.Gemm.TransposeTo(th, present, depth*n, w, q.oStep, taps, width)
		return
	}
	q.Gemm.TransposeTo(th, depth, present*n, w, q.kStep, temp, packDepth)
	for tap := range n {
		q.Gemm.TransposeTo(th, present, depth, temp[tap*packDepth:], n*packDepth, taps[(n-1-tap)*width:], n*width)
	}
}

// Transformed weights are four times as many as those of a 3×3 kernel. If they serve only a few
// tiles, reading them from memory takes longer than the products. So a compact pass keeps the
// weights as they are, and transforms those of one panel and one chain of channels at a time into
// the second-level cache. The bits are the same.

// compactTiles is how many tiles a block of a compact pass has at most. Its products for one panel
// stay in the cache beside the weights.
const compactTiles = 64

// makeCompact prepares q for few examples. Weights that the cache does not hold should be read
// only once for an example's tiles.
func (q *pass) makeCompact() {
	switch {
	case !q.Gemm.Integer && !q.few() && q.taps == 3 && q.grid.tiles() <= compactTiles:
		q.Compact, q.Gemm, q.BlockTiles = true, gemm.Active(), compactTiles
	case points*q.uSize > 3*gemm.CacheFloats:
		q.BlockTiles = max(q.BlockTiles, compactTiles)
	}
}

// chains returns how the sum over the input channels is cut.
func (q *pass) chains() split.Partition { return split.Even(q.k, ChannelChain) }

// compactWeights returns the weights [taps][n][width] of n input channels from k on, for the panel
// from output o on, and all that follow them.
func (q *pass) compactWeights(o, k int) []float32 {
	return q.u[q.taps*q.taps*(o*q.k+k*q.panelWidth(o)):]
}

func (q *pass) packCompact(p *threads.Pool, w []float32) {
	q.u = floats.GrownAligned(q.u, q.taps*q.taps*q.k*tensor.Round16(q.o))
	q.w = w
	p.Reserve(q.packSpace())
	p.Run(q.panels()*q.chains().Parts, (*compactPack)(q))
	q.w = nil
}

// A compactPack copies the weights of one panel and one chain per task.
type compactPack pass

func (j *compactPack) Do(th *threads.Thread, task int) {
	q := (*pass)(j)
	o, taps := task/q.chains().Parts*q.Gemm.Cols, q.taps*q.taps
	k, n := q.chains().Part(task % q.chains().Parts)
	space, width, u := th.Space(q.packSpace()), q.panelWidth(o), q.compactWeights(o, k)
	for first := 0; first < n; first += packDepth {
		depth := min(packDepth, n-first)
		q.gather(th, space, o, k+first, depth)
		q.Gemm.Pack(th, gemm.PanelGather{
			Src: unsafe.Pointer(&space[0]), SrcRow: uintptr(4 * taps * width),
			Dst: unsafe.Pointer(&u[first*width]), DstPanel: uintptr(4 * n * width),
			Rows: uintptr(depth), Panels: uintptr(taps), Width: uintptr(width / 16),
		})
	}
}

// compactPlanes returns, without memory, the planes of one chain's inputs, of one panel's
// products, and of the weights for both. The rows of the weights are input channels.
func (q *pass) compactPlanes() (v, m, u planes) {
	of := func(rows, channels int) planes { return planes{tiles: rows, channels: channels, width: channels} }
	tiles, chain := q.blocks.Longest(), q.chains().Longest()
	return of(tiles, tensor.Round16(chain)), of(tiles, q.Gemm.Cols), of(chain, q.Gemm.Cols)
}

// compactSpace returns the scratch floats of a task.
func (q *pass) compactSpace() int {
	v, m, u := q.compactPlanes()
	return tileScratch + u.floats() + m.floats() + q.chains().Parts*v.floats()
}

// A compactBlocks computes some outputs of one block of tiles per task.
type compactBlocks pass

func (j *compactBlocks) Do(th *threads.Thread, task int) {
	q := (*pass)(j)
	l, space := locals.Of(th), th.Space(q.compactSpace())
	v, m, u := q.compactPlanes()
	u.v = space[tileScratch:]
	m.v = u.v[u.floats():]
	memory, chains, size := m.v[m.floats():], q.chains(), v.floats()
	inputs := func(chain int) planes {
		_, n := chains.Part(chain)
		p, _ := newPlanes(memory[chain*size:], v.tiles, n, tensor.Round16(n))
		p.v = memory[chain*size:] // addChain prefetches beyond the planes
		return p
	}
	b, weights := block{m: m.block(0)}, u.block(0)
	b.first, b.tiles = q.blocks.Part(task / q.outputs.Parts)
	b.walk = q.grid.walk(b.first, b.tiles).sorted()
	for i := range chains.Parts {
		in, to := q.in.window(chains.Part(i)), inputs(i)
		in.transform(l, space, b.walk, &to)
	}
	first, panels := q.outputs.Part(task % q.outputs.Parts)
	for panel := first; panel < first+panels; panel++ {
		b.o = panel * q.Gemm.Cols
		b.end = b.o + q.panelWidth(b.o)
		for i := range chains.Parts {
			from := inputs(i)
			b.v = from.block(0)
			q.transformWeights(&l.transform, space, b.o, i, &weights)
			q.addChain(&l.tile, &b, i, &weights)
		}
		q.output(&l.transform, space, &b)
	}
}

// transformWeights transforms the weights of a chain for the panel from output o on.
func (q *pass) transformWeights(t *transform, scratch []float32, o, chain int, to *planeBlock) {
	k, n := q.chains().Part(chain)
	tap := n * q.panelWidth(o)
	*t = transform{
		src: unsafe.Pointer(&q.compactWeights(o, k)[0]), srcRow: uintptr(4 * q.taps * tap), srcColumn: uintptr(4 * tap),
		dst: to.at(0, 0, 0), dstRow: uintptr(4 * 6 * to.size), dstColumn: uintptr(4 * to.size),
		groups: uintptr(tap / 16), temp: unsafe.Pointer(&scratch[0]), constants: &factors,
	}
	loops.Active().transforms[Kernel2+q.taps-2](t)
	*t = transform{}
}

// addChain adds a chain's products at all points to b.m. Meanwhile it prefetches the weights of the
// next chain, and the inputs of the next point.
func (q *pass) addChain(t *gemm.Tile, b *block, chain int, u *planeBlock) {
	k, n := q.chains().Part(chain)
	width := b.end - b.o
	*t = gemm.Tile{
		ARow: uintptr(4 * b.v.pitch), BStep: uintptr(4 * width), CRow: uintptr(4 * b.m.pitch), InitRow: uintptr(4 * b.m.pitch),
		K: uintptr(n), Segs: 1, Low: tensor.NoLow,
	}
	iterations, next := split.Even(b.tiles, q.Gemm.Rows).Parts*q.Gemm.Iterations(n), q.compactWeights(b.o, k+n)
	t.Fetch[0].Spread(next[:min(len(next), q.taps*q.taps*(n+1)*width)], points*iterations*5/6)
	for point := range points {
		first, tiles := b.walk.needing(point)
		if tiles == 0 {
			continue
		}
		if next := b.v.v[(point+1)*b.v.size:]; b.tiles > q.Gemm.Rows {
			t.Fetch[1].Spread(next[:min(len(next), b.v.size)], iterations)
		}
		t.B = u.at(point, 0, 0)
		q.multiplyRows(t, width, tiles, b.v.at(point, first, 0), b.m.at(point, first, 0), chain > 0)
	}
	*t = gemm.Tile{}
}
