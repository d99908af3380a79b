package kernels

// This file computes backward-data of a 1×1 convolution within the tasks of backward-weights, so that
// each piece of the maps passes through the cache once.

// carries reports whether the tasks of the call can compute backward-data too. Each must have all
// weights, which stay in its cache, and each thread must have a task.
func (g *weightGradient) carries(back phases) bool {
	return g.s.pointwise() && g.threads == 1 && g.tasks() == 1 && back[0].cached()
}

// dataFloats returns the floats of a task's loaded gradients and narrow tile.
func (g *weightGradient) dataFloats() int {
	if g.call.data == nil {
		return 0
	}
	return piece*loadedPitch(g.s.O) + g.call.data.narrowFloats()
}

// loadedPitch is the pitch of a thread's copy of some channels. Its pixels use all sets of the cache,
// and have no gaps unless they are whole vectors.
func loadedPitch(channels int) int {
	if channels%32 == 0 {
		return channels + 16
	}
	return channels
}

// addBoth is addPiece and backward-data for the same pixels.
func (g *weightGradient) addBoth(b *weightBlock, q pixelPiece) {
	call, c, l, n := &g.call, g.call.data, b.l, q.pixels()
	if b.held = call.gy.from(q.p); !call.gy.Stored() {
		b.held = Maps{b.data, loadedPitch(g.s.O)}
		call.gy.load(l, b.held, strip{q.p, n, 0, g.s.O})
	}
	gx, next := &c.call.out, strip{q.p + n, min(n, b.end-q.p-n), 0, g.s.O}
	rounds := g.rounds(b, q)
	l.ahead.fetch(b.tile, 0, gx.Maps, Maps{}, strip{q.p, n, 0, g.s.C}, rounds)
	l.ahead.fetch(b.tile, 1, call.gy.second, Maps{}, next, rounds)
	g.addPiece(b, q)

	data := &l.block
	rounds = newPartition(n, c.isa.rows).parts * c.isa.rounds(g.s.O) * newPartition(g.s.C, c.isa.cols).parts
	l.ahead.fetch(&l.tile, 0, call.x.Maps, Maps{}, strip{next.pixel, next.pixels, 0, g.s.C}, rounds)
	l.ahead.fetch(&l.tile, 1, call.gy.Maps, Maps{}, next, rounds)
	data.tile, data.ahead, data.narrow = &l.tile, &l.ahead, b.data[len(b.data)-c.narrowFloats():]
	data.inPixel, data.outPixel = 4*b.held.Pitch, 4*gx.Pitch
	rows := c.tileRows(b.held.Pitch)
	tiles := newTiling(n, rows)
	blocks := newPartition(tiles.parts, max(bothFloats/(g.s.C*rows), 4*maxRows/rows))
	for i := range blocks.parts {
		low, _ := tiles.part(blocks.from(i))
		high, _ := tiles.part(blocks.from(i + 1))
		data.tiles = newTiling(high-low, rows)
		data.lines = append(data.memory[:0], c.call.line(b.held.at(low, 0), q.p+low))
		for o := 0; o < g.s.C; o += c.isa.cols {
			c.panel(data, o)
		}
		gx.finished(l, strip{q.p + low, high - low, 0, g.s.C})
	}
}

// bothFloats is about how many values of gx are reported at a time: they are still in the first-level cache.
const bothFloats = 8 << 10
