package interleaved

import (
	"slices"

	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// A direction is the geometry of forward or of backward-data.
type direction struct {
	kernels               *gemm.IndirectKernels
	rows, columns         axis
	inputs, outputs       int // of a group
	inputStep, outputStep int // between their weights
	bundle                int // groups of a bundle
}

// newDirection returns forward for one group.
func newDirection(s tensor.Conv) direction {
	return direction{
		kernels: gemm.Indirect(), bundle: 1,
		rows: forwardAxis(s.H, s.OutH(), s.KH, s.StrideH, s.PadH), columns: forwardAxis(s.W, s.OutW(), s.KW, s.StrideW, s.PadW),
		inputs: s.C, outputs: s.O, inputStep: s.KH * s.KW, outputStep: s.C * s.KH * s.KW,
	}
}

// backward returns backward-data for forward.
func (d direction) backward() direction {
	d.rows, d.columns = d.rows.backward(), d.columns.backward()
	d.inputs, d.outputs = d.outputs, d.inputs
	d.inputStep, d.outputStep = d.outputStep, d.inputStep
	return d
}

// bundled returns d with the bundle for which an output pixel of some groups takes the fewest cycles.
func (d direction) bundled(groups int) (best direction) {
	lanes, least := d.kernels.Lanes, 0
	for q := 1; q <= lanes; q *= 2 {
		d.bundle = q
		steps := func(channels int) int { return q * channels * min(q, split.Even(q*channels, lanes).Parts) }
		products := d.rows.ceil(d.columns.ceil(d.depth())) * d.productCycles()
		shuffles := stepCycles*(steps(d.inputs)+steps(d.outputs))/lanes + stepCycles*d.vectors()
		if cost := split.Even(groups, q).Parts * (products + shuffles); q == 1 || cost < least {
			best, least = d, cost
		}
	}
	return best
}

// productCycles estimates a product of a bundle, in eighths of a cycle. Each panel loads the input again.
func (d *direction) productCycles() int {
	return 4*d.vectors() + 3*split.Even(d.vectors(), d.kernels.Vectors).Parts
}

// stepCycles is the same for a step of a shuffle.
const stepCycles = 12

// vectors returns how many vectors the outputs of a bundle take.
func (d *direction) vectors() int { return split.Even(d.bundle*d.outputs, d.kernels.Lanes).Parts }

// depth returns the weights of an output.
func (d *direction) depth() int { return d.rows.kernel * d.columns.kernel * d.inputs }

// packedFloats returns the memory of the packed weights of some groups.
func (d *direction) packedFloats(groups int) int {
	return split.Even(groups, d.bundle).Parts * d.depth() * d.vectors() * d.kernels.Lanes
}

// An axis is the rows or the columns of a direction. Its padded inputs are those from the first to
// the last that an output reads, with zeros outside of the image.
type axis struct {
	in, out, kernel     int
	whole               int // the outputs of all bands, of which out are those of one
	inStride, outStride int // one is the layer's stride, and the other 1
	offset              int // of the first tap of output 0
	origin, padded      int // the first padded input, and their number
	tapStep             int // from the kernel position of a phase's tap to that of the next
	phases              []tensor.PhaseOf
}

func forwardAxis(in, out, kernel, stride, pad int) axis {
	phases := []tensor.PhaseOf{{N: out, First: -pad, Taps: kernel, LastTap: 0}}
	return axis{in: in, out: out, whole: out, kernel: kernel, inStride: stride, outStride: 1, offset: -pad, tapStep: 1, phases: phases}.measured()
}

// backward returns the axis of backward-data for that of forward.
func (a axis) backward() axis {
	return axis{
		in: a.out, out: a.in, whole: a.in, kernel: a.kernel, inStride: 1, outStride: a.inStride, offset: 1 - a.offset - a.kernel,
		tapStep: -a.inStride, phases: tensor.PhaseLines(a.in, a.kernel, a.inStride, -a.offset),
	}.measured()
}

// band returns the axis of the first of q bands. All have the same phases.
func (a axis) band(q int) axis {
	a.out, a.phases = split.Even(a.whole, q*a.outStride).Parts*a.outStride, slices.Clone(a.phases)
	for i := range a.phases {
		a.phases[i].N = a.out / a.outStride
	}
	return a.measured()
}

func (a axis) measured() axis {
	a.origin = a.ceil(a.offset)
	a.padded = max(a.end(a.out-1), 1)
	return a
}

// ceil divides by outStride and rounds up.
func (a *axis) ceil(n int) int {
	if n > 0 {
		n += a.outStride - 1
	}
	return n / a.outStride
}

// first and end return the padded inputs that an output reads. Both count over all examples.
func (a *axis) first(out int) int { return a.input(out, 0) }
func (a *axis) end(out int) int   { return a.input(out, a.kernel) }

func (a *axis) input(out, tap int) int {
	return out/a.out*a.padded + a.ceil(out%a.out*a.inStride+a.offset+tap) - a.origin
}

// imageEnd is end without the padding.
func (a *axis) imageEnd(out int) int {
	return out/a.out*a.in + min(max(a.end(out%a.out)+a.origin, 0), a.in)
}

// most returns how many padded inputs n successive outputs read at most.
func (a *axis) most(n int) int {
	examples := (n+a.out-2)/a.out + 1
	return min(a.ceil(n*a.inStride)+examples*(a.ceil(a.kernel)+1), examples*a.padded)
}

// reached reports whether each output has a tap.
func (a *axis) reached() bool { return len(a.phases) == min(a.outStride, a.out) }
