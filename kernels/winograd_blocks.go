package kernels

import "unsafe"

// A winogradBlocks computes some outputs of successive blocks of tiles per task.
type winogradBlocks winogradPass

// A winogradBlock is some outputs of a block of tiles.
type winogradBlock struct {
	first, tiles int
	following    int // tiles to prefetch behind these
	walk         walk
	o, end       int        // outputs
	v, m         planeBlock // inputs and products
}

func (j *winogradBlocks) do(thread, task int) {
	q := (*winogradPass)(j)
	first, blocks := q.runs.part(task / q.outputs.parts)
	panel, panels := q.outputs.part(task % q.outputs.parts)
	from, end := panel*q.isa.cols, min((panel+panels)*q.isa.cols, round16(q.o))
	l, space := &q.pool.locals[thread], q.pool.space(thread, q.space())
	inputs, products, offset := q.layout()
	inputs.v, products.v = space[tileScratch+offset:], space[tileScratch:]
	for i := first; i < first+blocks; i++ {
		b := winogradBlock{o: from, end: end, v: inputs.block(0), m: products.block(0)}
		b.first, b.tiles = q.blocks.part(i)
		b.walk = q.grid.walk(b.first, b.tiles).sorted()
		q.in.transform(q.isa, l, space, b.walk, &inputs)
		if i+1 < first+blocks {
			_, b.following = q.blocks.part(i + 1)
		}
		q.products(&l.tile, &b)
		q.output(&l.transform, space, &b)
	}
}

// products computes b.m. Meanwhile it prefetches the weights that follow, and the maps if there
// is room in the cache, or else the inputs of the next point.
func (q *winogradPass) products(t *tile, b *winogradBlock) {
	*t = tile{aRow: uintptr(4 * b.v.pitch), cRow: uintptr(4 * b.m.pitch), initRow: uintptr(4 * b.m.pitch), segs: 1, low: noLow}
	panelRounds := newPartition(b.tiles, q.isa.rows).parts * q.isa.rounds(q.k)
	if q.square() {
		panelRounds = max(1, b.tiles/8*2)
	}
	rounds := panelRounds * newPartition(b.end-b.o, q.isa.cols).parts
	middle := max(1, winogradPoints*(b.end-b.o)/(b.end-b.o+q.k))
	for point := range winogradPoints {
		switch {
		case !q.few():
			t.fetch[1].spread(plane(b.v.v, min(point+1, winogradPoints-1), b.v.size), rounds)
		case q.tiny():
			if point == 0 {
				q.prefetchOutputs(&t.fetch[1], b, winogradPoints*rounds)
				q.prefetchInputs(&t.fetch[0], b, winogradPoints*rounds)
			}
		case point == 0:
			q.prefetchOutputs(&t.fetch[1], b, middle*rounds)
		case point == middle:
			q.prefetchInputs(&t.fetch[1], b, (winogradPoints-middle)*rounds)
		}
		for o := b.o; o < b.end; o += q.isa.cols {
			switch next := o + q.isa.cols; {
			case q.tiny():
			case next < b.end:
				t.fetch[0].spread(q.weights(point, next), panelRounds)
			case len(q.u) > cacheFloats/2:
				t.fetch[0].spread(q.weights((point+1)%winogradPoints, b.o), panelRounds)
			}
			q.multiply(t, b, point, o)
		}
	}
	*t = tile{}
}

// prefetchOutputs makes f fetch the maps that the transform of b's outputs touches.
func (q *winogradPass) prefetchOutputs(f *prefetch, b *winogradBlock, rounds int) {
	out := q.out.window(b.o, b.end-b.o)
	if q.shortcut.V != nil { // a load that misses the cache holds up more than a store
		out.maps = q.shortcut.Window(b.o)
	}
	out.prefetch(f, b.first, b.first+b.tiles, rounds)
}

// prefetchInputs makes f fetch the inputs of the block after b.
func (q *winogradPass) prefetchInputs(f *prefetch, b *winogradBlock, rounds int) {
	q.in.prefetch(f, b.first+b.tiles, b.first+b.tiles+b.following, rounds)
}

// weights returns the panel of outputs from o on at a point.
func (q *winogradPass) weights(point, o int) []float32 {
	return q.u[point*q.uSize+o*q.k:][:q.k*q.panelWidth(o)]
}

// multiply computes the products with the panel of outputs from o on at a point.
func (q *winogradPass) multiply(t *tile, b *winogradBlock, point, o int) {
	first, tiles := b.walk.needing(point)
	if tiles == 0 {
		return
	}
	u, width := q.weights(point, o), q.panelWidth(o)
	chains, c := q.chains(), b.m.at(point, first, o-b.o)
	if q.square() {
		t.a, t.b, t.c, t.k = b.v.at(point, first, 0), unsafe.Pointer(&u[0]), c, uintptr(tiles)
		q.isa.squareRows(t)
		t.fetch[0].renew()
		t.fetch[1].renew()
		return
	}
	t.bStep = uintptr(4 * width)
	for i := range chains.parts {
		k, n := chains.part(i)
		t.b, t.k = unsafe.Pointer(&u[k*width]), uintptr(n)
		q.multiplyRows(t, width, tiles, b.v.at(point, first, k), c, i > 0)
	}
}

// multiplyRows multiplies the inputs of some tiles at a by t's weights. It writes the products to
// c, or adds them to it.
func (q *winogradPass) multiplyRows(t *tile, width, tiles int, a, c unsafe.Pointer, add bool) {
	f, rows := &q.isa.tileRows[width/16], newTiling(tiles, q.isa.rows)
	t.init = nil
	for j := 0; j < rows.parts; {
		row, height := rows.part(j)
		t.a, t.c = unsafe.Add(a, row*int(t.aRow)), unsafe.Add(c, row*int(t.cRow))
		if add {
			t.init = t.c
		}
		j += t.run(q.isa, f[height], rows.alike(j), nil)
	}
}

// output transforms b.m to the maps.
func (q *winogradPass) output(t *transform, scratch []float32, b *winogradBlock) {
	step, y := q.grid.step, &q.out
	f := q.isa.transforms[outputs2+step-2]
	*t = transform{
		temp: unsafe.Pointer(&scratch[0]), constants: &winogradTable, low: q.low,
		srcRow: uintptr(4 * 6 * b.m.size), srcColumn: uintptr(4 * b.m.size),
	}
	patch, whole, w := scratch[transformTemp:][:patchSize], min(b.end, q.o&^15), b.walk
	for w.next() {
		pixel := (w.example*y.h+w.y)*y.w + w.x
		t.outside = outside(step, w.y, y.h) | outside(step, w.x, y.w)<<8
		if whole > b.o {
			t.dst, t.dstRow, t.dstColumn = y.maps.at(pixel, b.o), uintptr(4*y.w*y.maps.Pitch), uintptr(4*y.maps.Pitch)
			t.src, t.groups = b.m.at(0, w.slot, 0), uintptr((whole-b.o)/16)
			q.setInit(t, b.o)
			if z := q.shortcut; z.V != nil {
				t.shortcut, t.shortcutRow, t.shortcutColumn = z.at(pixel, b.o), uintptr(4*y.w*z.Pitch), uintptr(4*z.Pitch)
			}
			f(t)
		}
		if whole < b.end {
			t.dst, t.dstRow, t.dstColumn = unsafe.Pointer(&patch[0]), uintptr(4*16*step), 4*16
			t.src, t.groups = b.m.at(0, w.slot, whole-b.o), 1
			q.setInit(t, whole)
			if q.add {
				q.exchange(t, patch, pixel, true)
			}
			f(t)
			q.exchange(t, patch, pixel, false)
		}
	}
	*t = transform{}
}

// setInit sets what the transform adds to the outputs from channel c on.
func (q *winogradPass) setInit(t *transform, c int) {
	if q.add {
		t.init, t.initRow, t.initColumn = t.dst, t.dstRow, t.dstColumn
	} else if q.bias != nil {
		t.init = unsafe.Pointer(&q.bias[c])
	}
}

// exchange copies the last group of outputs of t's tile, which begins at pixel, to a patch, or
// back.
func (q *winogradPass) exchange(t *transform, patch []float32, pixel int, toPatch bool) {
	for i := range q.grid.step {
		for j := 0; j < q.grid.step && t.inside(i, j); j++ {
			a := plane(patch, i*q.grid.step+j, 16)
			b := q.out.maps.from(pixel + i*q.out.w + j).V[q.o&^15 : q.o]
			if toPatch {
				copy(a, b)
			} else {
				copy(b, a)
			}
		}
	}
}
