package kernels

import "unsafe"

// matrices is the argument of a transposition: dst[c][r] = src[r][c] for 16·rows × 16·columns
// floats. srcRow and dstRow are the bytes from one row to the next. internal/gen depends on
// the layout.
type matrices struct {
	src, dst       unsafe.Pointer
	srcRow, dstRow uintptr
	rows, columns  uintptr // in 16s, at least 1
}

// panelGather is the argument of a copy of rows × panels·16·width floats. The float in row r
// and column 16·width·p+j goes to dst + p·dstPanel + 4·(16·width·r+j). Strides are in bytes.
// internal/gen depends on the layout.
type panelGather struct {
	src                 unsafe.Pointer
	srcRow              uintptr
	dst                 unsafe.Pointer
	dstPanel            uintptr
	rows, panels, width uintptr // at least 1 each
}

// gatherPanel copies c channels of some pixels of m to dst, at a pitch of width, which is a multiple
// of 16. It fills the pixels with zeros.
func (i *isa) gatherPanel(l *local, dst []float32, m Maps, pixels, c, width int) {
	if c < width || pixels == 0 {
		for p := range pixels {
			packRow(plane(dst, p, width), m.V[p*m.Pitch:], c, 1)
		}
		return
	}
	l.gather = panelGather{
		src: m.at(0, 0), srcRow: uintptr(4 * m.Pitch), dst: unsafe.Pointer(&dst[0]),
		rows: uintptr(pixels), panels: 1, width: uintptr(width / 16),
	}
	i.gather(&l.gather)
	l.gather = panelGather{}
}

// linearVectors are the inner loops of fully connected layers, except for the tiles.
type linearVectors struct {
	transpose func(m *matrices)
	gather    func(g *panelGather)
	// trees are the kernels for treeTiles by columns/16 and rows.
	trees [3][maxRows + 1]func(t *treeTile)
}

var genericLinear = newGenericLinear()

func newGenericLinear() linearVectors {
	g := linearVectors{transpose: genericTranspose, gather: genericGather}
	for nv := 1; nv <= 2; nv++ {
		for rows := 1; rows <= maxRows; rows++ {
			g.trees[nv][rows] = func(t *treeTile) { genericTree(t, rows, 16*nv) }
		}
	}
	return g
}

func genericTranspose(m *matrices) {
	for r := range 16 * m.rows {
		for c := range 16 * m.columns {
			*element(m.dst, c*m.dstRow, int(r)) = *element(m.src, r*m.srcRow, int(c))
		}
	}
}

func genericGather(g *panelGather) {
	width := 16 * g.width
	for r := range g.rows {
		for c := range g.panels * width {
			*element(g.dst, c/width*g.dstPanel, int(r*width+c%width)) = *element(g.src, r*g.srcRow, int(c))
		}
	}
}
