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
	rule      rule
	deviation float64 // of Gaussian weights
	bias      float64
}

type rule int

const (
	xavier rule = iota
	he
	gaussian
	leCun
	heFanOut
	small
	passOn
)

var (
	// Xavier: weights uniform in ±√(6/(fanIn+fanOut)), biases 0 (Glorot and Bengio,
	// "Understanding the difficulty of training deep feedforward neural networks", 2010,
	// equation 16).
	Xavier = Init{rule: xavier}

	// He: weights normally distributed with variance 2/fanIn, biases 0 (He, Zhang, Ren and
	// Sun, "Delving deep into rectifiers", 2015, equation 10).
	He = Init{rule: he}

	// LeCun: weights uniform in ±2.4/fanIn, biases 0 (LeCun, Bottou, Bengio and Haffner,
	// "Gradient-based learning applied to document recognition", 1998, appendix A).
	LeCun = Init{rule: leCun}

	// HeFanOut is He with the variance 2/fanOut (equation 14), as in torchvision's networks.
	HeFanOut = Init{rule: heFanOut}

	// Uniform: weights uniform in ±1/√fanIn, which is PyTorch's default; biases 0.
	Uniform = Init{rule: small}

	// Identity is Uniform, but the first outputs of a convolution without groups pass its inputs
	// on unchanged (Jordan, "94% on CIFAR-10 in 3.29 seconds on a single GPU", 2024, section 3.3).
	Identity = Init{rule: passOn}
)

// Gaussian returns the rule of weights normally distributed around 0 and equal biases.
func Gaussian(deviation, bias float64) Init { return Init{gaussian, deviation, bias} }

// of returns the initial values of weights and biases: each output has fanIn inputs,
// and each input goes to fanOut outputs.
func (i Init) of(fanIn, fanOut int) (weights, bias initializer) {
	switch i.rule {
	case he:
		weights = initializer{distribution: normally, scale: math.Sqrt(2 / float64(fanIn))}
	case heFanOut:
		weights = initializer{distribution: normally, scale: math.Sqrt(2 / float64(fanOut))}
	case small, passOn:
		weights = initializer{distribution: uniformly, scale: 1 / math.Sqrt(float64(fanIn))}
	case gaussian:
		weights = initializer{distribution: normally, scale: i.deviation}
	case leCun:
		weights = initializer{distribution: uniformly, scale: 2.4 / float64(fanIn)}
	default:
		weights = initializer{distribution: uniformly, scale: math.Sqrt(6 / float64(fanIn+fanOut))}
	}
	return weights, initializer{scale: i.bias}
}

// Initialised returns the chain with i for all layers that have no Init of their own.
func (l Chain) Initialised(i Init) Chain {
	c := slices.Clone(l)
	for j, layer := range l {
		if p, ok := layer.(interface{ initialised(i Init) Layer }); ok {
			layer = p.initialised(i)
		}
		c[j] = layer
	}
	return c
}

func (l Chain) initialised(i Init) Layer { return l.Initialised(i) }

func (l Branches) initialised(i Init) Layer {
	b := make(Branches, len(l))
	for j, c := range l {
		b[j] = c.Initialised(i)
	}
	return b
}

func (l Conv) initialised(i Init) Layer {
	l.Init = cmp.Or(l.Init, i)
	return l
}

func (l Named) initialised(i Init) Layer {
	l.Layer = Chain{l.Layer}.Initialised(i)[0]
	return l
}

func (l Linear) initialised(i Init) Layer {
	l.Init = cmp.Or(l.Init, i)
	return l
}

// An initializer makes the initial values of a parameter.
type initializer struct {
	distribution distribution
	scale        float64 // the constant, the bound, or the standard deviation
	// scales replace scale if not nil: one for each block of values.
	scales []float64
	block  int
	values []float32
	passes passing
}

// passing describes the kernels of a convolution whose first outputs are its inputs. The zero
// value stands for no such outputs.
type passing struct {
	channels int
	kernel   Sides
}

// set overwrites the weights of those outputs.
func (p passing) set(weights []float32) {
	taps := p.kernel.H * p.kernel.W
	for c := 0; c < p.channels && len(weights) > 0; c++ {
		clear(weights[:p.channels*taps])
		weights[c*taps+p.kernel.H/2*p.kernel.W+p.kernel.W/2] = 1
		weights = weights[p.channels*taps:]
	}
}

// at returns the scale of value i.
func (n initializer) at(i int) float64 {
	if n.scales != nil {
		return n.scales[i/n.block]
	}
	return n.scale
}

type distribution int

const (
	allEqual  distribution = iota // to scale
	uniformly                     // in [−scale, scale]
	normally                      // around 0
	copied                        // from values
)

// fill writes the elements of a tensor from element first on, a multiple of blockWords.
// place is the tensor's number in the network.
func (n initializer) fill(v []float32, seed, place uint64, first int) {
	if n.distribution == copied {
		copy(v, n.values[first:])
		return
	}
	if n.distribution == allEqual {
		for j := range v {
			v[j] = float32(n.at(first + j))
		}
		return
	}
	for j := 0; j < len(v); j += blockWords {
		s := rng.At(seed, rng.Initial, place, uint64((first+j)/blockWords))
		n.draw(v[j:min(j+blockWords, len(v))], first+j, &s)
	}
}

// draw fills v with random numbers: at most blockWords values, from element first of a
// tensor on.
func (n initializer) draw(v []float32, first int, s *rng.Stream) {
	for k := 0; k < len(v); k++ {
		if n.distribution == uniformly {
			v[k] = float32(n.at(first+k) * (float64(2*s.Float32()) - 1))
			continue
		}
		x, y := s.Normals()
		v[k] = float32(n.at(first+k) * x)
		if k++; k < len(v) {
			v[k] = float32(n.at(first+k) * y)
		}
	}
}

const (
	blockWords = 4       // numbers that the generator makes at a time
	fillAtOnce = 1 << 16 // elements of a task, a multiple of blockWords
)

// Init writes the initial parameters into dst, which is NumParams long. Each value
// depends only on seed, the tensor's place in Tensors and the element's place in the
// tensor.
func (n *Net) Init(seed uint64, dst []float32) {
	n.InitSome(seed, dst, func(Tensor) bool { return true })
}

// InitSome is Init for the tensors that are wanted. It leaves the others in dst as they are.
func (n *Net) InitSome(seed uint64, dst []float32, wanted func(Tensor) bool) {
	if len(dst) != n.params {
		panic(fmt.Sprintf("nn: initial parameters into %d elements, want %d", len(dst), n.params))
	}
	pool := kernels.NewPool(threads.Cores())
	defer pool.Close()
	for i, p := range n.tensors {
		if !wanted(p.Tensor) {
			continue
		}
		v := dst[p.Offset : p.Offset+p.Len]
		pool.Run((len(v)+fillAtOnce-1)/fillAtOnce, func(task int) {
			first := task * fillAtOnce
			p.init.fill(v[first:min(first+fillAtOnce, len(v))], seed, uint64(i), first)
		})
		p.init.passes.set(v)
	}
}
