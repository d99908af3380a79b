package kernels

import (
	"fmt"
)

// A Stage is one convolution of an InvertedResidual, with the activation that follows it.
type Stage struct {
	Conv
	Activation FusedActivation
}

// An InvertedResidual is the plan of a block as in Sandler et al., "MobileNetV2: inverted
// residuals and linear bottlenecks", 2018, for the forward pass with fixed weights. Its stages are
//
//   - an expansion, which may be missing: a convolution without groups, usually of 1×1,
//   - a depthwise convolution of 3×3 or 5×5, with a stride of 1 or 2 and the padding that keeps
//     the size,
//   - a projection of 1×1, to which a shortcut may be added before its activation. It may be
//     missing behind an expansion, as before squeeze-and-excitation.
//
// It computes strips of rows, so that the expanded maps stay in the cache. Each stage is
// bit-identical to a direct Convolution, followed by a Channelwise of scale 1 if it has a sum or
// an activation other than ReLU. After Pack, callers with different pools may share the plan.
type InvertedResidual struct {
	stages []Stage
	sums   bool
	middle int // the depthwise stage

	expansion, projection *correlation // their calls have the bias and the bounds
	depthwise             Stage
	width                 int // the expanded channels, rounded up to 16s
	filter                depthwisePass
	ending                ending
	smooth                columnPass // for activations that are not clamps
}

// NewInvertedResidual plans two or three stages, or returns nil if they do not form such a block.
// sums says that there is a shortcut.
func NewInvertedResidual(stages []Stage, sums bool) *InvertedResidual {
	if len(stages) < 2 || len(stages) > 3 {
		return nil
	}
	for i, s := range stages {
		must(s.Check())
		if i > 0 && !stages[i-1].feeds(s.Conv) {
			return nil
		}
	}
	middle := 0
	if len(stages) == 3 || stages[0].groups() == 1 {
		middle = 1
	}
	d, last := stages[middle], stages[len(stages)-1]
	r := &InvertedResidual{stages: stages, sums: sums, middle: middle, depthwise: d, width: round16(d.C)}
	if middle == 1 && stages[0].groups() > 1 || !d.filtersStrips() || sums && !r.projects() {
		return nil
	}
	if _, _, clamps := last.Activation.clamp(); r.projects() && (!last.pointwise() || last.groups() > 1 || !clamps) {
		return nil
	}
	return r
}

func (r *InvertedResidual) projects() bool { return r.middle+1 < len(r.stages) }

// feeds reports whether the output of s has the shape of the input of next.
func (s Conv) feeds(next Conv) bool { return s.O == next.C && s.OutH() == next.H && s.OutW() == next.W }

func (s Conv) filtersStrips() bool {
	return s.depthwise() && (s.KH == 3 || s.KH == 5) && s.StrideH <= maxDepthwiseStride &&
		s.KW == s.KH && s.StrideW == s.StrideH && s.PadH == s.KH/2 && s.PadW == s.PadH
}

// Pack copies the weights [O][C / Groups][KH][KW] and the bias [O] of a stage into the plan. Call
// it once for each stage.
func (r *InvertedResidual) Pack(p *Pool, stage int, w, b []float32) {
	s, last := r.stages[stage], len(r.stages)-1
	length("InvertedResidual.Pack", "w", len(w), s.Weights())
	length("InvertedResidual.Pack", "b", len(b), s.O)
	positive := s.Activation.Kind != FusedIdentity && s.Activation.Kind != FusedReLU || stage == last && r.sums
	if stage == r.middle {
		r.packDepthwise(w, b, positive)
		return
	}
	c := newForwardCorrelation(s.Conv)
	if stage < r.middle { // its tiles end with the rows
		c.isa = active.shaped(c.width, c.outputs)
	}
	c.pack(p, w)
	c.call.bias = c.widen(b, positive)
	c.call.low, c.call.high, _ = s.Activation.clamp()
	if stage < r.middle {
		c.outputs, r.expansion = r.width, &c
	} else {
		r.projection = &c
	}
}

func (r *InvertedResidual) packDepthwise(w, b []float32, positive bool) {
	s := r.depthwise
	r.filter = newForwardPass(s.Conv)
	r.filter.pack(s.Conv, w)
	widen(&r.ending.bias, r.width, b, positive)
	r.ending.low, r.ending.high, _ = s.Activation.clamp()
	identity := NewChannelwise(r.width, 1)
	identity.prepare()
	r.smooth = columnPass{folding: identity.folding, form: formValue, table: identity.table}
}

// oddPitch returns a pitch for some 16s of channels at which pixels use all sets of a cache.
func oddPitch(channels int) int { return channels | 16 }

// Forward computes y from x for n examples. z is the shortcut, if the block has one. All maps may be
// windows, and y must not overlap the others.
func (r *InvertedResidual) Forward(p *Pool, n int, x, z, y Maps) {
	const op = "InvertedResidual.Forward"
	first, last := r.stages[0], r.stages[len(r.stages)-1]
	pixels := last.OutH() * last.OutW()
	x.check(op, "x", n*first.H*first.W, first.C)
	y.check(op, "y", n*pixels, last.O)
	if r.filter.weights == nil || r.projects() && r.projection == nil || r.middle == 1 && r.expansion == nil {
		panic(fmt.Sprintf("kernels: %s: call Pack for each of the %d stages first", op, len(r.stages)))
	}
	if r.sums {
		z.check(op, "z", n*pixels, last.O)
	}
	j, some := &p.ops.inverted, r.atOnce(n, p.threads)
	for low := 0; low < n; low += some {
		*j = invertedJob{InvertedResidual: r, pool: p, x: x.from(low * first.H * first.W), y: y.from(low * pixels)}
		if r.projects() {
			j.project = *r.projection
			j.project.call.out = Sink{Maps: j.y}
		}
		if r.sums {
			j.project.call.shortcut = z.from(low * pixels)
		}
		j.run(min(some, n-low))
	}
	*j = invertedJob{}
}

// activate applies an activation to a row, unless the loops have done it.
func (r *InvertedResidual) activate(l *local, a FusedActivation, row Maps, pixels, channels int) {
	if _, _, clamps := a.clamp(); clamps {
		return
	}
	pass := r.smooth
	pass.c, pass.pixels, pass.activation = channels, 1, a
	pass.maps[columnX], pass.maps[columnY] = row, row
	pass.run(&l.columns, 0, pixels, nil)
}
