package lanes

import (
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/kernels/internal/isa"
)

// laneMaps are feature maps of groups of examples, [group][c][padded h][padded
// w][16]. The padding stays zero.
type laneMaps struct {
	c, h, w, padH, padW int
	v                   []float32
}

// rowBytes and planeBytes return the bytes from one row to the next and from
// one channel to the next.
func (m *laneMaps) rowBytes() int   { return (m.w + 2*m.padW) * laneBytes }
func (m *laneMaps) planeBytes() int { return (m.h + 2*m.padH) * m.rowBytes() }

// floats returns the number of values of one example, padding included.
func (m *laneMaps) floats() int { return m.c * m.planeBytes() / laneBytes }

// reserve allocates memory for some groups. New memory is zero, and so is the
// padding.
func (m *laneMaps) reserve(groups int) { m.v = floats.GrownAligned(m.v, groups*m.floats()*lane) }

// at returns the address of channel c at row y and column x of a group's maps.
// The place may lie in the padding.
func (m *laneMaps) at(group, c, y, x int) unsafe.Pointer {
	at := (group*m.c+c)*m.planeBytes() + (y+m.padH)*m.rowBytes() + (x+m.padW)*laneBytes
	return unsafe.Pointer(&m.v[at/4])
}

// row returns row y of a channel, without its padding.
func (m *laneMaps) row(group, c, y int) []float32 {
	at := ((group*m.c+c)*m.planeBytes() + (y+m.padH)*m.rowBytes() + m.padW*laneBytes) / 4
	return m.v[at : at+m.w*lane]
}

// A laneGroup has the example in each of the 16 lanes, or −1 for none.
type laneGroup [lane]int

// A laneMicro says where the examples of a micro-batch are: from lane first of
// group on, and in the lanes and groups that follow.
type laneMicro struct {
	examples, group, first int
}

// divide assigns the examples to lanes of groups. Each micro-batch has its own
// lanes. If none has more than 8, 4, 2 or 1 examples, several share a group.
func (l *Plan) divide(cuts []int) {
	most := 0
	for m := range len(cuts) - 1 {
		most = max(most, cuts[m+1]-cuts[m])
	}
	width := 1 // of a micro-batch in a group
	for width < min(most, lane) {
		width *= 2
	}
	l.groups, l.micros, l.n = l.groups[:0], l.micros[:0], cuts[len(cuts)-1]
	free := lane // the first free lane of the last group
	for m := range len(cuts) - 1 {
		n := cuts[m+1] - cuts[m]
		micro := laneMicro{examples: n}
		for i := range n {
			if i%width == 0 {
				if free += width; free > lane-width {
					l.groups = append(l.groups, laneGroup{-1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1})
					free = 0
				}
			}
			if i == 0 {
				micro.group, micro.first = len(l.groups)-1, free
			}
			l.groups[len(l.groups)-1][free+i%width] = cuts[m] + i
		}
		l.micros = append(l.micros, micro)
	}
}

// noExample is only read.
var noExample [laneFloats]float32

// move copies a group's examples from v, [N][c][h][w], to the maps, without their padding, and sets
// lanes without an example to zero. Unless load is set it copies them back. absent stands for a missing
// example: noExample for a load, and else scratch memory.
func (m *laneMaps) move(b *laneBlocks, group int, g *laneGroup, v, absent []float32, load bool) {
	rows, width := m.c*m.h, m.w
	if m.padH == 0 && m.padW == 0 {
		rows, width = 1, m.c*m.h*m.w // the rows are contiguous
	}
	for l := 0; l < lane; l += 4 {
		e := [4][]float32{absent, absent, absent, absent}
		for i, example := range g[l : l+4] {
			if example >= 0 {
				e[i] = v[example*rows*width:]
			}
		}
		whole := width / 4 * 4
		if whole > 0 {
			m.moveBlocks(b, group, l, &e, rows, width, load)
		}
		if whole < width {
			m.moveSingly(group, l, &e, rows, width, whole, load)
		}
	}
}

// moveBlocks moves the whole blocks of 4 pixels of the rows of 4 examples e,
// which are in the lanes from first on.
func (m *laneMaps) moveBlocks(b *laneBlocks, group, first int, e *[4][]float32, rows, width int, load bool) {
	f := loops.Active().laneSave
	if load {
		f = loops.Active().laneLoad
	}
	perPlane := m.h
	if rows == 1 {
		perPlane = 1
	}
	*b = laneBlocks{rows: uintptr(perPlane), cols: uintptr(width / 4), exampleSkip: uintptr(4 * (width % 4))}
	b.lanesSkip = uintptr((width%4 + 2*m.padW) * laneBytes)
	for c := 0; c < rows; c += perPlane {
		b.lanes = moved(m.at(group, c/perPlane, 0, 0), 4*first)
		for i, example := range e {
			b.examples[i] = unsafe.Pointer(&example[c*width])
		}
		f(b)
	}
}

// moveSingly moves the pixels of each row from column from on, one by one.
func (m *laneMaps) moveSingly(group, first int, e *[4][]float32, rows, width, from int, load bool) {
	for r := range rows {
		at := m.at(group, r/m.h, r%m.h, 0)
		for i, example := range e {
			for x := from; x < width; x++ {
				p := isa.At(at, uintptr(x*laneBytes), first+i)
				if load {
					*p = example[r*width+x]
				} else {
					example[r*width+x] = *p
				}
			}
		}
	}
}
