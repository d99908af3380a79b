package kernels

import "unsafe"

// winogradPoints is the number of points of a tile, each of which takes one product.
const winogradPoints = 36

// round16 returns n rounded up to whole groups of a transform.
func round16(n int) int { return (n + 15) &^ 15 }

// planes are the 36 matrices [tile][channel] of transformed tiles, in blocks of
// channels: [block][36][tile][channel]. Channels are padded to whole groups.
type planes struct {
	v        []float32
	tiles    int
	channels int // whole groups
	width    int // channels of a block, whole groups; the last may have fewer
	pad      int // floats between tiles
}

// newPlanes returns planes in the memory of v, and the rest of v.
func newPlanes(v []float32, tiles, channels, width, pad int) (planes, []float32) {
	m := planes{tiles: tiles, channels: round16(channels), width: width, pad: pad}
	n := m.floats()
	m.v = v[:n]
	return m, v[n:]
}

func (m *planes) floats() (n int) {
	for c := 0; c < m.channels; c += m.width {
		n += winogradPoints * m.planeSize(m.blockWidth(c))
	}
	return n
}

// planesFloats returns the floats of planes of one block.
func planesFloats(tiles, channels, width, pad int) int {
	m := planes{tiles: tiles, channels: round16(channels), width: width, pad: pad}
	return m.floats()
}

// blockWidth returns the width of the block that begins at channel c.
func (m *planes) blockWidth(c int) int { return min(m.width, m.channels-c) }

// planeSize returns the floats of a plane. It adds 16, so that the planes do not share the
// same sets of a cache.
func (m *planes) planeSize(width int) int { return m.tiles*(width+m.pad) + 16 }

// block returns the block that begins at channel c.
func (m *planes) block(c int) planeBlock {
	width := m.blockWidth(c)
	return planeBlock{
		v:     m.v[c/m.width*winogradPoints*m.planeSize(m.width):],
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

// patchSize is the floats of a patch: one group of channels of a tile. If the maps do not fill
// their last group, it goes through a patch in scratch memory.
const patchSize = winogradPoints * 16

// tileScratch is how many scratch floats it takes to transform tiles.
const tileScratch = transformTemp + patchSize

// patches are the squares of size×size pixels that a transform turns into tiles. The square of
// tile (0, 0) begins padH rows above and padW columns left of the image.
type patches struct {
	maps       Maps
	c, h, w    int
	padH, padW int
	grid       grid
	size, form int
}

// transform transforms the tiles of w and writes them to planes.
func (q *patches) transform(isa *isa, l *local, scratch []float32, w walk, to *planes) {
	f, t, pitch := isa.transforms[q.form], &l.transform, q.maps.Pitch
	*t = transform{temp: unsafe.Pointer(&scratch[0]), constants: &winogradTable}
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
				packRow(plane(patch, i*q.size+j, 16), q.maps.V[first+(i*q.w+j)*q.maps.Pitch:], q.c%16, 1)
			}
		}
	}
	t.src, t.srcRow, t.srcColumn, t.origin = unsafe.Pointer(&patch[0]), uintptr(4*16*q.size), 4*16, 0
}

// prefetch makes f fetch the rows of pixels that the tiles first to end−1 are the first to touch.
func (q *patches) prefetch(f *prefetch, first, end, rounds int) {
	if low, high := q.pixelEnd(first), q.pixelEnd(end); low < high {
		f.maps(q.maps.from(low), high-low, q.c, rounds)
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
