package kernels

// A grid says how the output of a convolution is cut into tiles.
type grid struct {
	h, w          int // pixels of an image
	rows, columns int // tiles of an image
	step          int // pixels from a tile to the next
}

func newGrid(h, w, step int) grid {
	return grid{h, w, (h + step - 1) / step, (w + step - 1) / step, step}
}

func (g grid) tiles() int { return g.rows * g.columns }

// place returns the example of a tile, and the row and column of its first pixel.
func (g grid) place(tile int) (example, y, x int) {
	return tile / g.tiles(), tile / g.columns % g.rows * g.step, tile % g.columns * g.step
}

// The point ∞ enters only a tile's last row or column of outputs. So a tile that reaches over
// an edge needs 30 of the 36 points, and one in the corner 25. In this order of the kinds of
// tiles, those that need a point are neighbours.
const (
	overRight = iota
	overNothing
	overBottom
	overBoth
	tileKinds
)

// A walk visits successive tiles, and gives each a slot: its row in planes.
type walk struct {
	grid                *grid
	left                int // tiles to visit
	example, y, x, slot int // of the current tile
	byKind              bool
	slots               [tileKinds]int // the next of each kind
}

// walk returns a walk over n tiles from first on, with slots in the same order.
func (g *grid) walk(first, n int) walk {
	example, y, x := g.place(first)
	return walk{grid: g, left: n, example: example, y: y, x: x - g.step, slot: -1}
}

// sorted returns w with slots in the order of the tiles' kinds.
func (w walk) sorted() walk {
	if g := w.grid; g.h%g.step == 0 && g.w%g.step == 0 {
		w.slots[overBottom], w.slots[overBoth] = w.left, w.left
		return w
	}
	w.byKind = true
	count := w
	for count.next() {
	}
	for kind := 1; kind < tileKinds; kind++ {
		w.slots[kind] = w.slots[kind-1] + count.slots[kind-1]
	}
	return w
}

// next moves to the next tile, and reports whether there is one.
func (w *walk) next() bool {
	if w.left == 0 {
		return false
	}
	w.left--
	g := w.grid
	if w.x += g.step; w.x >= g.w {
		if w.x, w.y = 0, w.y+g.step; w.y >= g.h {
			w.y, w.example = 0, w.example+1
		}
	}
	if w.slot++; w.byKind {
		kind := w.kind()
		w.slot = w.slots[kind]
		w.slots[kind]++
	}
	return true
}

func (w *walk) kind() int {
	switch right, bottom := w.x+w.grid.step > w.grid.w, w.y+w.grid.step > w.grid.h; {
	case right && bottom:
		return overBoth
	case right:
		return overRight
	case bottom:
		return overBottom
	}
	return overNothing
}

// needing returns the slots of the tiles that need a point. w is sorted and has not begun.
func (w *walk) needing(point int) (first, n int) {
	end := w.left
	if point%6 == 5 {
		first, end = w.slots[overNothing], w.slots[overBoth]
	}
	if point/6 == 5 {
		end = w.slots[overBottom]
	}
	return first, end - first
}
