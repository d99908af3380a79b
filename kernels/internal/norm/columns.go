package norm

import (
	"math"
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A columns is the argument of the inner loops of ChannelAffine, Normalisation
// and SqueezeExciteGate. A loop treats its feature maps as a matrix of numRows × rowLength
// floats. A column is a channel, and has its own coefficients and sums.
// internal/gen depends on the names and the layout of the fields.
type columns struct {
	operands     [numOperands]unsafe.Pointer
	rowSkipBytes [numOperands]uintptr // for each operand, the bytes between the end of a row and the next row
	// channelCoefficients points to the per-channel coefficients, such as mean,
	// scale and shift. channelSums points to the two per-channel accumulators
	// of a reduction. Each coefficient and accumulator is a separate array.
	channelCoefficients, channelSums unsafe.Pointer
	perChannelArrayStride            uintptr        // stride between the per-channel arrays within channelCoefficients and channelSums, in bytes
	numRows, rowLength               uintptr        // number of rows that the loop processes, and number of floats in each row
	leakyReLUSlope                   float32        // the negative slope of a leaky ReLU
	prefetchQueue                    unsafe.Pointer // the thread's software prefetch queue, a *strips.LineFetch
}

// setOperand points one operand of the inner loop at the address first, with
// rows that are pitch floats apart. The row length a.rowLength must already be set.
func (a *columns) setOperand(operand int, first unsafe.Pointer, pitch int) {
	a.operands[operand], a.rowSkipBytes[operand] = first, 4*(uintptr(pitch)-a.rowLength)
}

// These constants index the feature maps of a normalisation's inner loop: the
// input x, the residual input z, the gradient g and the result y. A loop writes
// only y, except that the loops of the activation's backward pass overwrite g.
// internal/gen depends on the order.
const (
	operandX = iota
	operandResidual
	operandGrad
	operandResult
	numOperands
)

// These constants index the per-channel arrays (planes) of a normalisation's
// coefficient table. The forward pass computes (x − mean)·scale + shift. The
// input gradient is g·scale + (x − mean)·inputGradSlope + inputGradOffset.
// internal/gen depends on the order.
const (
	coeffPlaneMean = iota
	coeffPlaneScale
	coeffPlaneShift
	coeffPlaneInputGradSlope
	coeffPlaneInputGradOffset
	numCoefficientPlanes
)

// A loopFormula selects what an inner loop of a normalisation computes for each
// element: the statistics, the forward result, the activation's gradient or the
// input gradient. The generated files loops_*.go use the names of its
// constants.
type loopFormula int

const (
	// formMoments is the reduction for a normalisation's mean and variance. With
	// d = x − mean, it sums d and d² for each channel.
	formMoments loopFormula = iota
	// formValue is a normalisation's forward loop: y = activation(FMA(x − mean,
	// scale, shift)).
	formValue
	// formValueOfSum is a normalisation's forward loop with a residual input z:
	// y = activation(FMA(x − mean, scale, shift) + z).
	formValueOfSum
	// formSlope is the backward loop of the activation after a normalisation. It
	// multiplies the gradient g in place by the activation's derivative, and
	// sums the new g and g·(x − mean) for each channel. For the identity
	// activation it only sums, and does not write g.
	formSlope
	// formSlopeOfSum is the backward loop of an activation whose argument
	// includes a residual input z. Like formSlope, it multiplies the gradient g
	// by the activation's derivative, and sums g and g·(x − mean).
	formSlopeOfSum
	// formInput is the loop that computes a normalisation's input gradient from
	// the gradient g: y = FMA(g, scale, FMA(x − mean, inputGradSlope,
	// inputGradOffset)).
	formInput
	// formInputAdded computes a normalisation's input gradient as formInput
	// does, but adds the gradient to the existing values of y.
	formInputAdded
	numLoopFormulas = iota
)

// withExtraAddendIf returns f if addsOperand is false. Otherwise it returns the next
// constant, which is the variant of the loop f that adds one more operand: the
// residual input, or the existing input gradient.
func (f loopFormula) withExtraAddendIf(addsOperand bool) loopFormula {
	if addsOperand {
		return f + 1
	}
	return f
}

// A channelwiseLoopTable holds one instruction set's inner loops of normalisation,
// indexed by formula and by activation. The formulas for the statistics and for
// the input gradient need only the identity activation.
type channelwiseLoopTable [numLoopFormulas][NumActivationKinds]struct {
	forRowsMultipleOf16 func(a *columns) // the loop for rows whose length is a multiple of 16 floats
	forAnyRowLength     func(a *columns) // the loop for rows of any length, which handles a partial last SIMD vector
}

var (
	columnLoops             = isa.Table[channelwiseLoopTable]{isa.Generic: genericChannelwiseLoops()}
	channelwiseArgsByThread = threads.NewLocal[columns]()
)

// channelwiseArgsOfThread returns the thread's reusable argument struct for the
// normalisation loops, with the thread's prefetch queue already set in it.
func channelwiseArgsOfThread(th *threads.Thread) *columns {
	a := channelwiseArgsByThread.Of(th)
	a.prefetchQueue = unsafe.Pointer(strips.ThreadPrefetchQueue(th))
	return a
}

func genericChannelwiseLoops() (v channelwiseLoopTable) {
	for f := range loopFormula(numLoopFormulas) {
		for kind := range ActivationKind(NumActivationKinds) {
			v[f][kind].forRowsMultipleOf16 = func(a *columns) {
				for i := range a.numRows {
					for j := range int(a.rowLength) {
						a.computeElementGeneric(f, Activation{kind, a.leakyReLUSlope}, i, j)
					}
				}
			}
			v[f][kind].forAnyRowLength = v[f][kind].forRowsMultipleOf16
		}
	}
	return v
}

// runActiveLoop runs the inner loop for the formula f and the activation kind
// on a, with the instruction set in use. It may modify the pointers and lengths
// in a.
func (a *columns) runActiveLoop(f loopFormula, kind ActivationKind) {
	loops, rest := &columnLoops.Active()[f][kind], a.rowLength%tensor.MaxVectorFloats
	switch {
	case rest == 0:
		loops.forRowsMultipleOf16(a)
	case isa.Active == isa.AVX2 && kind >= SiLU && a.rowLength > rest:
		// On AVX2, only the loop for whole vectors interleaves the long
		// instruction chains of activations such as SiLU and GELU. So that loop
		// computes all columns except the remainder of each row.
		whole := a.rowLength - rest
		a.restrictToColumns(0, whole)
		loops.forRowsMultipleOf16(a)
		a.restrictToColumns(whole, rest)
		loops.forAnyRowLength(a)
	default:
		loops.forAnyRowLength(a)
	}
}

// restrictToColumns changes the loop argument a so that the loop processes only
// n columns of each row. It advances all pointers by first columns from their
// current position.
func (a *columns) restrictToColumns(first, n uintptr) {
	for _, p := range [...]*unsafe.Pointer{&a.operands[operandX], &a.operands[operandResidual], &a.operands[operandGrad], &a.operands[operandResult], &a.channelCoefficients, &a.channelSums} {
		if *p != nil {
			*p = unsafe.Add(*p, 4*first)
		}
	}
	for i := range a.rowSkipBytes {
		a.rowSkipBytes[i] += 4 * (a.rowLength - n)
	}
	a.rowLength = n
}

// computeElementGeneric computes the loop formula f for the element in row i
// and column j, in pure Go. It is the reference for the assembly loops of
// normalisation.
func (a *columns) computeElementGeneric(f loopFormula, activation Activation, i uintptr, j int) {
	value := func(m int) *float32 { return isa.Float32At(a.operands[m], i*(4*a.rowLength+a.rowSkipBytes[m]), j) }
	coefficient := func(plane uintptr) float32 {
		return *isa.Float32At(a.channelCoefficients, plane*a.perChannelArrayStride, j)
	}
	d := *value(operandX) - coefficient(coeffPlaneMean)
	sum := func(v float32) {
		*isa.Float32At(a.channelSums, 0, j) += v
		products := isa.Float32At(a.channelSums, a.perChannelArrayStride, j)
		*products = isa.FMA(v, d, *products)
	}
	u := isa.FMA(d, coefficient(coeffPlaneScale), coefficient(coeffPlaneShift))
	if f == formValueOfSum || f == formSlopeOfSum {
		u += *value(operandResidual)
	}
	switch f {
	case formMoments:
		sum(d)
	case formValue, formValueOfSum:
		*value(operandResult) = activation.apply(u)
	case formSlope, formSlopeOfSum:
		g := activation.backward(u, *value(operandGrad))
		sum(g)
		if activation.Kind != Identity {
			*value(operandGrad) = g
		}
	default:
		g := isa.FMA(*value(operandGrad), coefficient(coeffPlaneScale), isa.FMA(d, coefficient(coeffPlaneInputGradSlope), coefficient(coeffPlaneInputGradOffset)))
		if f == formInputAdded {
			g += *value(operandResult)
		}
		*value(operandResult) = g
	}
}

// A multiPixelRowLayout says how the normalisation loops view NHWC feature maps as a
// matrix. It puts several adjacent pixels into one row, so that a row consists
// of whole SIMD vectors, and of enough vectors to hide the latency of the sums.
// It depends only on the number of channels, and determines the reduction
// order.
type multiPixelRowLayout struct {
	numChannels  int
	pixelsPerRow int
	// perChannelArrayStride is the stride between the per-channel arrays of a table of
	// coefficients or sums, in floats. It is the length of a row plus a gap, so
	// that the arrays do not share cache sets.
	perChannelArrayStride int
	// pixelsPerBlock is the number of pixels that one task processes. Each such
	// block of pixels has its own float32 partial sums, so the value affects the
	// results' bits.
	pixelsPerBlock int
}

func newMultiPixelRowLayout(channels int) multiPixelRowLayout {
	f := multiPixelRowLayout{numChannels: channels, pixelsPerRow: 1}
	for f.floatsPerRow()%tensor.MaxVectorFloats != 0 || f.floatsPerRow() < 4*tensor.MaxVectorFloats {
		f.pixelsPerRow++
	}
	f.perChannelArrayStride = f.floatsPerRow() + tensor.MaxVectorFloats
	f.pixelsPerBlock = f.pixelsPerRow * min(max(4*threads.TaskFloats/f.floatsPerRow(), split.MaxKBlockSize/4), split.MaxKBlockSize)
	return f
}

// ReductionOrder returns the order of the per-channel sums over feature maps with the given number of
// channels. A sum is cut into blocks of rowsPerBlock rows, and a row has pixelsPerRow adjacent pixels. Each
// position in a row has its own float32 sum in each block.
func ReductionOrder(channels int) (pixelsPerRow, rowsPerBlock int) {
	layout := newMultiPixelRowLayout(channels)
	return layout.pixelsPerRow, layout.pixelsPerBlock / layout.pixelsPerRow
}

func (layout multiPixelRowLayout) floatsPerRow() int { return layout.numChannels * layout.pixelsPerRow }

// numPixelBlocks returns how many blocks of pixelsPerBlock pixels are needed to
// cover the given number of pixels. Each block is one task.
func (layout multiPixelRowLayout) numPixelBlocks(pixels int) int {
	return (pixels + layout.pixelsPerBlock - 1) / layout.pixelsPerBlock
}

// coefficientPlane returns one per-channel array of a coefficient table, such
// as the means or the scales. The result has one element for each channel.
func (layout multiPixelRowLayout) coefficientPlane(table []float32, plane int) []float32 {
	return table[plane*layout.perChannelArrayStride:][:layout.numChannels]
}

// repeatCoeffsForEachRowPixel repeats per-channel coefficients for each pixel of a row,
// because the inner loops process several adjacent pixels as one row. It does
// so for the table's arrays from firstPlane to lastPlane, inclusive.
func (layout multiPixelRowLayout) repeatCoeffsForEachRowPixel(table []float32, firstPlane, lastPlane int) {
	for plane := firstPlane; plane <= lastPlane; plane++ {
		for pixel := 1; pixel < layout.pixelsPerRow; pixel++ {
			copy(table[plane*layout.perChannelArrayStride+pixel*layout.numChannels:], layout.coefficientPlane(table, plane))
		}
	}
}

// A channelwisePass describes one pass over feature maps with per-channel
// coefficients: the formula, the activation, the operands and the coefficient
// table. Operands that the formula does not use may be empty.
type channelwisePass struct {
	multiPixelRowLayout
	formula      loopFormula
	activation   Activation
	operands     [numOperands]tensor.Maps
	coefficients []float32
}

// isReduction reports whether the pass accumulates per-channel sums, either for
// the statistics or for the backward pass.
func (p *channelwisePass) isReduction() bool {
	return p.formula == formMoments || p.formula == formSlope || p.formula == formSlopeOfSum
}

// runPixels runs the pass over the pixels [low, high), with per-channel sums
// that start at zero. sums has room for the two arrays of sums, or is nil if
// the pass is not a reduction.
func (p *channelwisePass) runPixels(th *threads.Thread, low, high int, sums []float32) {
	clear(sums)
	p.runPixelsAccumulating(th, low, high, sums)
}

// runPixelsAccumulating runs the pass over the pixels [low, high), and adds to
// the existing per-channel sums. low must be the first pixel of a row of the
// multiPixelRowLayout, so that each pixel adds to its usual accumulators.
func (p *channelwisePass) runPixelsAccumulating(th *threads.Thread, low, high int, sums []float32) {
	a, dense := channelwiseArgsOfThread(th), true
	for _, m := range p.operands {
		dense = dense && (m.V == nil || m.Pitch == p.numChannels)
	}
	n := high - low
	switch {
	case dense:
		rest := n % p.pixelsPerRow
		p.runRows(a, strips.Strip{FirstPixel: low, NumPixels: n / p.pixelsPerRow, NumChannels: p.floatsPerRow()}, p.pixelsPerRow, sums)
		p.runRows(a, strips.Strip{FirstPixel: high - rest, NumPixels: 1, NumChannels: rest * p.numChannels}, 0, sums)
	case p.isReduction():
		for i := range p.pixelsPerRow {
			p.runRows(a, strips.Strip{FirstPixel: low + i, NumPixels: (n - i + p.pixelsPerRow - 1) / p.pixelsPerRow, FirstChannel: i * p.numChannels, NumChannels: p.numChannels}, p.pixelsPerRow, sums)
		}
	default:
		p.runRows(a, strips.Strip{FirstPixel: low, NumPixels: n, NumChannels: p.numChannels}, 1, nil)
	}
	*a = columns{}
}

// runRows calls the pass's inner loop once, on s.NumPixels rows of
// s.NumChannels floats. The first row begins at channel 0 of pixel
// s.FirstPixel, and the rows are pixelStep pixels apart. The loop accumulates
// into sums from column s.FirstChannel on.
func (p *channelwisePass) runRows(a *columns, s strips.Strip, pixelStep int, sums []float32) {
	if s.NumPixels*s.NumChannels == 0 {
		return
	}
	*a = columns{channelCoefficients: unsafe.Pointer(&p.coefficients[0]), perChannelArrayStride: uintptr(4 * p.perChannelArrayStride), numRows: uintptr(s.NumPixels), rowLength: uintptr(s.NumChannels), leakyReLUSlope: p.activation.Slope, prefetchQueue: a.prefetchQueue}
	if sums != nil {
		a.channelSums = unsafe.Pointer(&sums[s.FirstChannel])
	}
	for i := range p.operands {
		if m := &p.operands[i]; m.V != nil {
			a.setOperand(i, m.Address(s.FirstPixel, 0), pixelStep*m.Pitch)
		}
	}
	a.runActiveLoop(p.formula, p.activation.Kind)
}

// checkOperandSizes panics unless the pass's input x, and each other operand
// that is not empty, is large enough for the given number of pixels. op names
// the operation in the message.
func (p *channelwisePass) checkOperandSizes(op string, pixels int) {
	for i, name := range [...]string{"x", "z", "gy", "the result"} {
		if m := p.operands[i]; m.V != nil || i == operandX {
			m.CheckSize(op, name, pixels, p.numChannels)
		}
	}
}

// momentsPass returns the pass that computes the per-channel sums of x − mean
// and of its square, from which the mean and the variance of x follow.
func (layout multiPixelRowLayout) momentsPass(x tensor.Maps) channelwisePass {
	return channelwisePass{multiPixelRowLayout: layout, formula: formMoments, operands: [numOperands]tensor.Maps{x}}
}

// forwardPass returns the pass that computes y = activation((x − mean)·scale +
// shift + z). The residual input z may be empty.
func (layout multiPixelRowLayout) forwardPass(activation Activation, x, z, y tensor.Maps) channelwisePass {
	return channelwisePass{multiPixelRowLayout: layout, formula: formValue.withExtraAddendIf(z.V != nil), activation: activation, operands: [numOperands]tensor.Maps{x, z, {}, y}}
}

// backwardPasses returns the two passes of a normalisation's backward
// computation. activationGrad multiplies the output gradient gy in place by the
// activation's derivative, and computes per-channel sums. inputGrad then writes
// the input gradient to gx, or adds it to gx if add is true.
func (layout multiPixelRowLayout) backwardPasses(activation Activation, x, z, gy, gx tensor.Maps, add bool) (activationGrad, inputGrad channelwisePass) {
	return channelwisePass{multiPixelRowLayout: layout, formula: formSlope.withExtraAddendIf(z.V != nil), activation: activation, operands: [numOperands]tensor.Maps{x, z, gy}},
		channelwisePass{multiPixelRowLayout: layout, formula: formInput.withExtraAddendIf(add), operands: [numOperands]tensor.Maps{x, {}, gy, gx}}
}

// An Activation is an activation function that is fused into the last pass of a
// normalisation. The backward pass computes the derivative from the
// activation's input u, not from its output.
type Activation struct {
	Kind ActivationKind
	// Slope is the factor by which a leaky ReLU multiplies negative inputs. The
	// other activations ignore it.
	Slope float32
}

// ActivationKind selects the function of an Activation, such as ReLU or GELU.
// internal/gen depends on the order of its constants.
type ActivationKind uint8

// These are the activation functions that a normalisation can fuse. Their
// values must equal those of kernels.FusedKind, which documents their formulas.
const (
	Identity ActivationKind = iota
	ReLU
	ReLU6
	LeakyReLU
	SiLU
	GELU
	GELUTanh
	HardSigmoid
	HardSwish
	NumActivationKinds = iota
)

// ClampBounds returns the lower and upper bound with which the epilogue of a GEMM
// micro-kernel computes the activation. A high of 0 means no upper bound. ok is
// true only for the identity, ReLU and ReLU6. For other activations, the bounds
// clamp nothing.
func (a Activation) ClampBounds() (low, high float32, ok bool) {
	switch a.Kind {
	case ReLU:
		return 0, 0, true
	case ReLU6:
		return 0, 6, true
	}
	return tensor.NoClampMin, 0, a.Kind == Identity
}

// apply returns the value of the activation function for the input u.
func (a Activation) apply(u float32) float32 {
	switch a.Kind {
	case Identity:
		return u
	case ReLU:
		return elementwise.ReLUForward(u, 0)
	case ReLU6:
		if 6 < u {
			return 6
		}
		return elementwise.ReLUForward(u, 0)
	case LeakyReLU:
		return a.backward(u, u)
	}
	gate, _ := a.gateAndDerivative(u)
	if a.Kind == HardSigmoid {
		return gate
	}
	return u * gate
}

// backward returns the output gradient g multiplied by the activation's
// derivative at the input u.
func (a Activation) backward(u, g float32) float32 {
	switch a.Kind {
	case Identity:
		return g
	case ReLU:
		return elementwise.ReLUBackward(u, g)
	case ReLU6:
		return elementwise.ReLUBackward(6-u, elementwise.ReLUBackward(u, g))
	case LeakyReLU:
		if u > 0 {
			return g
		}
		return float32(a.Slope * g)
	}
	gate, slope := a.gateAndDerivative(u)
	if a.Kind == HardSigmoid {
		return float32(g * slope)
	}
	return float32(g * isa.FMA(u, slope, gate))
}

// gateAndDerivative returns gate(u) and its derivative, for an activation of
// the form u·gate(u): SiLU, GELU or hard swish. For the hard sigmoid, gate(u)
// is the activation itself.
func (a Activation) gateAndDerivative(u float32) (gate, derivative float32) {
	switch a.Kind {
	case SiLU:
		gate = elementwise.SigmoidForward(u, 0)
		return gate, gate * (1 - gate)
	case HardSigmoid, HardSwish:
		if u > -3 && u < 3 {
			derivative = hardSigmoidSlope
		}
		return float32(Activation{Kind: ReLU6}.apply(u+3) * hardSigmoidSlope), derivative
	case GELUTanh:
		square := float32(u * u)
		gate = elementwise.SigmoidForward(float32(u*isa.FMA(geluTanhCubicCoefficient, square, geluTanhLinearCoefficient)), 0)
		return gate, float32(gate*(1-gate)) * isa.FMA(3*geluTanhCubicCoefficient, square, geluTanhLinearCoefficient)
	}
	return NormalCDFAndDensity(u)
}

const hardSigmoidSlope = 1.0 / 6

// These are the constants of GELU's tanh approximation, which is computed as
// u·sigmoid(linear·u + cubic·u³).
const (
	geluTanhLinearCoefficient = 2 * math.Sqrt2 / math.SqrtPi
	geluTanhCubicCoefficient  = 0.044715 * geluTanhLinearCoefficient
)

// These are the constants of NormalCDFAndDensity. The tail of the distribution is its density times a
// polynomial in 1/(1 + normalTailScale·|u|), with the coefficients normalTailCoeff1 to normalTailCoeff5.
const (
	normalDensityMinExponent = -40
	normalDensityAtZero      = 1 / (math.Sqrt2 * math.SqrtPi)

	normalTailScale  = 0.2316419
	normalTailCoeff1 = 0.319381530
	normalTailCoeff2 = -0.356563782
	normalTailCoeff3 = 1.781477937
	normalTailCoeff4 = -1.821255978
	normalTailCoeff5 = 1.330274429
)

// NormalCDFAndDensity returns the cumulative distribution function and the density of the
// standard normal distribution at u. It uses formula 26.2.17 of Abramowitz and
// Stegun, "Handbook of Mathematical Functions", 1964, whose error is below
// 7.5e-8. Beyond ±8.9 it returns a density of 0, so that no subnormal numbers
// slow down later layers.
func NormalCDFAndDensity(u float32) (distribution, density float32) {
	if exponent := float32(float32(u*u) * -0.5); exponent > normalDensityMinExponent {
		scale, p := elementwise.ExpAsPowerOfTwoAndExpm1(exponent)
		density = isa.FMA(p, scale, scale) * normalDensityAtZero
	}
	t := 1 / isa.FMA(elementwise.Abs(u), normalTailScale, 1)
	p := float32(normalTailCoeff5)
	for _, b := range [...]float32{normalTailCoeff4, normalTailCoeff3, normalTailCoeff2, normalTailCoeff1} {
		p = isa.FMA(p, t, b)
	}
	tail := float32(float32(p*t) * density)
	if u > 0 {
		return 1 - tail, density
	}
	return tail, density
}

// ActivationConstants returns the constants of the fused activations by the names of their macros in the
// GPU's kernels.
func ActivationConstants() map[string]any {
	return map[string]any{
		"FUSED_IDENTITY": Identity, "FUSED_RELU": ReLU, "FUSED_RELU6": ReLU6, "FUSED_LEAKY": LeakyReLU, "FUSED_SILU": SiLU,
		"FUSED_GELU": GELU, "FUSED_GELU_TANH": GELUTanh, "FUSED_HARD_SIGMOID": HardSigmoid, "FUSED_HARD_SWISH": HardSwish,
		"HARD_SIGMOID_SLOPE": float32(hardSigmoidSlope),
		"GELU_TANH_LINEAR":   float32(geluTanhLinearCoefficient), "GELU_TANH_CUBIC": float32(geluTanhCubicCoefficient),
		"GELU_TANH_CUBIC_TIMES_3":     float32(3 * geluTanhCubicCoefficient),
		"NORMAL_DENSITY_MIN_EXPONENT": float32(normalDensityMinExponent), "NORMAL_DENSITY_AT_ZERO": float32(normalDensityAtZero),
		"NORMAL_TAIL_SCALE": float32(normalTailScale), "NORMAL_TAIL_COEFF1": float32(normalTailCoeff1),
		"NORMAL_TAIL_COEFF2": float32(normalTailCoeff2), "NORMAL_TAIL_COEFF3": float32(normalTailCoeff3),
		"NORMAL_TAIL_COEFF4": float32(normalTailCoeff4), "NORMAL_TAIL_COEFF5": float32(normalTailCoeff5),
	}
}
