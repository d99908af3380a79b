package depthwise

import (
	"unsafe"

	"convoy/kernels/internal/isa"
)

// The loops of depthwise convolutions have channels in the lanes of their vectors. They read
// lines: runs of pixels under one row of the kernel. A loop loads each pixel of a line once for all
// columns of the kernel. Other kernels use the loops of one column, and a line for each tap.
//
// Steps and offsets are in bytes. internal/gen depends on the layout of the arguments.

// A depthwiseFilter is the argument of a loop that computes rows of tiles. For each channel c, row r
// and pixel q:
//
//	sum          = Σ in[lines[r][i]][q·stride+j][c] · w[i][j][c], one FMA chain from +0 over (i, j)
//	out[r][q][c] = min(high, max(low, init + sum))
//
// init is out itself with add, or else the bias, if there is one.
type depthwiseFilter struct {
	in, out       unsafe.Pointer
	lines         unsafe.Pointer // offsets from in
	weights, bias unsafe.Pointer // weights is [vector][i][j][lanes]

	channels, whole    uintptr // in bytes: all, and those that fill vectors; only out may end within a vector
	rows, tiles, depth uintptr // at least 1 each; depth is the number of i
	inPixel, inTile    uintptr
	outPixel, outSkip  uintptr // outSkip is from the end of a row's tiles to the next row
	linesRow, vector   uintptr // from row to row in lines, and from vector to vector in weights
	add, bounded       uintptr // 0 or 1; without bounded, low and high do not apply
	low, high          float32
	fetch              unsafe.Pointer // a strips.LineFetch
}

// A depthwiseSums is the argument of a loop that continues the FMA chains of the gradients of one
// vector of channels. For each row r and then each pixel q:
//
//	sums[i][j][c] += gy[gyLines[r]][q][c] · x[lines[r][i]][q·stride+j][c]
//	bias[c]       += gy[gyLines[r]][q][c]
type depthwiseSums struct {
	x, gy          unsafe.Pointer
	lines, gyLines unsafe.Pointer // offsets from x and gy
	sums, bias     unsafe.Pointer

	rows, pixels    uintptr // at least 1 each
	xPixel, gyPixel uintptr
	xBack           uintptr // (stride − columns)·xPixel
	linesRow        uintptr
	fetch           unsafe.Pointer // a strips.LineFetch
}

// A pixelFetch is the argument of a loop that prefetches the first cache lines of some pixels into the
// second-level cache.
type pixelFetch struct{ at, pitch, pixels, lines uintptr }

const (
	maxColumns = 11
	MaxStride  = 2
	MaxTile    = 8
	MaxLines   = 5
)

// depthwiseLoops are the loops of one number of columns and one stride.
type depthwiseLoops struct {
	filter    [MaxTile + 1]func(a *depthwiseFilter) // by the pixels of a tile
	sums      [MaxLines + 1]func(a *depthwiseSums)  // by the lines that they sum
	mostLines int                                   // of sums, as the registers allow
}

type depthwiseVectors struct {
	lanes       int
	fetchPixels func(a *pixelFetch)
	depthwise   [maxColumns + 1][MaxStride + 1]depthwiseLoops
}

// A lineShape says how the loops take a kernel's row of some columns with a stride.
type lineShape struct {
	*depthwiseLoops
	columns, stride int // of the loops
	lines           int // of a kernel's row
	step            int // pixels of the map from one pixel of a line to the next
}

// lineShape returns the shape for the loops of filters, or for those of sums.
func (v *depthwiseVectors) lineShape(columns, stride int, sums bool) lineShape {
	if columns <= maxColumns && stride <= MaxStride {
		if loops := &v.depthwise[columns][stride]; loops.mostLines > 0 || loops.filter[1] != nil && !sums {
			return lineShape{loops, columns, stride, 1, 1}
		}
	}
	return lineShape{&v.depthwise[1][1], 1, 1, columns, stride}
}

var loops = isa.Table[depthwiseVectors]{isa.Generic: genericDepthwise()}

// wholeRow returns up to how many floats of a step tasks take all channels. It is 0 unless the
// loops advance a strips.LineFetch, which needs whole rows.
func wholeRow() int {
	if isa.Active == isa.AVX2 || isa.Active == isa.AVX512 {
		return 24 << 10
	}
	return 0
}

func genericDepthwise() depthwiseVectors {
	v := depthwiseVectors{lanes: 1, fetchPixels: func(*pixelFetch) {}}
	for columns := range uintptr(maxColumns + 1) {
		for stride := range uintptr(MaxStride + 1) {
			loops := &v.depthwise[columns][stride]
			for pixels := range uintptr(MaxTile + 1) {
				loops.filter[pixels] = func(a *depthwiseFilter) { a.compute(columns, stride, pixels) }
			}
			loops.mostLines = MaxLines
			for lines := range uintptr(MaxLines + 1) {
				loops.sums[lines] = func(a *depthwiseSums) { a.compute(columns, stride, lines) }
			}
		}
	}
	return v
}

// lineOffset returns offset i of the row of a table that begins some bytes after lines.
func lineOffset(lines unsafe.Pointer, bytes, i uintptr) uintptr {
	return *(*uintptr)(unsafe.Add(lines, bytes+i*unsafe.Sizeof(i)))
}

func (a *depthwiseFilter) compute(columns, stride, tile uintptr) {
	for c := range a.channels / 4 {
		for r := range a.rows {
			for q := range a.tiles * tile {
				var sum float32
				for i := range a.depth {
					line := lineOffset(a.lines, r*a.linesRow, i)
					for j := range columns {
						sum = isa.FMA(*isa.At(a.in, line+(q*stride+j)*a.inPixel, int(c)), *isa.At(a.weights, c*a.vector, int(i*columns+j)), sum)
					}
				}
				a.finish(isa.At(a.out, (r*a.tiles*tile+q)*a.outPixel+r*a.outSkip, int(c)), int(c), sum)
			}
		}
	}
}

func (a *depthwiseFilter) finish(out *float32, c int, sum float32) {
	if a.add != 0 {
		sum += *out
	} else if a.bias != nil {
		sum += *isa.At(a.bias, 0, c)
	}
	if a.bounded != 0 && a.low > sum {
		sum = a.low
	}
	if a.bounded != 0 && a.high < sum {
		sum = a.high
	}
	*out = sum
}

func (a *depthwiseSums) compute(columns, stride, lines uintptr) {
	for r := range a.rows {
		for q := range a.pixels {
			g := *isa.At(a.gy, lineOffset(a.gyLines, 0, r)+q*a.gyPixel, 0)
			*isa.At(a.bias, 0, 0) += g
			for i := range lines {
				line := lineOffset(a.lines, r*a.linesRow, i)
				for j := range columns {
					sum := isa.At(a.sums, 0, int(i*columns+j))
					*sum = isa.FMA(*isa.At(a.x, line+(q*stride+j)*a.xPixel, 0), g, *sum)
				}
			}
		}
	}
}
