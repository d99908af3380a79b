package winograd

import (
	"unsafe"

	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/tensor"
)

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
	w.slot++
	if w.byKind {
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

// neededPoints returns the points of an image's tiles, without those that walk.needing leaves out.
func (g grid) neededPoints() int {
	along := func(tiles, pixels int) int { return 6*tiles - min(pixels%g.step, 1) }
	return along(g.rows, g.h) * along(g.columns, g.w)
}

// points is the number of points of a tile, each of which takes one product.
const points = 36

// planes are the 36 matrices [tile][channel] of transformed tiles, in blocks of
// channels: [block][36][tile][channel]. Channels are padded to whole groups.
type planes struct {
	v        []float32
	tiles    int
	channels int  // whole groups
	width    int  // channels of a block, whole groups; the last may have fewer
	pad      int  // floats between tiles
	byTiles  bool // a block has the order of shortSums instead
}

// newPlanes returns planes in the memory of v, and the rest of v.
func newPlanes(v []float32, tiles, channels, width int) (planes, []float32) {
	m := planes{tiles: tiles, channels: tensor.Round16(channels), width: width}
	n := m.floats()
	m.v = v[:n]
	return m, v[n:]
}

func (m *planes) floats() (n int) {
	for c := 0; c < m.channels; c += m.width {
		n += points * m.planeSize(m.blockWidth(c))
	}
	return n
}

// planesFloats returns the floats of planes of one block.
func planesFloats(tiles, channels, width int) int {
	m := planes{tiles: tiles, channels: tensor.Round16(channels), width: width}
	return m.floats()
}

// blockWidth returns the width of the block that begins at channel c.
func (m *planes) blockWidth(c int) int { return min(m.width, m.channels-c) }

// planeSize returns the floats of a plane. It adds 16, so that the planes do not share the
// same sets of a cache.
func (m *planes) planeSize(width int) int { return m.tiles*(width+m.pad) + 16 }

// block returns the block that begins at channel c.
func (m *planes) block(c int) planeBlock {
	if m.byTiles {
		return planeBlock{v: m.v[c/16*m.tiles*shortPitch:], pitch: shortPitch, size: 16}
	}
	width := m.blockWidth(c)
	return planeBlock{
		v:     m.v[c/m.width*points*m.planeSize(m.width):],
		pitch: width + m.pad, size: m.planeSize(width),
	}
}

// A planeBlock is a block of planes, [36][tile][channel].
type planeBlock struct {
	v     []float32
	pitch int // floats from a tile to the next
	size  int // floats from a plane to the next
}

func (b *planeBlock) at(point, tile, channel int) unsafe.Pointer {
	return unsafe.Pointer(&b.v[point*b.size+tile*b.pitch+channel])
}

// patchSize is the floats of a patch: one group of channels of a tile. If the inputs end within
// their last group, it goes through a patch in scratch memory.
const patchSize = points * 16

// tileScratch is how many scratch floats it takes to transform tiles.
const tileScratch = transformTemp + patchSize

// patches are the squares of size×size pixels that a transform turns into tiles. The square of
// tile (0, 0) begins padH rows above and padW columns left of the image.
type patches struct {
	maps       tensor.Maps
	c, h, w    int
	padH, padW int
	grid       grid
	size, form int
}

// transform transforms the tiles of w and writes them to planes.
func (q *patches) transform(l *local, scratch []float32, w walk, to *planes) {
	f, t, pitch := loops.Active().transforms[q.form], &l.transform, q.maps.Pitch
	*t = transform{temp: unsafe.Pointer(&scratch[0]), constants: &factors}
	for c := 0; c < to.channels; c += to.width {
		b, width, w := to.block(c), to.blockWidth(c), w
		t.dstRow, t.dstColumn = uintptr(4*6*b.size), uintptr(4*b.size)
		for w.next() {
			y, x := w.y-q.padH, w.x-q.padW
			first := ((w.example*q.h+y)*q.w+x)*pitch + c
			valid := min(max(first, 0), len(q.maps.V)-1)
			t.src, t.srcRow, t.srcColumn = unsafe.Pointer(&q.maps.V[valid]), uintptr(4*q.w*pitch), uintptr(4*pitch)
			t.outside, t.origin = outside(q.size, y, q.h)|outside(q.size, x, q.w)<<8, uintptr(4*(first-valid))
			t.dst, t.groups = b.at(0, w.slot, 0), uintptr(width/16)
			// Lanes without a channel read what follows in the maps, unless they end there.
			if c+width > q.c && first+(q.size-1)*(q.w+1)*pitch+width > len(q.maps.V) {
				if t.groups--; t.groups > 0 {
					f(t)
				}
				q.cut(t, scratch[transformTemp:][:patchSize], first+width-16)
				t.dst, t.groups = b.at(0, w.slot, width-16), 1
			}
			f(t)
		}
	}
	*t = transform{}
}

// cut makes a patch the source of t. It gets the last group of channels, which begins at
// element first of the maps.
func (q *patches) cut(t *transform, patch []float32, first int) {
	for i := range q.size {
		for j := range q.size {
			if t.inside(i, j) {
				tensor.PackRow(tensor.Plane(patch, i*q.size+j, 16), q.maps.V[first+(i*q.w+j)*q.maps.Pitch:], q.c%16, 1)
			}
		}
	}
	t.src, t.srcRow, t.srcColumn, t.origin = unsafe.Pointer(&patch[0]), uintptr(4*16*q.size), 4*16, 0
}

// prefetch makes f fetch the rows of pixels that the tiles first to end−1 are the first to touch.
func (q *patches) prefetch(f *gemm.Prefetch, first, end, iterations int) {
	if low, high := q.pixelEnd(first), q.pixelEnd(end); low < high {
		f.Maps(q.maps.From(low), high-low, q.c, iterations)
	}
}

// pixelEnd returns the pixel behind the rows of the tiles before end.
func (q *patches) pixelEnd(end int) int {
	if end == 0 {
		return 0
	}
	example, y, _ := q.grid.place(end - 1)
	return (example*q.h + min(max(y-q.padH+q.size, 0), q.h)) * q.w
}

// window returns the patches of at most n channels from c on.
func (q patches) window(c, n int) patches {
	q.maps, q.c = q.maps.Window(c), min(n, q.c-c)
	return q
}
