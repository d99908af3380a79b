package lanes

import (
	"math"
	"testing"

	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
	"convoy/kernels/internal/test/kerneltest"
)

// pointReference is what Lanes says about a stage at points written out, one
// example at a time.
type pointReference struct {
	tensor.Conv
	w []float32
}

// row is one row of a tile of some maps at the points; a row outside of them is 0.
func (r pointReference) row(t *toomCookMatrix, maps []float32, ch, h, w, row, tile, n int) [numToomCookPoints]float32 {
	if row < 0 || row >= h {
		return [numToomCookPoints]float32{}
	}
	return t.evaluate(maps[(ch*h+row)*w+tile*toomCookTileWidth:][:n])
}

func (r pointReference) kernel(o, ch, kh int) [numToomCookPoints]float32 {
	var v [numToomCookPoints]float32
	toomCookTransformKernelRow(&v, (*[toomCookTaps]float32)(r.w[((o*r.C+ch)*r.KH+kh)*toomCookTaps:]))
	return v
}

// each calls f for each row of each tile of some channels.
func (r pointReference) each(channels, rows int, f func(ch, row, tile int)) {
	for ch := range channels {
		for row := range rows {
			for tile := range r.OutW() / toomCookTileWidth {
				f(ch, row, tile)
			}
		}
	}
}

func multiplyAdd(sums *[numToomCookPoints]float32, x, y [numToomCookPoints]float32) {
	for i := range sums {
		sums[i] = isa.FMA(x[i], y[i], sums[i])
	}
}

func (r pointReference) sums(x []float32) []float32 {
	h, w := r.OutH(), r.OutW()
	y := make([]float32, r.OutputElements())
	r.each(r.O, h, func(o, row, tile int) {
		var sums [numToomCookPoints]float32
		for ch := range r.C {
			for kh := range r.KH {
				multiplyAdd(&sums, r.row(&toomCookInputTransform, x, ch, r.H, r.W, row+kh, tile, numToomCookPoints), r.kernel(o, ch, kh))
			}
		}
		toomCookOutputTransform.interpolate(&sums, y[(o*h+row)*w+tile*toomCookTileWidth:][:toomCookTileWidth])
	})
	return y
}

func (r pointReference) data(g []float32) []float32 {
	gx := make([]float32, r.InputElements())
	r.each(r.C, r.H, func(ch, row, tile int) {
		var sums [numToomCookPoints]float32
		for o := range r.O {
			for kh := r.KH - 1; kh >= 0; kh-- {
				multiplyAdd(&sums, r.row(&toomCookOutputTransform, g, o, r.OutH(), r.OutW(), row-kh, tile, toomCookTileWidth), r.kernel(o, ch, kh))
			}
		}
		v := make([]float32, numToomCookPoints)
		toomCookInputTransform.interpolate(&sums, v)
		kerneltest.AddInto(gx[(ch*r.H+row)*r.W+tile*toomCookTileWidth:][:numToomCookPoints], v)
	})
	return gx
}

func (r pointReference) weights(x, g []float32) []float32 {
	gw := make([]float32, r.NumWeights())
	for i := range r.O * r.C * r.KH {
		o, ch, kh := i/(r.C*r.KH), i/r.KH%r.C, i%r.KH
		var sums [numToomCookPoints]float32
		for tile := range r.OutW() / toomCookTileWidth {
			for row := range r.OutH() {
				multiplyAdd(&sums, r.row(&toomCookOutputTransform, g, o, r.OutH(), r.OutW(), row, tile, toomCookTileWidth),
					r.row(&toomCookInputTransform, x, ch, r.H, r.W, row+kh, tile, numToomCookPoints))
			}
		}
		toomCookWeightGradTransform.interpolate(&sums, gw[i*toomCookTaps:][:toomCookTaps])
	}
	return gw
}

// TestPointsAreAccurate holds the three directions of LeNet's second convolution
// against sums in float64.
func TestPointsAreAccurate(t *testing.T) {
	c := lenetStages(elementwise.ReLU, MaxPooled)[1].Conv
	z := kerneltest.Noise(1)
	x, w, g := z.Floats(c.InputElements()), z.Floats(c.NumWeights()), z.Floats(c.OutputElements())
	for i, v := range x {
		x[i] = max(0, v)
	}
	y, gx, gw := make([]float64, len(g)), make([]float64, len(x)), make([]float64, len(w))
	for i := range w {
		o, ch, kh, kw := i/(c.C*c.KH*c.KW), i/(c.KH*c.KW)%c.C, i/c.KW%c.KH, i%c.KW
		for j := range c.OutH() * c.OutW() {
			to, from := o*c.OutH()*c.OutW()+j, (ch*c.H+j/c.OutW()+kh)*c.W+j%c.OutW()+kw
			y[to] += float64(x[from]) * float64(w[i])
			gx[from] += float64(g[to]) * float64(w[i])
			gw[i] += float64(g[to]) * float64(x[from])
		}
	}
	r := pointReference{c, w}
	for _, d := range []struct {
		name string
		got  []float32
		want []float64
	}{{"forward", r.sums(x), y}, {"data", r.data(g), gx}, {"weights", r.weights(x, g), gw}} {
		var difference, size float64
		for i, v := range d.want {
			difference += (float64(d.got[i]) - v) * (float64(d.got[i]) - v)
			size += v * v
		}
		if e := math.Sqrt(difference / size); e > 2e-6 {
			t.Errorf("%s: a relative error of %.2g", d.name, e)
		}
	}
}
