package kernels

// direct computes a convolution by its definition, as an implicit GEMM. It transforms no
// operand and needs no im2col matrix. In NHWC order the pixels under one row of the kernel
// are one contiguous run of KW·C numbers, so the micro-kernels read the image in place
// (after Georganas et al., "Anatomy of high-performance deep learning convolutions on SIMD
// architectures", 2018).
//
// How it rounds: Forward sums over (kh, kw, c) in that order. BackwardData sums over (oh, ow,
// o), for the kernel rows and columns that reach the input pixel. A run is KW·C products long
// in Forward, and in BackwardData the pixel's kernel columns times O. If a run has at most 256
// products, a piece is as many whole kernel rows as fit into 256, and the rows are spread
// evenly over the pieces. Otherwise each run is cut evenly into as few pieces as have at most
// 256. A piece is one FMA chain from +0. The pieces are added in order to the bias, or to the
// contents of gx, or else to the first of them. Products with the zeros around an image count.
//
// BackwardWeights sums over a micro-batch's (n, oh, ow) in that order. An example has P =
// OutH·OutW products. If P is at most 256, a piece is 256/P whole examples, counted from the
// micro-batch's first. If P is above 256, a piece is whole output rows of one example, which
// are spread evenly over as few pieces as have at most 256 products. If OutW is above 256 too,
// each output row is cut evenly.
type direct struct {
	s             Conv
	forth         correlation
	rows, columns []phaseOf // the phases of input pixels that the kernel reaches
	back          phases    // one for each pair of these, from the first pack for it on
	filler        zeroJob
	weights       weightGradient
}

func newDirect(s Conv) *direct {
	d := &direct{s: s, forth: newForwardCorrelation(s), weights: newWeightGradient(s)}
	d.rows, d.columns = phaseLines(s.H, s.KH, s.StrideH, s.PadH), phaseLines(s.W, s.KW, s.StrideW, s.PadW)
	return d
}

func newForwardCorrelation(s Conv) correlation {
	c := correlation{
		channels: s.C, outputs: s.O, kh: s.KH, kw: s.KW,
		inH: s.H, inW: s.W, top: -s.PadH, left: -s.PadW, strideH: s.StrideH, strideW: s.StrideW,
		rows: s.OutH(), width: s.OutW(), out: lattice{s.OutH(), s.OutW(), 0, 0, 1, 1},
		weights: weightOrder{0, s.Weights() / s.O, s.KH * s.KW, s.KW, 1},
	}
	c.plan()
	return c
}

func (d *direct) name() string {
	if d.s.KH*d.s.KW == 1 {
		return "1×1"
	}
	return "direct"
}

func (d *direct) pack(p *Pool, w []float32, backward bool) {
	d.forth.pack(p, w)
	if !backward {
		return
	}
	if d.back == nil {
		d.back = newPhases(d.s, d.rows, d.columns)
	}
	for i := range d.back {
		d.back[i].pack(p, w)
	}
}

func (d *direct) forward(p *Pool, n int, x Maps, b []float32, relu bool, y Maps) {
	d.forwardStrips(p, n, Source{Maps: x}, b, relu, Sink{Maps: y})
}

func (d *direct) forwardStrips(p *Pool, n int, x Source, b []float32, relu bool, y Sink) {
	low := noLow
	if relu {
		low = 0
	}
	d.forth.run(p, n, correlationCall{in: x, out: y, bias: d.forth.widen(b, false), low: low})
}

func (d *direct) backwardData(p *Pool, n int, gy, gx Maps, add bool) {
	d.dataStrips(p, n, Source{Maps: gy}, Sink{Maps: gx}, add)
}

func (d *direct) dataStrips(p *Pool, n int, gy Source, gx Sink, add bool) {
	if reached := len(d.back) == min(d.s.StrideH, d.s.H)*min(d.s.StrideW, d.s.W); !reached && !add {
		d.filler = zeroJob{gx.Maps, d.s.H * d.s.W, d.s.C}
		p.run(n, &d.filler)
		d.filler = zeroJob{}
	}
	d.back.run(p, n, gy, gx, add)
}

func (d *direct) backwardWeights(p *Pool, x, gy Maps, cuts []int, gw, gb []float32) {
	d.backwardStrips(p, Source{Maps: x}, Source{Maps: gy}, cuts, gw, gb, Sink{}, false)
}

func (d *direct) backwardStrips(p *Pool, x, gy Source, cuts []int, gw, gb []float32, gx Sink, add bool) {
	g := &d.weights
	if gw != nil {
		g.prepare(weightCall{pool: p, x: x, gy: gy, cuts: cuts, gw: gw, gb: gb})
	}
	if gw != nil && gx.V != nil && g.carries(d.back) {
		c := &d.back[0]
		g.call.data, c.call = c, correlationCall{out: gx, low: noLow, add: add}
		gx.begin()
		g.run()
		c.call = correlationCall{}
		return
	}
	if gx.V != nil && gy.store != nil && (gw != nil || len(d.back) > 1) { // it would be loaded again
		gy = Source{Maps: gy.store.run(p)}
	}
	if gw != nil {
		g.call.gy = gy
		g.run()
	}
	if gx.V != nil {
		d.dataStrips(p, cuts[len(cuts)-1], gy, gx, add)
	}
}

func (d *direct) bytes([]int) int {
	return 4 * (d.forth.floats() + phaseFloats(d.s, d.rows, d.columns))
}

// A zeroJob writes zeros to maps, one example per task.
type zeroJob struct {
	m         Maps
	pixels, c int
}

func (j *zeroJob) do(_, task int) {
	for q := range j.pixels {
		clear(j.m.from(task*j.pixels + q).V[:j.c])
	}
}
