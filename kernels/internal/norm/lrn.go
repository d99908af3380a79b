package norm

import (
	"math"
	"unsafe"

	"convoy/internal/numeric/fmath"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

// LRN holds the parameters of local response normalisation across channels: y =
// x / (K + Alpha/Size · Σ x²)^Beta. It has the same fields as kernels.LRN.
type LRN struct {
	// Size is the number of neighbouring channels whose squares local response
	// normalisation sums for each value.
	Size           int
	Alpha, Beta, K float32
}

// SquareRootsBeta is AlexNet's exponent Beta, whose power is computed from two square roots.
const SquareRootsBeta = 0.75

// AlphaOverSize returns the factor of the sum of squares in the denominator.
func (l LRN) AlphaOverSize() float32 { return l.Alpha / float32(l.Size) }

// CrossChannelGradScale returns −2·Alpha·Beta/Size, the factor of the cross-channel term in the input gradient.
func (l LRN) CrossChannelGradScale() float32 { return -2 * float32(l.Alpha*l.Beta) / float32(l.Size) }

// An lrnJob is the thread pool job of local response normalisation, forward or
// backward. Each task computes a range of pixels. In the backward pass, yOrGx
// receives the input gradient; in the forward pass, gy is empty.
type lrnJob struct {
	params                 LRN
	numPixels, numChannels int
	x, gy, yOrGx           tensor.Maps
	pixelsPerTask          int
}

var (
	lrnJobByThread  = threads.NewLocal[lrnJob]()
	lrnArgsByThread = threads.NewLocal[channels]()
)

// RunLRN computes local response normalisation on the thread pool. If the
// output gradient gy is empty, it writes the normalised x to y. Otherwise it
// runs the backward pass, and writes the gradient of x to y.
func RunLRN(p *threads.Pool, l LRN, pixels, numChannels int, x, gy, y tensor.Maps) {
	if numChannels < 1 {
		panic("kernels: normalisation of no channels")
	}
	j := lrnJobByThread.Of(p.Caller())
	*j = lrnJob{params: l, numPixels: pixels, numChannels: numChannels, x: x, gy: gy, yOrGx: y, pixelsPerTask: max(1, threads.TaskFloats/2/numChannels)}
	p.Reserve(numLRNScratchRows * j.scratchRowFloats())
	p.Run((j.numPixels+j.pixelsPerTask-1)/j.pixelsPerTask, j)
	*j = lrnJob{}
}

// paddedChannels returns the number of channels, rounded up to a multiple of 16
// so that they fill whole SIMD vectors.
func (j *lrnJob) paddedChannels() int { return tensor.RoundUp16(j.numChannels) }

// scratchRowFloats returns the length of one scratch row of local response
// normalisation. A row holds the channels of one pixel, with enough zeros
// before and after them for the sliding window over the channels.
func (j *lrnJob) scratchRowFloats() int {
	return j.paddedChannels() + tensor.RoundUp16(2*j.windowSize())
}

// windowSize returns the number of channels in each sum of local response
// normalisation. It is the parameter Size, limited to twice the padded number
// of channels, because a larger window would only add zeros.
func (j *lrnJob) windowSize() int { return min(j.params.Size, 2*j.paddedChannels()) }

// numLRNScratchRows is the number of per-channel scratch rows of local response
// normalisation. The rows hold the input x, the output gradient gy, the result,
// and the backward pass's two intermediate terms, channels.crossChannelTerms
// and channels.directGradTerms.
const numLRNScratchRows = 5

func (j *lrnJob) Do(th *threads.Thread, task int) {
	scratch := th.Space(numLRNScratchRows * j.scratchRowFloats())
	clear(scratch)
	var rows [numLRNScratchRows][]float32
	for i := range rows {
		rows[i] = tensor.NthSlice(scratch, i, j.scratchRowFloats())
	}
	a := lrnArgsByThread.Of(th)
	low := task * j.pixelsPerTask
	for i := low; i < min(low+j.pixelsPerTask, j.numPixels); i++ {
		j.computePixel(a, &rows, i)
	}
}

// computePixel computes local response normalisation, or its gradient, for all
// channels of pixel i. The inner loops process whole SIMD vectors. If the
// channels do not fill these vectors, the loops work on copies that are padded
// with zeros.
func (j *lrnJob) computePixel(a *channels, rows *[numLRNScratchRows][]float32, i int) {
	size := j.windowSize()
	copy(rows[0][size:], j.x.V[i*j.x.Pitch:][:j.numChannels])
	*a = channels{
		x: unsafe.Pointer(&rows[0][size]), xWindowStart: unsafe.Pointer(&rows[0][size-size/2]),
		crossChannelTerms: unsafe.Pointer(&rows[3][size]), crossChannelWindowStart: unsafe.Pointer(&rows[3][size-(size-1)/2]),
		directGradTerms: unsafe.Pointer(&rows[4][0]),
		numChannels:     j.paddedChannels(), channelWindowSize: size,
		alphaOverSize: j.params.AlphaOverSize(), biasK: j.params.K, crossChannelGradScale: j.params.CrossChannelGradScale(),
		lrnParams: &j.params,
	}
	y := j.yOrGx.V[i*j.yOrGx.Pitch:][:j.numChannels]
	a.result = unsafe.Pointer(&y[0])
	if j.numChannels != j.paddedChannels() {
		a.result = unsafe.Pointer(&rows[2][0])
	}
	loops := lrnLoops.Active()
	if j.params.Beta != SquareRootsBeta {
		loops = &lrnLoops[isa.Generic]
	}
	if j.gy.V != nil {
		gy := j.gy.V[i*j.gy.Pitch:][:j.numChannels]
		if j.numChannels != j.paddedChannels() {
			copy(rows[1], gy)
			gy = rows[1]
		}
		a.outputGrad = unsafe.Pointer(&gy[0])
		loops[lrnGradients](a)
		loops[lrnBackward](a)
	} else {
		loops[lrnForward](a)
	}
	if j.numChannels != j.paddedChannels() {
		copy(y, rows[2])
	}
}

// A channels is the argument of an inner loop of local response normalisation
// (LRN), which computes numChannels channels of one pixel in whole SIMD
// vectors. Below, d is the base of the denominator, K + Alpha/Size · Σ x².
// internal/gen depends on the names and the layout of the fields.
type channels struct {
	// x points to channel 0 of the LRN's input. xWindowStart points to the
	// start of channel 0's sliding window over the channels, which lies in the
	// zero padding before x.
	x, xWindowStart    unsafe.Pointer
	outputGrad, result unsafe.Pointer
	// crossChannelTerms points to the terms outputGrad·x/d^(Beta+1) that the
	// LRN's backward pass sums over neighbouring channels, where d^Beta is the
	// LRN's denominator. crossChannelWindowStart points to the start of channel
	// 0's window over them.
	crossChannelTerms, crossChannelWindowStart unsafe.Pointer
	// directGradTerms points to the first term of the LRN's input gradient:
	// outputGrad divided by the LRN's denominator.
	directGradTerms       unsafe.Pointer
	numChannels           int     // number of channels that the LRN loop computes, a multiple of 16
	channelWindowSize     int     // number of neighbouring channels in each of the LRN's sums
	alphaOverSize         float32 // Alpha/Size, the factor of the sum of squares in the LRN's denominator
	biasK                 float32 // K, the additive constant in the LRN's denominator
	crossChannelGradScale float32 // −2·Alpha·Beta/Size, the factor of the cross-channel term in the LRN's input gradient
	// lrnParams gives the generic Go loops the LRN's exponent Beta. The assembly
	// assumes a Beta of 0.75.
	lrnParams *LRN
}

// These constants index the inner loops of local response normalisation in an
// lrnLoopTable.
const (
	// lrnForward is the loop that computes the output of local response normalisation.
	lrnForward = iota
	// lrnGradients is the first backward loop of local response normalisation.
	// It computes the per-channel terms r and q, which lrnBackward combines into
	// the input gradient.
	lrnGradients
	// lrnBackward is the second backward loop of local response normalisation.
	// It sums the terms r over neighbouring channels, and writes the input
	// gradient to y.
	lrnBackward
	numLRNLoops
)

// An lrnLoopTable holds one instruction set's inner loops of local response
// normalisation. The assembly loops support only the exponent Beta = 0.75.
type lrnLoopTable [numLRNLoops]func(a *channels)

var lrnLoops = isa.Table[lrnLoopTable]{isa.Generic: {
	lrnForward: func(a *channels) {
		for c := range a.numChannels {
			_, power := a.lrnDenominator(c)
			*isa.Float32At(a.result, 0, c) = *isa.Float32At(a.x, 0, c) / power
		}
	},
	lrnGradients: func(a *channels) {
		for c := range a.numChannels {
			d, power := a.lrnDenominator(c)
			gy := *isa.Float32At(a.outputGrad, 0, c)
			*isa.Float32At(a.crossChannelTerms, 0, c) = float32(gy*(*isa.Float32At(a.x, 0, c)/power)) / d
			*isa.Float32At(a.directGradTerms, 0, c) = gy / power
		}
	},
	lrnBackward: func(a *channels) {
		for c := range a.numChannels {
			var sum float32
			for i := range a.channelWindowSize {
				sum += *isa.Float32At(a.crossChannelWindowStart, 0, c+i)
			}
			*isa.Float32At(a.result, 0, c) = isa.FMA(float32(a.crossChannelGradScale**isa.Float32At(a.x, 0, c)), sum, *isa.Float32At(a.directGradTerms, 0, c))
		}
	},
}}

// lrnDenominator returns d = K + Alpha/Size · Σ x², summed over the neighbours
// of channel c, and d^Beta, by which local response normalisation divides that
// channel.
func (a *channels) lrnDenominator(c int) (d, power float32) {
	var sum float32
	for i := range a.channelWindowSize {
		v := *isa.Float32At(a.xWindowStart, 0, c+i)
		sum = isa.FMA(v, v, sum)
	}
	d = isa.FMA(a.alphaOverSize, sum, a.biasK)
	return d, a.lrnParams.PowerOfBeta(d)
}

// PowerOfBeta returns d raised to the exponent Beta of the local response
// normalisation. For a Beta of 0.75 it computes √d·√√d, as the assembly does.
func (l *LRN) PowerOfBeta(d float32) float32 {
	if l.Beta == SquareRootsBeta {
		root := sqrt(d)
		return root * sqrt(root)
	}
	return float32(fmath.Exp(float64(l.Beta) * fmath.Log(float64(d))))
}

// sqrt returns the square root of x, correctly rounded to float32.
func sqrt(x float32) float32 { return float32(math.Sqrt(float64(x))) }
