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

// Init is the rule for a layer's initial weights and biases. The zero value is Xavier.
type Init struct {
	rule      initScheme
	deviation float64 // of Gaussian weights
	bias      float64
}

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
	// Xavier: weights uniform in ±√(6/(fanIn+fanOut)), biases 0 (Glorot and Bengio,
	// "Understanding the difficulty of training deep feedforward neural networks", 2010,
	// equation 16).
	Xavier = Init{rule: schemeXavier}

	// He: weights normally distributed with variance 2/fanIn, biases 0 (He, Zhang, Ren and
	// Sun, "Delving deep into rectifiers", 2015, equation 10).
	He = Init{rule: schemeHe}

	// LeCun: weights uniform in ±2.4/fanIn, biases 0 (LeCun, Bottou, Bengio and Haffner,
	// "Gradient-based learning applied to document recognition", 1998, appendix A).
	LeCun = Init{rule: schemeLeCun}

	// HeFanOut is He with the variance 2/fanOut (equation 14), as in torchvision's networks.
	HeFanOut = Init{rule: schemeHeFanOut}

	// Uniform: weights uniform in ±1/√fanIn, which is PyTorch's default; biases 0.
	Uniform = Init{rule: schemeUniform}

	// Identity is Uniform, but the first outputs of a convolution without groups pass its inputs
	// on unchanged (Jordan, "94% on CIFAR-10 in 3.29 seconds on a single GPU", 2024, section 3.3).
	Identity = Init{rule: schemeIdentity}
)

// Gaussian returns the rule of weights normally distributed around 0 and equal biases.
func Gaussian(deviation, bias float64) Init { return Init{schemeGaussian, deviation, bias} }

// initializersFor returns the initial values of weights and biases: each output has fanIn inputs,
// and each input goes to fanOut outputs.
func (i Init) initializersFor(fanIn, fanOut int) (weights, bias initializer) {
	switch i.rule {
	case schemeHe:
		weights = initializer{distribution: distNormal, scale: math.Sqrt(2 / float64(fanIn))}
	case schemeHeFanOut:
		weights = initializer{distribution: distNormal, scale: math.Sqrt(2 / float64(fanOut))}
	case schemeUniform, schemeIdentity:
		weights = initializer{distribution: distUniform, scale: 1 / math.Sqrt(float64(fanIn))}
	case schemeGaussian:
		weights = initializer{distribution: distNormal, scale: i.deviation}
	case schemeLeCun:
		weights = initializer{distribution: distUniform, scale: 2.4 / float64(fanIn)}
	default:
		weights = initializer{distribution: distUniform, scale: math.Sqrt(6 / float64(fanIn+fanOut))}
	}
	return weights, initializer{scale: i.bias}
}

// Initialised returns the chain with i for all layers that have no Init of their own.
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

// An initializer makes the initial values of a parameter.
type initializer struct {
	distribution distribution
	scale        float64 // the constant, the bound, or the standard deviation
	// blockScales replace scale if not nil: one for each block of values.
	blockScales    []float64
	valuesPerBlock int
	presetValues   []float32
	dirac          diracInit
}

// diracInit describes the kernels of a convolution whose first outputs are its inputs. The zero
// value stands for no such outputs.
type diracInit struct {
	inChannels int
	kernelSize Sides
}

// writeIdentityKernels overwrites the weights of those outputs.
func (p diracInit) writeIdentityKernels(weights []float32) {
	taps := p.kernelSize.H * p.kernelSize.W
	for c := 0; c < p.inChannels && len(weights) > 0; c++ {
		clear(weights[:p.inChannels*taps])
		weights[c*taps+p.kernelSize.H/2*p.kernelSize.W+p.kernelSize.W/2] = 1
		weights = weights[p.inChannels*taps:]
	}
}

// scaleAt returns the scale of value i.
func (n initializer) scaleAt(i int) float64 {
	if n.blockScales != nil {
		return n.blockScales[i/n.valuesPerBlock]
	}
	return n.scale
}

type distribution int

const (
	distConstant     distribution = iota // to scale
	distUniform                          // in [−scale, scale]
	distNormal                           // around 0
	distPresetValues                     // from values
)

// fillTensor writes the elements of a tensor from element first on, a multiple of rngWordsPerBlock.
// place is the tensor's number in the network.
func (n initializer) fillTensor(v []float32, seed, tensorIndex uint64, first int) {
	if n.distribution == distPresetValues {
		copy(v, n.presetValues[first:])
		return
	}
	if n.distribution == distConstant {
		for j := range v {
			v[j] = float32(n.scaleAt(first + j))
		}
		return
	}
	for j := 0; j < len(v); j += rngWordsPerBlock {
		s := rng.At(seed, rng.Initial, tensorIndex, uint64((first+j)/rngWordsPerBlock))
		n.drawRandomValues(v[j:min(j+rngWordsPerBlock, len(v))], first+j, &s)
	}
}

// drawRandomValues fills v with random numbers: at most rngWordsPerBlock values, from element first of a
// tensor on.
func (n initializer) drawRandomValues(v []float32, first int, s *rng.Stream) {
	for k := 0; k < len(v); k++ {
		if n.distribution == distUniform {
			v[k] = float32(n.scaleAt(first+k) * (float64(2*s.Float32()) - 1))
			continue
		}
		x, y := s.Normals()
		v[k] = float32(n.scaleAt(first+k) * x)
		if k++; k < len(v) {
			v[k] = float32(n.scaleAt(first+k) * y)
		}
	}
}

const (
	rngWordsPerBlock    = 4       // numbers that the generator makes at a time
	initElementsPerTask = 1 << 16 // elements of a task, a multiple of rngWordsPerBlock
)

// Init writes the initial parameters into dst, which is NumParams long. Each value
// depends only on seed, the tensor's place in Tensors and the element's place in the
// tensor.
func (n *Net) Init(seed uint64, dst []float32) {
	n.InitSome(seed, dst, func(Tensor) bool { return true })
}

// InitSome is Init for the tensors that are wanted. It leaves the others in dst as they are.
func (n *Net) InitSome(seed uint64, dst []float32, wanted func(Tensor) bool) {
	if len(dst) != n.numParams {
		panic(fmt.Sprintf("nn: initial parameters into %d elements, want %d", len(dst), n.numParams))
	}
	pool := kernels.NewPool(threads.Cores())
	defer pool.Close()
	for i, p := range n.tensors {
		if !wanted(p.Tensor) {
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
