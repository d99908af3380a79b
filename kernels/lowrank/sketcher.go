package lowrank

import (
	"convoy/internal/numeric/floats"
	"convoy/kernels"
	"convoy/kernels/internal/tensor"
)

// A Sketcher computes the sketch of one convolution's weight gradient. A fully connected layer counts
// as a 1×1 convolution of a single pixel. A Sketcher is not safe for concurrent use.
//
// Imagine that the layer's weights were P·Q. It would then be a convolution with the weights Q and
// only Rank outputs, followed by a 1×1 convolution with the weights P. The weight gradients of these
// two convolutions are Pᵀ·G and G·Qᵀ. So the ordinary kernels compute the sketch, and add its
// micro-batches in the fixed tree. They need about 2·Rank/Rows of the multiplications that G needs.
type Sketcher struct {
	shape          Shape
	outputPixels   int
	reduce, expand *kernels.Convolution // the convolutions with the weights Q and P
}

// NewSketcher plans the sketch of the convolution s, which must have one group. With onlyDirect, it
// uses only the direct algorithm, which is required if Sketch gets an input that is computed lazily.
func NewSketcher(s kernels.Conv, rank int, onlyDirect bool) *Sketcher {
	reduce := s
	reduce.O, reduce.NoBias = rank, true
	expand := kernels.Conv{C: rank, H: s.OutH(), W: s.OutW(), O: s.O, KH: 1, KW: 1, StrideH: 1, StrideW: 1, NoBias: s.NoBias}
	return &Sketcher{
		shape:        Shape{Rows: s.O, Columns: s.C * s.KH * s.KW, Rank: rank},
		outputPixels: s.OutH() * s.OutW(),
		reduce:       kernels.NewConvolution(reduce, onlyDirect),
		expand:       kernels.NewConvolution(expand, true),
	}
}

// Operands are the arguments of [Sketcher.Sketch].
type Operands struct {
	// Input and OutputGradient belong to the layer. Cuts has the boundaries of their micro-batches, as
	// in kernels.Convolution.BackwardWeights.
	Input          kernels.Source
	OutputGradient kernels.Maps
	Cuts           []int
	// Bases holds P and Q.
	Bases []float32
	// Sketch receives Y and Z. BiasGradient receives the gradient of the bias, unless it is nil.
	Sketch, BiasGradient []float32
}

// Sketch computes the sketch of the weight gradient, summed over all examples. It grows and
// overwrites *scratch, which all layers of a network may share.
func (k *Sketcher) Sketch(pool *kernels.Pool, o Operands, scratch *[]float32) {
	tensor.CheckLength("lowrank.Sketch", "bases", len(o.Bases), k.shape.Len())
	tensor.CheckLength("lowrank.Sketch", "sketch", len(o.Sketch), k.shape.Len())
	p, q := k.shape.split(o.Bases)
	y, z := k.shape.split(o.Sketch)
	examples := o.Cuts[len(o.Cuts)-1]
	size := examples * k.outputPixels * k.shape.Rank
	*scratch = floats.GrownAligned(*scratch, size)
	narrow := kernels.Maps{V: (*scratch)[:size], Pitch: k.shape.Rank}

	k.reduce.Pack(pool, q, false)
	k.reduce.ForwardStrips(pool, examples, o.Input, nil, false, kernels.Sink{Maps: narrow})
	k.expand.BackwardWeights(pool, narrow, o.OutputGradient, o.Cuts, y, o.BiasGradient)

	k.expand.Pack(pool, p, true)
	k.expand.BackwardData(pool, examples, o.OutputGradient, narrow, false)
	k.reduce.BackwardStrips(pool, o.Input, kernels.Source{Maps: narrow}, o.Cuts, z, nil, kernels.Sink{}, false)
}
