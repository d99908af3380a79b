package winograd

import (
	"cmp"
	"strconv"
	"unsafe"

	"convoy/kernels/internal/isa"
)

// A transform is the argument of a two-dimensional Winograd transform kernel.
// For each of channelsDiv16·16 channels, the kernel transforms a square of
// values with a one-dimensional transform f, first each column and then each
// row:
//
//	v[i][j]   = src at i·srcRowStride + j·srcColumnStride
//	column j: w[·][j] = f(v[·][j])
//	row i:    u[i][·] = f(w[i][·])
//	dst at i·dstRowStride + j·dstColumnStride = max(clampMin, addend at i·addendRowStride + j·addendColumnStride + u[i][j])
//
// Only Outputs2 and Outputs4 use addend and clampMin, and addend may be nil for
// none. Before the maximum, they also add the residual input at
// i·residualRowStride + j·residualColumnStride, unless residual is nil. Strides
// are in bytes, and the channels are contiguous.
//
// Bit i of outOfBoundsBits says that row i lies outside of the image, and bit
// 8+j says the same of column j. At these positions, Outputs2 and Outputs4 do
// not access dst, addend or residual, and Inputs6, Kernel2 and Kernel4 use
// zeros instead of src. For the other kinds of transform, outOfBoundsBits must
// be 0.
//
// internal/gen depends on the names and the layout of this struct.
type transform struct {
	src                                     unsafe.Pointer
	srcRowStride, srcColumnStride           uintptr
	dst                                     unsafe.Pointer
	dstRowStride, dstColumnStride           uintptr
	addend                                  unsafe.Pointer
	addendRowStride, addendColumnStride     uintptr
	residual                                unsafe.Pointer
	residualRowStride, residualColumnStride uintptr
	// scratch points to columnPassScratchFloats floats, for the results of the
	// transform's column pass.
	scratch   unsafe.Pointer
	constants *winogradConstants
	// channelsDiv16 is the number of channels to transform, divided by 16. It
	// is at least 1, unless numTailChannels is set.
	channelsDiv16 uintptr
	// numTailChannels is 0, or a number of channels below 16 that the kernel
	// transforms instead of channelsDiv16·16. It serves the last channels of an
	// output. Only Outputs2 and Outputs4 support it.
	numTailChannels uintptr
	// outOfBoundsBits is a bit mask of the tile's rows (from bit 0) and columns
	// (from bit 8) that lie outside of the image.
	outOfBoundsBits uintptr
	// srcByteOffset is a byte offset that the kernel adds to src. It lets src
	// remain a valid Go pointer when the tile begins outside of the feature
	// maps. It is 0 if the whole tile is inside the image.
	srcByteOffset uintptr
	clampMin      float32
	_             float32
}

func (t *transform) isInsideImage(row, column int) bool {
	return t.outOfBoundsBits&(1<<row|1<<(8+column)) == 0
}

// outOfBoundsMask returns a mask with one bit for each of a tile's tileSize
// rows or columns, which begin at the image position first. A bit is set if its
// position lies outside of [0, imageSize).
func outOfBoundsMask(tileSize, first, imageSize int) uintptr {
	if first >= 0 && first+tileSize <= imageSize {
		return 0
	}
	before, end := min(max(-first, 0), tileSize)&7, min(max(imageSize-first, 0), tileSize)&7
	return (1<<before - 1) | (1<<(tileSize&7) - 1<<end)
}

// columnPassScratchFloats is the size of the scratch memory in which a Winograd
// transform keeps the results of its column pass, if they do not fit in
// registers.
const columnPassScratchFloats = 36 * 16

// These constants are the kinds of Winograd transform. Each one maps inputs or
// filter taps to values at six interpolation points, or maps such values to
// outputs. The points are 0, a, −a, b, −b and ∞.
const (
	// Inputs6 is Winograd's input transform B, from six inputs to six points.
	Inputs6 = iota
	// Outputs2 to Outputs5 are Winograd's output transform A, from six points
	// to 2 to 5 outputs.
	Outputs2
	Outputs3
	Outputs4
	Outputs5
	// Kernel2 to Kernel5 are Winograd's filter transform G, from 2 to 5 taps to
	// six points.
	Kernel2
	Kernel3
	Kernel4
	Kernel5
	numTransformKinds
)

// winogradConstants holds the coefficients of the Winograd transforms, for the
// interpolation points a = 5/8 and b = 3/2. All coefficients except the
// reciprocals are exact in float32. Lavin and Gray's points 0, ±1, ±2 ("Fast
// Algorithms for Convolutional Neural Networks", 2016) have twice the rounding
// error. Barabasz et al. search for better points ("Error Analysis and
// Improving the Accuracy of Winograd Convolution", 2020). internal/gen depends
// on the layout.
type winogradConstants struct {
	// a2TimesB2, minusA2MinusB2, minusA2 and minusB2 are the entries of
	// Winograd's input transform B. For the interpolation points a and b, they
	// are a²b², −(a²+b²), −a² and −b².
	a2TimesB2, minusA2MinusB2, minusA2, minusB2 float32
	// pointA to bPow4 are the entries of Winograd's output transform A: the
	// first four powers of the interpolation points a and b.
	pointA, pointB, aSquared, bSquared, aCubed, bCubed, aPow4, bPow4 float32
	// filterCoeffAtZero is the entry of Winograd's filter transform G for the interpolation
	// point 0, which is 1/(a²b²).
	filterCoeffAtZero float32
	// filterCoeffsAtA and filterCoeffsAtB are the rows of Winograd's filter
	// transform G for the interpolation points a and b. Their entries i are aⁱ
	// / 2a²(a²−b²) and bⁱ / 2b²(b²−a²).
	filterCoeffsAtA, filterCoeffsAtB [5]float32
}

const interpolationPointA, interpolationPointB = 0.625, 1.5

var transformCoefficients = winogradConstants{
	a2TimesB2: interpolationPointA * interpolationPointA * interpolationPointB * interpolationPointB, minusA2MinusB2: -(interpolationPointA*interpolationPointA + interpolationPointB*interpolationPointB),
	minusA2: -interpolationPointA * interpolationPointA, minusB2: -interpolationPointB * interpolationPointB,
	pointA: interpolationPointA, aSquared: interpolationPointA * interpolationPointA, aCubed: interpolationPointA * interpolationPointA * interpolationPointA, aPow4: interpolationPointA * interpolationPointA * interpolationPointA * interpolationPointA,
	pointB: interpolationPointB, bSquared: interpolationPointB * interpolationPointB, bCubed: interpolationPointB * interpolationPointB * interpolationPointB, bPow4: interpolationPointB * interpolationPointB * interpolationPointB * interpolationPointB,
	filterCoeffAtZero: 1 / (interpolationPointA * interpolationPointA * interpolationPointB * interpolationPointB),
	filterCoeffsAtA:   [5]float32{filterScaleA, filterScaleA * interpolationPointA, filterScaleA * interpolationPointA * interpolationPointA, filterScaleA * interpolationPointA * interpolationPointA * interpolationPointA, filterScaleA * interpolationPointA * interpolationPointA * interpolationPointA * interpolationPointA},
	filterCoeffsAtB:   [5]float32{filterScaleB, filterScaleB * interpolationPointB, filterScaleB * interpolationPointB * interpolationPointB, filterScaleB * interpolationPointB * interpolationPointB * interpolationPointB, filterScaleB * interpolationPointB * interpolationPointB * interpolationPointB * interpolationPointB},
}

// Coefficients returns the coefficients of the transforms, by the names that the GPU's kernels use.
func Coefficients() map[string]any {
	c := &transformCoefficients
	named := map[string]any{
		"A2_TIMES_B2": c.a2TimesB2, "MINUS_A2_MINUS_B2": c.minusA2MinusB2, "MINUS_A2": c.minusA2, "MINUS_B2": c.minusB2,
		"A1": c.pointA, "A2": c.aSquared, "A3": c.aCubed, "A4": c.aPow4, "B1": c.pointB, "B2": c.bSquared, "B3": c.bCubed, "B4": c.bPow4,
		"FILTER_AT_ZERO": c.filterCoeffAtZero,
	}
	for i := range c.filterCoeffsAtA {
		named["FILTER_A"+strconv.Itoa(i)], named["FILTER_B"+strconv.Itoa(i)] = c.filterCoeffsAtA[i], c.filterCoeffsAtB[i]
	}
	return named
}

const (
	filterScaleA = 1 / (2 * interpolationPointA * interpolationPointA * (interpolationPointA*interpolationPointA - interpolationPointB*interpolationPointB))
	filterScaleB = 1 / (2 * interpolationPointB * interpolationPointB * (interpolationPointB*interpolationPointB - interpolationPointA*interpolationPointA))
)

// A transform1D is a one-dimensional Winograd transform with given numbers of
// inputs and outputs. The two arguments of its Apply method must be different
// arrays.
type transform1D struct{ NumInputs, NumOutputs int }

var Transforms1D = [numTransformKinds]transform1D{
	Inputs6:  {6, 6},
	Outputs2: {6, 2},
	Outputs3: {6, 3},
	Outputs4: {6, 4},
	Outputs5: {6, 5},
	Kernel2:  {2, 6},
	Kernel3:  {3, 6},
	Kernel4:  {4, 6},
	Kernel5:  {5, 6},
}

func (s *transform1D) Apply(in, out *[6]float32) {
	switch {
	case s.NumInputs == s.NumOutputs:
		inputTransform1D(in, out)
	case s.NumInputs > s.NumOutputs:
		outputTransform1D(in, out, s.NumOutputs)
	default:
		filterTransform1D(in, out, s.NumInputs)
	}
}

// inputTransform1D applies Winograd's input transform B to six inputs. The
// values at an interpolation point and at its negative share two terms: e has
// the even powers, and o has the odd ones.
func inputTransform1D(d, out *[6]float32) {
	c := &transformCoefficients
	out[0] = isa.FMA(d[0], c.a2TimesB2, isa.FMA(d[2], c.minusA2MinusB2, d[4]))
	out[5] = isa.FMA(d[1], c.a2TimesB2, isa.FMA(d[3], c.minusA2MinusB2, d[5]))
	e, o := isa.FMA(d[2], c.minusB2, d[4]), float32(isa.FMA(d[1], c.minusB2, d[3])*c.pointA)
	out[1], out[2] = e+o, e-o
	e, o = isa.FMA(d[2], c.minusA2, d[4]), float32(isa.FMA(d[1], c.minusA2, d[3])*c.pointB)
	out[3], out[4] = e+o, e-o
}

// outputTransform1D applies Winograd's output transform A to the values at the
// six interpolation points, and produces 2 to 5 outputs.
func outputTransform1D(d, out *[6]float32, numOutputs int) {
	c := &transformCoefficients
	ea, oa, eb, ob := d[1]+d[2], d[1]-d[2], d[3]+d[4], d[3]-d[4]
	out[0] = (d[0] + ea) + eb
	out[1] = isa.FMA(ob, c.pointB, float32(oa*c.pointA))
	out[2] = isa.FMA(eb, c.bSquared, float32(ea*c.aSquared))
	out[3] = isa.FMA(ob, c.bCubed, float32(oa*c.aCubed))
	out[4] = isa.FMA(eb, c.bPow4, float32(ea*c.aPow4))
	out[numOutputs-1] += d[5]
}

// filterTransform1D applies Winograd's filter transform G to 2 to 5 taps, and
// produces the values at the six interpolation points.
func filterTransform1D(d, out *[6]float32, numTaps int) {
	out[0] = d[0] * transformCoefficients.filterCoeffAtZero
	for p, g := range [2]*[5]float32{&transformCoefficients.filterCoeffsAtA, &transformCoefficients.filterCoeffsAtB} {
		e, o := float32(d[0]*g[0]), float32(d[1]*g[1])
		for i := 2; i < numTaps; i++ {
			if i%2 == 0 {
				e = isa.FMA(d[i], g[i], e)
			} else {
				o = isa.FMA(d[i], g[i], o)
			}
		}
		out[2*p+1], out[2*p+2] = e+o, e-o
	}
	out[5] = d[numTaps-1]
}

var loops = isa.Table[isaKernels]{isa.Generic: {transforms: genericTransforms()}}

func genericTransforms() (f [numTransformKinds]func(t *transform)) {
	for kind := range f {
		f[kind] = func(t *transform) {
			for lane := range int(cmp.Or(t.numTailChannels, 16*t.channelsDiv16)) {
				genericTransform(t, kind, lane)
			}
		}
	}
	return f
}

func genericTransform(t *transform, kind, channel int) {
	s, output := &Transforms1D[kind], kind == Outputs2 || kind == Outputs4
	var v, w [6][6]float32 // the source and the column pass's result, as [column][row]
	var out [6]float32
	for j := range s.NumInputs {
		for i := range s.NumInputs {
			if output || t.isInsideImage(i, j) {
				v[j][i] = *isa.Float32At(t.src, t.srcByteOffset+uintptr(i)*t.srcRowStride+uintptr(j)*t.srcColumnStride, channel)
			}
		}
		s.Apply(&v[j], &w[j])
	}
	for i := range s.NumOutputs {
		var row [6]float32
		for j := range s.NumInputs {
			row[j] = w[j][i]
		}
		s.Apply(&row, &out)
		for j, u := range out[:s.NumOutputs] {
			if output {
				if !t.isInsideImage(i, j) {
					continue
				}
				if t.addend != nil {
					u = *isa.Float32At(t.addend, uintptr(i)*t.addendRowStride+uintptr(j)*t.addendColumnStride, channel) + u
				}
				if t.residual != nil {
					u += *isa.Float32At(t.residual, uintptr(i)*t.residualRowStride+uintptr(j)*t.residualColumnStride, channel)
				}
				if t.clampMin > u {
					u = t.clampMin
				}
			}
			*isa.Float32At(t.dst, uintptr(i)*t.dstRowStride+uintptr(j)*t.dstColumnStride, channel) = u
		}
	}
}
