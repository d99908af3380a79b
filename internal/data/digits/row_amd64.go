//go:build !purego

package digits

import "golang.org/x/sys/cpu"

var hasRows = cpu.X86.HasAVX512F

// rowColumns holds what 16 columns need in every row. knot is the index of a
// column's first control point in a bentRow. column is the column's number.
// weights holds the weights of its four control points.
type rowColumns struct {
	knot, column [16]int32
	weights      [4][16]int32
}

var columns = func() (all [2]rowColumns) {
	for x := range Side {
		c, lane := &all[x/16], x%16
		c.knot[lane], c.column[lane] = int32(1+x/knotPixels), int32(x)
		for k, w := range splineWeights[x%knotPixels] {
			c.weights[k][lane] = int32(w)
		}
	}
	return all
}()

// drawing holds the arguments of drawAVX512. row_amd64.s has its field
// offsets.
type drawing struct {
	glyph          *[glyphSide * glyphSide]byte
	pixels         *[Size]byte
	columns        *[2]rowColumns
	rows           *[Side]bentRow
	rightU, rightV int32
	pen, gain      int32
	bright         int32
}

//go:noescape
func drawAVX512(d *drawing)

// drawVectors does the same as draw, 16 pixels at a time.
func (p *nib) drawVectors(glyph *[glyphSide * glyphSide]byte, rows *[Side]bentRow, right pair, pixels *[Size]byte) {
	drawAVX512(&drawing{
		glyph: glyph, pixels: pixels, columns: &columns, rows: rows,
		rightU: right.first(), rightV: right.second(), pen: p.pen, gain: p.gain, bright: p.bright,
	})
}
