package kernels

// depthwise computes a convolution in which each channel is a group with one output. It has the
// channels in the lanes of the vectors, and works on strips of rows of a block of channels, which
// stay in the cache.
//
// How it rounds: each channel like a direct convolution with C = O = 1.
type depthwise struct {
	s           Conv
	forth, back depthwisePass
	bias        []float32 // as wide as the vectors
}

func newDepthwise(s Conv) *depthwise {
	return &depthwise{s: s, forth: newForwardPass(s), back: depthwisePass{
		rows: phaseLines(s.H, s.KH, s.StrideH, s.PadH), columns: phaseLines(s.W, s.KW, s.StrideW, s.PadW),
		in: strided{s.OutH(), s.OutW(), 1, 1}, out: strided{s.H, s.W, s.StrideH, s.StrideW},
		tapH: -s.StrideH, tapW: -s.StrideW,
	}}
}

func (d *depthwise) name() string { return "depthwise" }

func (d *depthwise) bytes([]int) int { return 4 * round16(d.s.C) * (2*d.s.KH*d.s.KW + 1) }

func (d *depthwise) pack(_ *Pool, w []float32, backward bool) {
	d.forth.pack(d.s, w)
	if backward {
		d.back.pack(d.s, w)
	}
}

func (d *depthwise) forward(p *Pool, n int, x Maps, b []float32, relu bool, y Maps) {
	d.forwardStrips(p, n, Source{Maps: x}, b, relu, Sink{Maps: y})
}

func (d *depthwise) forwardStrips(p *Pool, n int, x Source, b []float32, relu bool, y Sink) {
	e := ending{bias: widen(&d.bias, round16(d.s.C), b, false), low: noLow}
	if relu {
		e.low = 0
	}
	d.forwardTo(p, n, x, e, y)
}

func (d *depthwise) forwardTo(p *Pool, n int, x Source, e ending, y Sink) {
	p.ops.depthwise.run(depthwiseCall{pool: p, s: &d.s, n: n, pass: &d.forth, in: x, ending: e, out: y})
}

func (d *depthwise) backwardData(p *Pool, n int, gy, gx Maps, add bool) {
	d.backwardStrips(p, Source{}, Source{Maps: gy}, []int{0, n}, nil, nil, Sink{Maps: gx}, add)
}

func (d *depthwise) backwardWeights(p *Pool, x, gy Maps, cuts []int, gw, gb []float32) {
	d.backwardStrips(p, Source{Maps: x}, Source{Maps: gy}, cuts, gw, gb, Sink{}, false)
}

func (d *depthwise) backwardStrips(p *Pool, x, gy Source, cuts []int, gw, gb []float32, gx Sink, add bool) {
	call := depthwiseCall{pool: p, s: &d.s, n: cuts[len(cuts)-1], in: gy, out: gx, ending: ending{add: add, low: noLow}}
	if gx.V != nil {
		call.pass = &d.back
	}
	j := &p.ops.depthwise
	if gw != nil {
		call.x = x
		j.cuts = append(j.cuts[:0], cuts...)
		call.gw, call.gb = gw, gb
	}
	j.run(call)
}
