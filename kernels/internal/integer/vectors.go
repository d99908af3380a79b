package integer

import (
	"math"
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

const (
	tileRows   = 6                      // pixels whose sums are in registers together
	maxColumns = 32                     // outputs of a panel, on any instruction set
	groupPairs = tensor.VectorGroup / 2 // pairs of integers in a group of channels

	radius = 32700
	// leastSquares is added to a sum of squares. It outweighs the squares that underflow, and keeps
	// the scale of a row of zeros finite.
	leastSquares = 1e-30
)

// vectors are the inner loops of an instruction set.
type vectors struct {
	columns  int // outputs of a panel
	roundRow func(a *rowRounding)
	multiply func(a *panelProduct)
}

var (
	loops     = isa.Table[vectors]{isa.Generic: {genericColumns, (*rowRounding).run, (*panelProduct).run}}
	roundings = threads.NewLocal[rowRounding]()
)

// rowRounding is the argument of the loop that scales a row to the length radius, and rounds it. The
// integers of each group of channels begin dstStep bytes after those of the group before.
// internal/gen depends on the layout.
type rowRounding struct {
	src, dst             unsafe.Pointer
	groups, dstStep      uintptr
	radius, leastSquares float32
	unit                 float32 // the result: the value that 1 stands for, or NaN if the length is not finite
}

// round rounds a row into groups that are step pairs apart, and returns its unit.
func (v *vectors) round(th *threads.Thread, dst []float32, step int, row []float32) float32 {
	a := roundings.Of(th)
	*a = rowRounding{unsafe.Pointer(&row[0]), unsafe.Pointer(&dst[0]), uintptr(len(row) / tensor.VectorGroup), uintptr(4 * step), radius, leastSquares, 0}
	v.roundRow(a)
	a.src, a.dst = nil, nil
	return a.unit
}

func (a *rowRounding) run() {
	row := unsafe.Slice((*float32)(a.src), a.groups*tensor.VectorGroup)
	var squares tensor.LaneSums
	for i, v := range row {
		squares[i%tensor.VectorGroup] = isa.FMA(v, v, squares[i%tensor.VectorGroup])
	}
	length := float32(math.Sqrt(float64(squares.Total() + a.leastSquares)))
	scale := a.radius / length
	a.unit = length / a.radius
	if length > math.MaxFloat32 {
		a.unit = float32(math.NaN()) // the integers are then undefined
	}
	for i, v := range row {
		group := (*[tensor.VectorGroup]int16)(unsafe.Add(a.dst, uintptr(i/tensor.VectorGroup)*a.dstStep))
		group[i%tensor.VectorGroup] = int16(math.RoundToEven(float64(v * scale)))
	}
}

// panelProduct is the argument of the loop that computes, for some rows and the columns of a panel,
//
//	y[r][c] = FMA(float32(Σ x[r][k]·w[k][c]) · xUnits[r], wUnits[c], bias[c])
//
// internal/gen depends on the layout.
type panelProduct struct {
	x, xUnits       unsafe.Pointer // x is [tiles][groups][tileRows][tensor.VectorGroup]int16
	w, wUnits, bias unsafe.Pointer // w is [groups·groupPairs][columns][2]int16
	y               unsafe.Pointer
	yRow            uintptr // bytes
	rows, groups    uintptr // at least 1 each
	next, nextStep  uintptr // the loop prefetches from next on, nextStep bytes for each group of each tile
}

const genericColumns = 16

func (a *panelProduct) run() {
	groups := int(a.groups)
	x := unsafe.Slice((*[tileRows][groupPairs][2]int16)(a.x), int(a.rows+tileRows-1)/tileRows*groups)
	w := unsafe.Slice((*[groupPairs][genericColumns][2]int16)(a.w), groups)
	for r := range int(a.rows) {
		var sums [genericColumns]int32
		for g := range groups {
			for k, pair := range &x[r/tileRows*groups+g][r%tileRows] {
				for c, weights := range &w[g][k] {
					sums[c] += int32(pair[0])*int32(weights[0]) + int32(pair[1])*int32(weights[1])
				}
			}
		}
		for c, sum := range sums {
			*isa.At(a.y, uintptr(r)*a.yRow, c) = isa.FMA(float32(sum)**isa.At(a.xUnits, 0, r), *isa.At(a.wUnits, 0, c), *isa.At(a.bias, 0, c))
		}
	}
}
