package kernels

import (
	"cmp"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/remap"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// dilated computes a dilated convolution by space-to-batch. Pixels that lie a dilation apart form a
// smaller image, a phase, in which the kernel's taps are neighbours. Each phase is one example of an
// undilated convolution, which can take any other algorithm and rounds as that does.
type dilated struct {
	algorithm // of the phases
	s         Conv
	in, out   remap.Map // from x and y to their phases
	x, y      []float32 // the phases, or their gradients
	cuts      []int
}

// phases are the phases along one axis. Output o belongs to phase o mod period. All phases have the
// size of the first, so the others may end with an output that is not used, and whose gradient is zero.
type phases struct {
	period, count     int
	size, stride, pad int // of the undilated convolution
	outputs           int // of a phase
}

func (a convAxis) phases() (p phases) {
	gcd := a.stride
	for rest := a.dilation; rest > 0; {
		gcd, rest = rest, gcd%rest
	}
	p.period, p.stride = a.dilation/gcd, a.stride/gcd
	p.count, p.outputs = min(p.period, a.outputs()), (a.outputs()+p.period-1)/p.period
	padded := (p.outputs-1)*p.stride + a.kernel
	// The zeros that all phases have at both ends are left to the convolution, which skips their gradient.
	leading := (a.pad - (p.count-1)*a.stride + a.dilation - 1) / a.dilation
	trailing := padded - (a.pad+a.size+a.dilation-1)/a.dilation
	p.pad = max(0, min(leading, trailing, (padded-1)/2))
	p.size = padded - 2*p.pad
	return p
}

// copies returns where the phases lie in the input and in the output.
func (a convAxis) copies() (in, out remap.Axis) {
	p := a.phases()
	in = remap.Axis{Source: a.size, Size: p.size, Step: a.dilation}
	out = remap.Axis{Source: a.outputs(), Size: p.outputs, Step: p.period}
	for i := range p.count {
		in.Copies = append(in.Copies, in.Inside(i*a.stride-a.pad+p.pad*a.dilation))
		out.Copies = append(out.Copies, out.Inside(i))
	}
	return in, out
}

// checkPhases returns an error if the phases of one example are too large.
func (s Conv) checkPhases() error {
	const remedy = "take smaller images, fewer channels or a smaller dilation"
	v, h := s.rows().phases(), s.columns().phases()
	return cmp.Or(
		within(maxValues, "its input in phases", remedy, s.C, v.count*(v.size+2*v.pad), h.count*(h.size+2*h.pad)),
		within(maxValues, "its output in phases", remedy, s.O, v.count*v.outputs, h.count*h.outputs))
}

func newDilated(s Conv, onlyDirect, mixed bool) *dilated {
	phase, v, h := s.inner(), s.rows().phases(), s.columns().phases()
	phase.H, phase.StrideH, phase.PadH = v.size, v.stride, v.pad
	phase.W, phase.StrideW, phase.PadW = h.size, h.stride, h.pad
	d := &dilated{algorithm: chooseAlgorithm(phase, onlyDirect, mixed), s: s, in: remap.Map{C: s.C}, out: remap.Map{C: s.O}}
	d.in.Rows, d.out.Rows = s.rows().copies()
	d.in.Columns, d.out.Columns = s.columns().copies()
	return d
}

func (*dilated) Strips() bool               { return false }
func (*dilated) Fuses(tensor.Epilogue) bool { return false }
func (d *dilated) Share(from any)           { d.algorithm.Share(from.(*dilated).algorithm) }

func (d *dilated) Multiplications() (int, int, int) {
	forward, data, weights := d.algorithm.Multiplications()
	return d.in.Copies() * forward, d.in.Copies() * data, d.in.Copies() * weights
}

func (d *dilated) Bytes(cuts []int) int {
	return d.algorithm.Bytes(d.phaseCuts(cuts)) + 4*cuts[len(cuts)-1]*(d.in.Floats()+d.out.Floats())
}

// phaseCuts returns the boundaries of the micro-batches, counted in phases.
func (d *dilated) phaseCuts(cuts []int) []int {
	d.cuts = d.cuts[:0]
	for _, cut := range cuts {
		d.cuts = append(d.cuts, cut*d.in.Copies())
	}
	return d.cuts
}

// buffers returns room for the phases of n examples.
func (d *dilated) buffers(n int) (x, y tensor.Maps) {
	d.x, d.y = floats.GrownAligned(d.x, n*d.in.Floats()), floats.GrownAligned(d.y, n*d.out.Floats())
	return tensor.Maps{V: d.x, Pitch: d.s.C}, tensor.Maps{V: d.y, Pitch: d.s.O}
}

// forwardFloats is about how many values of phases Forward holds at a time. So they stay in the cache,
// and the larger batches of evaluations need little more memory than training.
const forwardFloats = 1 << 20

func (d *dilated) Forward(p *threads.Pool, n int, x strips.Input, e tensor.Epilogue, y strips.Sink) {
	atOnce := max(1, forwardFloats/(d.in.Floats()+d.out.Floats()))
	for first := 0; first < n; first += atOnce {
		count := min(atOnce, n-first)
		in, out := d.buffers(count)
		d.in.Gather(p, count, x.Maps.From(first*d.s.H*d.s.W), in)
		d.algorithm.Forward(p, count*d.in.Copies(), strips.Input{Maps: in}, e, strips.Sink{Maps: out})
		d.out.Scatter(p, count, out, y.Maps.From(first*d.s.OutH()*d.s.OutW()), false)
	}
}

// Backward computes its directions one after the other, so that x and gx can share a buffer.
func (d *dilated) Backward(p *threads.Pool, n int, x, gy strips.Input, cuts []int, gw, gb []float32, gx strips.Sink, add bool) {
	in, out := d.buffers(n)
	d.out.Gather(p, n, gy.Maps, out)
	if gw != nil {
		d.in.Gather(p, n, x.Maps, in)
		d.algorithm.Backward(p, n*d.in.Copies(), strips.Input{Maps: in}, strips.Input{Maps: out}, d.phaseCuts(cuts), gw, gb, strips.Sink{}, false)
	}
	if gx.V != nil {
		d.algorithm.Backward(p, n*d.in.Copies(), strips.Input{}, strips.Input{Maps: out}, nil, nil, nil, strips.Sink{Maps: in}, false)
		d.in.Scatter(p, n, in, gx.Maps, add)
	}
}
