// Package gradient describes a network's parameters and gradients for the
// packages that do not import nn. A [Tensor] describes one tensor of the flat
// parameter vector. A [Form] is the layout in which a job's gradients are
// summed, sent and hashed, and a [Vector] is a gradient in that layout. Start
// reading with Form in gradient.go; layers.go freezes layers and sets their
// learning rates.
//
// A gradient is one flat vector. For a large fully connected layer, the vector
// holds factors instead of the weight gradient: each example's input x and
// output gradient gy. The weight gradient is the sum of the outer products of
// these factors. With a batch of 32, the factors of AlexNet's first fully
// connected layer take 1.3 MB, and their product takes 105 MB. Every process
// computes the same product (Xie, Kim, Zhou, Ho, Kumar, Yu and Xing,
// "Lighter-communication distributed machine learning via sufficient factor
// broadcasting", 2016). The Form depends only on the parameter layout and the
// job's recipe (see job.Recipe.Form), so all processes of a job derive the same
// Form.
//
// A job with low-rank gradients sends a [Sketch] in place of the weight gradient
// of each wide layer; see sketch.go.
//
// The means and variances that batch normalisation measures are sent in the
// gradient vector too, as tensors with the role [Statistic], so they need no
// separate message.
package gradient

import (
	"fmt"
	"sort"

	"convoy/internal/numeric/floats"
)

// A Form is the memory layout of a job's gradient vectors. Large fully
// connected layers (Products) are stored as per-example factors: the layer's
// input x and its output gradient gy. All other trainable parameters have a
// dense gradient or a low-rank sketch of it (Sketches), summed over the
// examples. A gradient vector is
//
//	[Sums floats: the dense gradients and sketches, in parameter order]
//	[Row floats: the factors of the first example] [Row floats of the second] …
//
// Each example's row holds x, then gy, for each of Products. To combine the
// gradients of two groups of examples, add their dense parts, and append the
// second group's rows to the first group's.
//
// A Form does not change after construction, so goroutines may share it.
type Form struct {
	// Params is the number of the network's parameters, including frozen ones.
	Params int
	// Sums is the number of floats in the dense part of a gradient vector,
	// which is summed over the examples.
	Sums int
	// Row is the number of floats that each example adds to a gradient vector:
	// the inputs and output gradients of all factored fully connected layers.
	Row int
	// Products lists, in parameter order, the fully connected layers whose
	// gradient is stored as per-example inputs and output gradients.
	Products []Product
	// Sketches lists, in parameter order, the weights whose gradient is stored
	// as a low-rank sketch. A Form has either Products or Sketches.
	Sketches []Sketch
	// Statistics lists the ranges of the gradient vector that carry measured
	// means and variances, such as batch normalisation's, instead of gradients.
	Statistics []Span

	// frozenParamRanges lists the ranges of frozen parameters in ascending order. A
	// gradient vector has no elements for these parameters.
	frozenParamRanges []frozenParamRange
}

// A frozenParamRange is a range of consecutive frozen parameters in the parameter
// vector.
type frozenParamRange struct {
	Span
	// cumulativeFrozenParams is the number of frozen parameters in this range
	// and in all earlier ones.
	cumulativeFrozenParams int
}

// A Span is the half-open index range [First, End) of a vector.
type Span struct{ First, End int }

// A Product describes a fully connected layer whose gradient is sent as
// factors: each example's input x and output gradient gy, instead of the sum of
// their outer products. The layer's weights and bias are contiguous in the
// parameter vector.
type Product struct {
	// First is the offset of the layer's weights [Out][In] in the parameter
	// vector. The bias [Out] follows the weights.
	First   int
	In, Out int
	// At is the offset of the layer's input x within each example's row of the
	// gradient vector. The layer's output gradient gy follows x.
	At int
}

// Len returns the number of weights and biases in the fully connected layer.
func (p Product) Len() int { return p.Out * (p.In + 1) }

const (
	// minWeightsToFactorGradient is the number of weights that a fully connected
	// layer needs before its gradient may be sent as per-example inputs and
	// output gradients instead of as a dense matrix.
	minWeightsToFactorGradient = 1 << 16
	// minDenseToFactoredSizeRatio is how many times smaller than the dense weight
	// gradient a layer's per-example inputs and output gradients must be to be
	// sent in its place. The saving must be large, because every process spends
	// time recomputing the weight gradient.
	minDenseToFactoredSizeRatio = 8
	// minNetworkFloatsSavedToFactor is the number of floats (4 MB) that sending a layer's
	// gradient in factored form must save on a worker's network link in each
	// step, to pay for the time that recomputing the weight gradient takes.
	// Only ForLinks uses this limit.
	minNetworkFloatsSavedToFactor = 1 << 20
)

// New returns the gradient layout for the given tensors and for steps of at
// most batchSize examples. A large fully connected layer is stored as
// per-example inputs and output gradients if these take at most an eighth of
// the size of its dense weight gradient.
func New(layout []Tensor, batchSize int) *Form {
	return newForm(layout, 0, func(t Tensor) bool { return isGradientWorthFactoring(t, batchSize) })
}

// ForLinks returns a gradient layout like New, but also stores a fully
// connected layer as per-example inputs and output gradients if that saves 4 MB
// of float32 traffic on a worker's network link. In each step, the link carries
// the per-example data of the whole batch once, but a dense gradient twice: as
// a partial gradient and as the total.
func ForLinks(layout []Tensor, batchSize int) *Form {
	return newForm(layout, 0, func(t Tensor) bool {
		return isGradientWorthFactoring(t, batchSize) || (2*t.Len()-minNetworkFloatsSavedToFactor)/(t.Dims[0]+t.Dims[1]) >= batchSize
	})
}

// newForm builds the gradient layout for the given tensors. shouldFactor
// selects the fully connected layers whose gradient is stored as per-example
// inputs and output gradients. rank is that of the sketches, or 0 for none.
func newForm(layout []Tensor, rank int, shouldFactor func(weights Tensor) bool) *Form {
	f, backbone := &Form{}, len(backboneTensors(layout))
	for i, t := range layout {
		switch {
		case t.Frozen:
			f.appendFrozenParams(t.Len())
		case t.Factors && !layout[i+1].Frozen && shouldFactor(t):
			p := Product{First: f.Params, In: t.Dims[1], Out: t.Dims[0], At: f.Row}
			f.Products = append(f.Products, p)
			f.Row += p.In + p.Out
		case i < backbone && 0 < rank && rank <= t.maxRank():
			f.Sketches = append(f.Sketches, Sketch{First: f.Params, Rows: t.Dims[0], Columns: t.Len() / t.Dims[0], Rank: rank})
		case t.Role == Statistic:
			first := f.summedBefore(f.Params)
			f.Statistics = append(f.Statistics, Span{first, first + t.Len()})
		}
		f.Params += t.Len()
	}
	f.Sums = f.summedBefore(f.Params)
	return f
}

// appendFrozenParams records, while the Form is being built, that the next n
// parameters are frozen and so have no gradient. The caller advances f.Params.
func (f *Form) appendFrozenParams(n int) {
	if len(f.frozenParamRanges) == 0 || f.frozenParamRanges[len(f.frozenParamRanges)-1].End < f.Params {
		f.frozenParamRanges = append(f.frozenParamRanges, frozenParamRange{Span{f.Params, f.Params}, f.Params - f.Unfrozen(f.Params)})
	}
	last := &f.frozenParamRanges[len(f.frozenParamRanges)-1]
	last.End, last.cumulativeFrozenParams = last.End+n, last.cumulativeFrozenParams+n
}

// Unfrozen returns how many of the parameters [0, endParam) are not frozen.
func (f *Form) Unfrozen(endParam int) int {
	i := sort.Search(len(f.frozenParamRanges), func(i int) bool { return f.frozenParamRanges[i].First >= endParam })
	if i == 0 {
		return endParam
	}
	return max(endParam, f.frozenParamRanges[i-1].End) - f.frozenParamRanges[i-1].cumulativeFrozenParams
}

// Frozen returns the first range of consecutive frozen parameters within
// [firstParam, endParam). If there is none, Frozen returns the empty span at
// endParam.
func (f *Form) Frozen(firstParam, endParam int) Span {
	i := sort.Search(len(f.frozenParamRanges), func(i int) bool { return f.frozenParamRanges[i].End > firstParam })
	if i == len(f.frozenParamRanges) {
		return Span{endParam, endParam}
	}
	return f.frozenParamRanges[i].clampTo(firstParam, endParam)
}

// clampTo returns the intersection of the span with [low, high). The span must
// end after low.
func (s Span) clampTo(low, high int) Span {
	return Span{min(high, max(low, s.First)), min(high, s.End)}
}

// isGradientWorthFactoring reports whether a fully connected layer is large enough, and
// the batch small enough, to send each example's input and output gradient
// instead of the dense weight gradient.
func isGradientWorthFactoring(weights Tensor, batchSize int) bool {
	n := weights.Len()
	return n >= minWeightsToFactorGradient && n/minDenseToFactoredSizeRatio/(weights.Dims[0]+weights.Dims[1]) >= batchSize
}

// Len returns the number of floats in a gradient vector for numExamples
// examples.
func (f *Form) Len(numExamples int) int { return f.Sums + numExamples*f.Row }

// Rows returns the part of a gradient vector that follows the dense gradients:
// one row per example, with the inputs and output gradients of the factored
// fully connected layers.
func (f *Form) Rows(grad []float32) []float32 { return grad[f.Sums:] }

// Final returns the offset from which a gradient vector is complete and can be
// sent, once the backward pass has finished all parameters from
// firstFinishedParam on. The backward pass runs from the last layer to the
// first. The per-example rows at the end of the vector are complete only when
// all factored layers are finished. The offset is 0 if all earlier parameters
// are frozen.
func (f *Form) Final(firstFinishedParam, numExamples int) int {
	if len(f.Products) > 0 && f.Products[0].First < firstFinishedParam {
		return f.Len(numExamples)
	}
	return f.summedBefore(firstFinishedParam)
}

// Statistic returns the first range within gradient elements [low, high) that
// carries a measured mean or variance, such as batch normalisation's. If there
// is none, Statistic returns the empty span at high.
func (f *Form) Statistic(low, high int) Span {
	i := sort.Search(len(f.Statistics), func(i int) bool { return f.Statistics[i].End > low })
	if i == len(f.Statistics) {
		return Span{high, high}
	}
	return f.Statistics[i].clampTo(low, high)
}

// RoundBF16 rounds v to bfloat16 in place, where v is the part of a gradient
// vector that starts at offset. Elements that carry normalisation statistics
// (means and variances) are not rounded.
func (f *Form) RoundBF16(v []float32, offset int) {
	for at, end := offset, offset+len(v); at < end; {
		s := f.Statistic(at, end)
		floats.RoundBF16(v[at-offset : s.First-offset])
		at = s.End
	}
}

// A Vector is the gradient of a batch of examples, with its layout. Data holds
// the gradient's floats. Cuts holds the micro-batch boundaries: micro-batch m
// consists of examples [Cuts[m], Cuts[m+1]). The Vector of an evaluation step
// has neither Cuts nor Data.
type Vector struct {
	*Form
	Cuts []int
	Data []float32
}

// Examples returns the number of examples from which the gradient was computed,
// or 0 if the gradient has no micro-batch boundaries.
func (v Vector) Examples() int {
	if len(v.Cuts) == 0 {
		return 0
	}
	return v.Cuts[len(v.Cuts)-1]
}

// Summed wraps a plain dense gradient, with one element for each parameter, in
// a Vector.
func Summed(denseGradient []float32) Vector {
	return Vector{Form: &Form{Params: len(denseGradient), Sums: len(denseGradient)}, Data: denseGradient}
}

// Window returns the range [first, end) of the gradient vector that belongs to
// parameters [firstParam, endParam). Frozen parameters have no gradient
// elements. The parameters must not include a fully connected layer whose
// gradient is factored (a Product), nor only a part of the weights of a Sketch.
func (f *Form) Window(firstParam, endParam int) (first, end int) {
	for _, p := range f.Products {
		if firstParam <= p.First && p.First < endParam {
			panic(fmt.Sprintf("gradient: parameters [%d,%d) have factors from %d on, not sums", firstParam, endParam, p.First))
		}
	}
	return f.summedBefore(firstParam), f.summedBefore(endParam)
}

// summedBefore returns how many floats of the summed part of a gradient vector
// belong to the parameters [0, endParam). endParam must not lie inside a Product
// or a Sketch.
func (f *Form) summedBefore(endParam int) int {
	n := f.Unfrozen(endParam)
	for _, p := range f.Products {
		if p.First < endParam {
			n -= p.Len()
		}
	}
	for _, s := range f.Sketches {
		if s.First < endParam {
			n -= s.Rows*s.Columns - s.Len()
		}
	}
	return n
}
