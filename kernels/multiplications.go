package kernels

// Multiplications returns how many multiply-adds the plan's algorithm needs for one example in
// each direction. Those of transforms do not count, and those with zeros do.
func (c *Convolution) Multiplications() (forward, backwardData, backwardWeights int) {
	a, count := c.algorithm, 1
	if g, ok := a.(*grouped); ok {
		a, count = g.groups[0], g.count
	}
	w, ok := a.(*winograd)
	if !ok {
		n := c.s.FLOPs() / 2
		return n, n, n
	}
	pairs := count * w.s.C * w.s.O
	return pairs * w.forth.grid.neededPoints(), pairs * w.back.grid.neededPoints(), pairs * w.forth.grid.tiles() * winogradPoints
}

// neededPoints returns the points of an image's tiles, without those that walk.needing leaves out.
func (g grid) neededPoints() int {
	along := func(tiles, pixels int) int { return 6*tiles - min(pixels%g.step, 1) }
	return along(g.rows, g.h) * along(g.columns, g.w)
}
