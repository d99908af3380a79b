package nn

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"convoy/internal/numeric/rng"
	"convoy/internal/numeric/threads"
	"convoy/kernels"
)

// An Init is a scheme for initialising a layer's weights and biases. The zero
// value is Xavier initialisation.
type Init struct {
	scheme initScheme
	// gaussianStdDev is the standard deviation of the initial weights in the
	// Gaussian scheme. Other schemes ignore it.
	gaussianStdDev float64
	initialBias    float64
}

// initScheme names a rule for drawing a layer's initial weights, such as Xavier
// or He initialisation.
type initScheme int

const (
	schemeXavier initScheme = iota
	schemeHe
	schemeGaussian
	schemeLeCun
	schemeHeFanOut
	schemeUniform
	schemeIdentity
)

var (
	// Xavier draws weights uniformly from ±√(6/(fanIn+fanOut)), and sets biases
	// to 0 (Glorot and Bengio, "Understanding the difficulty of training deep
	// feedforward neural networks", 2010, equation 16).
	Xavier = Init{scheme: schemeXavier}

	// He draws weights from a normal distribution with variance 2/fanIn, and
	// sets biases to 0 (He, Zhang, Ren and Sun, "Delving deep into rectifiers",
	// 2015, equation 10).
	He = Init{scheme: schemeHe}

	// LeCun draws weights uniformly from ±2.4/fanIn, and sets biases to 0
	// (LeCun, Bottou, Bengio and Haffner, "Gradient-based learning applied to
	// document recognition", 1998, appendix A).
	LeCun = Init{scheme: schemeLeCun}

	// HeFanOut is He initialisation with the variance 2/fanOut (He et al.,
	// 2015, equation 14), as in torchvision's networks.
	HeFanOut = Init{scheme: schemeHeFanOut}

	// Uniform draws weights uniformly from ±1/√fanIn, which is PyTorch's
	// default, and sets biases to 0.
	Uniform = Init{scheme: schemeUniform}

	// Identity initialises weights like Uniform, except in a convolution
	// without groups. There the first output channels get identity (Dirac)
	// kernels, which pass the input channels on unchanged (Jordan, "94% on
	// CIFAR-10 in 3.29 seconds on a single GPU", 2024, section 3.3).
	Identity = Init{scheme: schemeIdentity}
)

// Gaussian returns an initialisation scheme that draws weights from a normal
// distribution with mean 0 and standard deviation weightStdDev, and sets all
// biases to bias.
func Gaussian(weightStdDev, bias float64) Init { return Init{schemeGaussian, weightStdDev, bias} }

// initializersFor returns the initializers for the weights and the bias of a
// layer, in which each output has fanIn inputs and each input feeds fanOut
// outputs.
func (i Init) initializersFor(fanIn, fanOut int) (weights, bias initializer) {
	switch i.scheme {
	case schemeHe:
		weights = initializer{distribution: distNormal, constantOrSpread: math.Sqrt(2 / float64(fanIn))}
	case schemeHeFanOut:
		weights = initializer{distribution: distNormal, constantOrSpread: math.Sqrt(2 / float64(fanOut))}
	case schemeUniform, schemeIdentity:
		weights = initializer{distribution: distUniform, constantOrSpread: 1 / math.Sqrt(float64(fanIn))}
	case schemeGaussian:
		weights = initializer{distribution: distNormal, constantOrSpread: i.gaussianStdDev}
	case schemeLeCun:
		weights = initializer{distribution: distUniform, constantOrSpread: 2.4 / float64(fanIn)}
	default:
		weights = initializer{distribution: distUniform, constantOrSpread: math.Sqrt(6 / float64(fanIn+fanOut))}
	}
	return weights, initializer{constantOrSpread: i.initialBias}
}

// Initialised returns a copy of the chain in which every layer without its own
// Init, nested layers included, uses the initialisation scheme i.
func (l Chain) Initialised(i Init) Chain {
	c := slices.Clone(l)
	for j, layer := range l {
		if p, ok := layer.(interface{ withDefaultInit(i Init) Layer }); ok {
			layer = p.withDefaultInit(i)
		}
		c[j] = layer
	}
	return c
}

func (l Chain) withDefaultInit(i Init) Layer { return l.Initialised(i) }

func (l Branches) withDefaultInit(i Init) Layer {
	b := make(Branches, len(l))
	for j, c := range l {
		b[j] = c.Initialised(i)
	}
	return b
}

func (l Conv) withDefaultInit(i Init) Layer {
	l.Init = cmp.Or(l.Init, i)
	return l
}

func (l Named) withDefaultInit(i Init) Layer {
	l.Layer = Chain{l.Layer}.Initialised(i)[0]
	return l
}

func (l Linear) withDefaultInit(i Init) Layer {
	l.Init = cmp.Or(l.Init, i)
	return l
}

// An initializer generates the initial values of one parameter tensor: a
// constant, random numbers or preset values.
type initializer struct {
	distribution initDistribution
	// constantOrSpread is the value of a constant initializer, the bound of a uniform
	// distribution, or the standard deviation of a normal distribution.
	constantOrSpread float64
	// blockScales, if not nil, replaces constantOrSpread with a separate scale for each
	// run of valuesPerBlock elements. Convolutions with a connection table need
	// that, because their kernels differ in fan-in and fan-out.
	blockScales    []float64
	valuesPerBlock int
	presetValues   []float32
	dirac          diracInit
}

// diracInit describes the identity (Dirac) initialisation of a convolution, in
// which output channel c copies input channel c. The zero value initialises no
// channels.
type diracInit struct {
	inChannels int
	kernelSize Sides
}

// writeIdentityKernels overwrites the weights of a convolution's first output
// channels, so that output channel c copies input channel c.
func (d diracInit) writeIdentityKernels(weights []float32) {
	taps := d.kernelSize.H * d.kernelSize.W
	for c := 0; c < d.inChannels && len(weights) > 0; c++ {
		clear(weights[:d.inChannels*taps])
		weights[c*taps+d.kernelSize.H/2*d.kernelSize.W+d.kernelSize.W/2] = 1
		weights = weights[d.inChannels*taps:]
	}
}

// constantOrSpreadAt returns the initializer's scale (the constant, uniform bound or
// standard deviation) for element i of the tensor.
func (ini initializer) constantOrSpreadAt(i int) float64 {
	if ini.blockScales != nil {
		return ini.blockScales[i/ini.valuesPerBlock]
	}
	return ini.constantOrSpread
}

// initDistribution says how the initial values of one parameter tensor are
// generated, once a scheme has fixed their scale.
type initDistribution int

const (
	// distConstant initialises every element of a tensor to the initializer's
	// scale.
	distConstant initDistribution = iota
	// distUniform draws a tensor's initial values uniformly from [−scale,
	// scale].
	distUniform
	// distNormal draws a tensor's initial values from a normal distribution
	// with mean 0 and standard deviation scale.
	distNormal
	// distPresetValues copies a tensor's initial values from
	// initializer.presetValues.
	distPresetValues
)

// fillTensor writes a tensor's initial values to v, beginning with the tensor's
// element first, which must be a multiple of rngWordsPerCounter. tensorIndex is
// the tensor's position in the network, and selects the random stream together
// with seed.
func (ini initializer) fillTensor(v []float32, seed, tensorIndex uint64, first int) {
	if ini.distribution == distPresetValues {
		copy(v, ini.presetValues[first:])
		return
	}
	if ini.distribution == distConstant {
		for j := range v {
			v[j] = float32(ini.constantOrSpreadAt(first + j))
		}
		return
	}
	for j := 0; j < len(v); j += rngWordsPerCounter {
		s := rng.At(seed, rng.Initial, tensorIndex, uint64((first+j)/rngWordsPerCounter))
		ini.drawRandomValues(v[j:min(j+rngWordsPerCounter, len(v))], first+j, &s)
	}
}

// drawRandomValues fills v with uniform or normal initial values from the
// random stream s. v holds at most rngWordsPerCounter elements of a tensor,
// beginning with element first.
func (ini initializer) drawRandomValues(v []float32, first int, s *rng.Stream) {
	for k := 0; k < len(v); k++ {
		if ini.distribution == distUniform {
			v[k] = float32(ini.constantOrSpreadAt(first+k) * (float64(2*s.Float32()) - 1))
			continue
		}
		x, y := s.Normals()
		v[k] = float32(ini.constantOrSpreadAt(first+k) * x)
		if k++; k < len(v) {
			v[k] = float32(ini.constantOrSpreadAt(first+k) * y)
		}
	}
}

const (
	// rngWordsPerCounter is the number of 32-bit words that the counter-based
	// random number generator produces at a time.
	rngWordsPerCounter = 4
	// initElementsPerTask is the number of tensor elements that one parallel
	// task initialises. It must be a multiple of rngWordsPerCounter.
	initElementsPerTask = 1 << 16
)

// Init writes the network's initial parameters into dst, which has NumParams
// elements. Each value depends only on seed, on the tensor's index in Tensors,
// and on the element's index in the tensor.
func (n *Net) Init(seed uint64, dst []float32) {
	n.InitSome(seed, dst, func(Tensor) bool { return true })
}

// InitSome is like Init, but initialises only the parameter tensors for which
// shouldInit returns true. The other tensors in dst stay unchanged.
func (n *Net) InitSome(seed uint64, dst []float32, shouldInit func(Tensor) bool) {
	if len(dst) != n.numParams {
		panic(fmt.Sprintf("nn: initial parameters into %d elements, want %d", len(dst), n.numParams))
	}
	pool := kernels.NewPool(threads.Cores())
	defer pool.Close()
	for i, p := range n.tensors {
		if !shouldInit(p.Tensor) {
			continue
		}
		v := dst[p.Offset : p.Offset+p.Len]
		pool.Run((len(v)+initElementsPerTask-1)/initElementsPerTask, func(task int) {
			first := task * initElementsPerTask
			p.init.fillTensor(v[first:min(first+initElementsPerTask, len(v))], seed, uint64(i), first)
		})
		p.init.dirac.writeIdentityKernels(v)
	}
}
