package kernels

import "unsafe"

// Transformed weights are four times as many as those of a 3×3 kernel. If they serve only a few
// tiles, reading them from memory takes longer than the products. So a compact pass keeps the
// weights as they are, and transforms those of one panel and one chain of channels at a time into
// the second-level cache. The bits are the same.

// compactTiles is how many tiles a block of a compact pass has at most. Its products for one panel
// stay in the cache beside the weights.
const compactTiles = 64

// makeCompact prepares q for few examples. Weights that the cache does not hold should be read
// only once for an example's tiles.
func (q *winogradPass) makeCompact() {
	switch {
	case !q.few() && q.taps == 3 && q.grid.tiles() <= compactTiles:
		q.compact, q.isa, q.blockTiles = true, active, compactTiles
	case winogradPoints*q.uSize > 3*cacheFloats:
		q.blockTiles = max(q.blockTiles, compactTiles)
	}
}

// chains returns how the sum over the input channels is cut.
func (q *winogradPass) chains() partition { return newPartition(q.k, channelChain) }

// compactWeights returns the weights [taps][n][width] of n input channels from k on, for the panel
// from output o on, and all that follow them.
func (q *winogradPass) compactWeights(o, k int) []float32 {
	return q.u[q.taps*q.taps*(o*q.k+k*q.panelWidth(o)):]
}

func (q *winogradPass) packCompact(p *Pool, w []float32) {
	q.u = grow(q.u, q.taps*q.taps*q.k*round16(q.o))
	q.pool, q.w = p, w
	p.reserve(q.packSpace())
	p.run(q.panels()*q.chains().parts, (*compactPack)(q))
	q.pool, q.w = nil, nil
}

// A compactPack copies the weights of one panel and one chain per task.
type compactPack winogradPass

func (j *compactPack) do(thread, task int) {
	q := (*winogradPass)(j)
	o, taps := task/q.chains().parts*q.isa.cols, q.taps*q.taps
	k, n := q.chains().part(task % q.chains().parts)
	space, width, u := q.pool.space(thread, q.packSpace()), q.panelWidth(o), q.compactWeights(o, k)
	for first := 0; first < n; first += packDepth {
		depth := min(packDepth, n-first)
		q.gather(thread, space, o, k+first, depth)
		for i := range depth * taps {
			copy(plane(u, i%taps*n+first+i/taps, width), space[i*width:])
		}
	}
}

// compactPlanes returns, without memory, the planes of one chain's inputs, of one panel's
// products, and of the weights for both. The rows of the weights are input channels.
func (q *winogradPass) compactPlanes() (v, m, u planes) {
	of := func(rows, channels int) planes { return planes{tiles: rows, channels: channels, width: channels} }
	tiles, chain := q.blocks.longest(), q.chains().longest()
	return of(tiles, round16(chain)), of(tiles, q.isa.cols), of(chain, q.isa.cols)
}

// compactSpace returns the scratch floats of a task.
func (q *winogradPass) compactSpace() int {
	v, m, u := q.compactPlanes()
	return tileScratch + u.floats() + m.floats() + q.chains().parts*v.floats()
}

// A compactBlocks computes some outputs of one block of tiles per task.
type compactBlocks winogradPass

func (j *compactBlocks) do(thread, task int) {
	q := (*winogradPass)(j)
	l, space := &q.pool.locals[thread], q.pool.space(thread, q.compactSpace())
	v, m, u := q.compactPlanes()
	u.v = space[tileScratch:]
	m.v = u.v[u.floats():]
	memory, chains, size := m.v[m.floats():], q.chains(), v.floats()
	inputs := func(chain int) planes {
		_, n := chains.part(chain)
		p, _ := newPlanes(memory[chain*size:], v.tiles, n, round16(n), 0)
		p.v = memory[chain*size:] // addChain prefetches beyond the planes
		return p
	}
	b, weights := winogradBlock{m: m.block(0)}, u.block(0)
	b.first, b.tiles = q.blocks.part(task / q.outputs.parts)
	b.walk = q.grid.walk(b.first, b.tiles).sorted()
	for i := range chains.parts {
		in, to := q.in.window(chains.part(i)), inputs(i)
		in.transform(q.isa, l, space, b.walk, &to)
	}
	first, panels := q.outputs.part(task % q.outputs.parts)
	for panel := first; panel < first+panels; panel++ {
		b.o = panel * q.isa.cols
		b.end = b.o + q.panelWidth(b.o)
		for i := range chains.parts {
			from := inputs(i)
			b.v = from.block(0)
			q.transformWeights(&l.transform, space, b.o, i, &weights)
			q.addChain(&l.tile, &b, i, &weights)
		}
		q.output(&l.transform, space, &b)
	}
}

// transformWeights transforms the weights of a chain for the panel from output o on.
func (q *winogradPass) transformWeights(t *transform, scratch []float32, o, chain int, to *planeBlock) {
	k, n := q.chains().part(chain)
	tap := n * q.panelWidth(o)
	*t = transform{
		src: unsafe.Pointer(&q.compactWeights(o, k)[0]), srcRow: uintptr(4 * q.taps * tap), srcColumn: uintptr(4 * tap),
		dst: to.at(0, 0, 0), dstRow: uintptr(4 * 6 * to.size), dstColumn: uintptr(4 * to.size),
		groups: uintptr(tap / 16), temp: unsafe.Pointer(&scratch[0]), constants: &winogradTable,
	}
	q.isa.transforms[kernel2+q.taps-2](t)
	*t = transform{}
}

// addChain adds a chain's products at all points to b.m. Meanwhile it prefetches the weights of the
// next chain, and the inputs of the next point.
func (q *winogradPass) addChain(t *tile, b *winogradBlock, chain int, u *planeBlock) {
	k, n := q.chains().part(chain)
	width := b.end - b.o
	*t = tile{
		aRow: uintptr(4 * b.v.pitch), bStep: uintptr(4 * width), cRow: uintptr(4 * b.m.pitch), initRow: uintptr(4 * b.m.pitch),
		k: uintptr(n), segs: 1, low: noLow,
	}
	rounds, next := newPartition(b.tiles, q.isa.rows).parts*q.isa.rounds(n), q.compactWeights(b.o, k+n)
	t.fetch[0].spread(next[:min(len(next), q.taps*q.taps*(n+1)*width)], winogradPoints*rounds*5/6)
	for point := range winogradPoints {
		first, tiles := b.walk.needing(point)
		if tiles == 0 {
			continue
		}
		if next := b.v.v[(point+1)*b.v.size:]; b.tiles > q.isa.rows {
			t.fetch[1].spread(next[:min(len(next), b.v.size)], rounds)
		}
		t.b = u.at(point, 0, 0)
		q.multiplyRows(t, width, tiles, b.v.at(point, first, 0), b.m.at(point, first, 0), chain > 0)
	}
	*t = tile{}
}
