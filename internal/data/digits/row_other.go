//go:build !amd64 || purego

package digits

const hasRows = false

func (p *nib) drawVectors(*[glyphSide * glyphSide]byte, *[Side]bentRow, pair, *[Size]byte) {
	panic("data: no vectors")
}
