// Package gradient describes parameters and their gradients to the packages that do not import nn:
// the role of each tensor, and the form in which a gradient is summed, sent and digested.
//
// A gradient is one flat vector. For large fully connected layers it has factors instead of
// their product: each example's input x and output gradient gy. The sum of their outer
// products is the gradient of the weights. With a batch of 32, the factors of AlexNet's first
// such layer take 1.3 MB and their product 105 MB. Every process computes the same product
// (Xie, Kim, Zhou, Ho, Kumar, Yu and Xing, "Lighter-communication distributed machine
// learning via sufficient factor broadcasting", 2016). The form depends only on the layout
// of the parameters and the recipe (job.Recipe.Form), so all processes of a job find the same one.
//
// Batch normalisation's means and variances travel in the gradient too, as tensors with the role
// [Statistic], so they need no separate message.
package gradient

import (
	"fmt"
	"sort"

	"convoy/internal/numeric/floats"
)

// A Form is the layout of the gradients of a job. The gradient over some examples is
//
//	[Sums floats: sums over the examples, for all other parameters that are not frozen, in their order]
//	[Row floats of the first example] [Row floats of the second] …
//
// A row has x, then gy, of each of Products. To join the gradients of two blocks of
// examples, add their sums and append the rows of the second to those of the first.
type Form struct {
	Params   int // number of parameters
	Sums     int
	Row      int
	Products []Product // in the order of the parameters
	// Statistics are the parts of the sums that belong to running means and variances.
	Statistics []Span

	frozen []gap // in the order of the parameters
}

// A gap is a run of frozen parameters.
type gap struct {
	Span
	total int // frozen parameters up to its end
}

// A Span is elements [First, End) of a vector.
type Span struct{ First, End int }

// A Product is a fully connected layer whose gradient travels as factors: each example's
// input x and output gradient gy, instead of the sum of their outer products. Its weights
// and its bias are one window of the parameters.
type Product struct {
	First   int // offset of the weights [Out][In] among the parameters; the bias [Out] follows
	In, Out int
	At      int // offset of x in a row; gy follows
}

// Len is the number of the product's weights and biases.
func (p Product) Len() int { return p.Out * (p.In + 1) }

const (
	// minWeights is the smallest number of weights for which factors are sent.
	minWeights = 1 << 16
	// minSaving is by how much the factors must be smaller than their product. Every
	// process computes the product again, which costs time.
	minSaving = 8
	// minLinkSaving is how many floats fewer a link must carry for that time to pay: 4 MB.
	minLinkSaving = 1 << 20
)

// New returns the form for a layout of parameters and steps of at most batch examples.
// A layer has factors if they take at most an eighth of their product.
func New(layout []Tensor, batch int) *Form {
	return formWith(layout, func(t Tensor) bool { return saves(t, batch) })
}

// ForLinks is New, but a layer also has factors if that saves a worker's link 4 MB of float32.
// The link carries the rows of the whole batch once, and sums twice: as parts and as their total.
func ForLinks(layout []Tensor, batch int) *Form {
	return formWith(layout, func(t Tensor) bool {
		return saves(t, batch) || (2*t.Len()-minLinkSaving)/(t.Dims[0]+t.Dims[1]) >= batch
	})
}

// formWith returns the form in which the chosen fully connected layers have factors.
func formWith(layout []Tensor, chosen func(weights Tensor) bool) *Form {
	f, products := &Form{}, 0
	for i, t := range layout {
		switch {
		case t.Frozen:
			f.freeze(t.Len())
		case t.Factors && !layout[i+1].Frozen && chosen(t):
			p := Product{First: f.Params, In: t.Dims[1], Out: t.Dims[0], At: f.Row}
			f.Products = append(f.Products, p)
			f.Row += p.In + p.Out
			products += p.Len()
		case t.Role == Statistic:
			first := f.Unfrozen(f.Params) - products
			f.Statistics = append(f.Statistics, Span{first, first + t.Len()})
		}
		f.Params += t.Len()
	}
	f.Sums = f.Unfrozen(f.Params) - products
	return f
}

// freeze leaves out the n parameters that follow those of f.
func (f *Form) freeze(n int) {
	if len(f.frozen) == 0 || f.frozen[len(f.frozen)-1].End < f.Params {
		f.frozen = append(f.frozen, gap{Span{f.Params, f.Params}, f.Params - f.Unfrozen(f.Params)})
	}
	last := &f.frozen[len(f.frozen)-1]
	last.End, last.total = last.End+n, last.total+n
}

// Unfrozen counts the parameters before end that are not frozen.
func (f *Form) Unfrozen(end int) int {
	i := sort.Search(len(f.frozen), func(i int) bool { return f.frozen[i].First >= end })
	if i == 0 {
		return end
	}
	return max(end, f.frozen[i-1].End) - f.frozen[i-1].total
}

// Frozen returns the first run of frozen parameters among [low, high), or [high, high).
func (f *Form) Frozen(low, high int) Span {
	i := sort.Search(len(f.frozen), func(i int) bool { return f.frozen[i].End > low })
	if i == len(f.frozen) {
		return Span{high, high}
	}
	return f.frozen[i].within(low, high)
}

// within cuts a span that ends after low down to [low, high).
func (s Span) within(low, high int) Span { return Span{min(high, max(low, s.First)), min(high, s.End)} }

// saves reports whether the factors of a fully connected layer are small enough to be sent.
func saves(weights Tensor, batch int) bool {
	n := weights.Len()
	return n >= minWeights && n/minSaving/(weights.Dims[0]+weights.Dims[1]) >= batch
}

// Len is the number of floats of a gradient over some examples.
func (f *Form) Len(examples int) int { return f.Sums + examples*f.Row }

// Rows are the rows of a gradient of this form.
func (f *Form) Rows(v []float32) []float32 { return v[f.Sums:] }

// Final returns the offset from which a gradient vector is complete, once the backward pass
// has finished all parameters from first on. That pass runs from the last layer to the
// first. Rows are complete when all products are. The offset is 0 if all parameters before
// first are frozen.
func (f *Form) Final(first, examples int) int {
	if len(f.Products) > 0 && f.Products[0].First < first {
		return f.Len(examples)
	}
	return f.Unfrozen(first) // no product stands before it
}

// Statistic returns the first part of elements [low, high) of a gradient that belongs to a
// statistic, or [high, high).
func (f *Form) Statistic(low, high int) Span {
	i := sort.Search(len(f.Statistics), func(i int) bool { return f.Statistics[i].End > low })
	if i == len(f.Statistics) {
		return Span{high, high}
	}
	return f.Statistics[i].within(low, high)
}

// RoundBF16 rounds v, the elements of a gradient from first on, to bfloat16. Statistics
// keep their bits.
func (f *Form) RoundBF16(v []float32, first int) {
	for at, end := first, first+len(v); at < end; {
		s := f.Statistic(at, end)
		floats.RoundBF16(v[at-first : s.First-first])
		at = s.End
	}
}

// A Vector is the gradient over some examples. Micro-batch m is examples Cuts[m] to
// Cuts[m+1]. An evaluation has neither Cuts nor Data.
type Vector struct {
	*Form
	Cuts []int
	Data []float32
}

// Examples is the number of examples.
func (v Vector) Examples() int {
	if len(v.Cuts) == 0 {
		return 0
	}
	return v.Cuts[len(v.Cuts)-1]
}

// Summed is a gradient without factors.
func Summed(data []float32) Vector {
	return Vector{Form: &Form{Params: len(data), Sums: len(data)}, Data: data}
}

// Window returns the place of parameters [low, high) in a gradient. None of them may
// belong to a Product. Frozen ones take no room.
func (f *Form) Window(low, high int) (first, end int) {
	before := 0
	for _, p := range f.Products {
		switch {
		case p.First < low:
			before += p.Len()
		case p.First < high:
			panic(fmt.Sprintf("gradient: parameters [%d,%d) have factors from %d on, not sums", low, high, p.First))
		}
	}
	return f.Unfrozen(low) - before, f.Unfrozen(high) - before
}
