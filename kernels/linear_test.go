package kernels

import (
	"fmt"
	"testing"

	"convoy/internal/test/skip"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/test/kerneltest"
)

var linears = []Linear{{1, 1}, {30, 7}, {5, 40}, {300, 3}, {33, 300}, {515, 2}, {64, 32}, {1024, 2}}

func TestFullyConnected(t *testing.T) {
	for i, s := range linears {
		for _, n := range exampleCounts(1, 5, 40) {
			t.Run(fmt.Sprintf("%+v×%d", s, n), func(t *testing.T) {
				skip.Case(t, n < 40)
				checkFullyConnected(t, s, n, uint32(i*4+n))
			})
		}
	}
	for _, n := range []int{3, 40} { // with 40 they are copied
		t.Run(fmt.Sprint("many weights×", n), func(t *testing.T) {
			skip.Case(t, n < 40, skip.Emulation, skip.PureGo)
			checkFullyConnected(t, Linear{259, 260}, n, 5)
		})
	}
}

func TestFullyConnectedWithALongMicroBatch(t *testing.T) {
	checkFullyConnected(t, Linear{2, 3}, 600, 16)
}

func FuzzFullyConnected(f *testing.F) {
	for i, s := range linears {
		f.Add(s.I, s.O, 9, uint32(i))
	}
	f.Fuzz(func(t *testing.T, i, o, n int, seed uint32) {
		s := Linear{i, o}
		if s.Check() != nil || n < 1 || n > 1000 || s.FLOPs()*n > 1e6 || (s.I+s.O)*n > 1e5 {
			t.Skip()
		}
		checkFullyConnected(t, s, n, seed)
	})
}

// cutSum adds up n products from init on, cut at every 256th.
func cutSum(s termSum, n int, product func(k int) (a, b float32)) float32 {
	for k := range n {
		a, b := product(k)
		s.part = isa.FMA(a, b, s.part)
		if (k+1)%split.MaxKBlockSize == 0 || k+1 == n {
			s.cut()
		}
	}
	return s.total
}

func referenceLinear(s Linear, n int, x, w, b, gy, y, gx []float32) {
	for i := range y {
		n, o := i/s.O, i%s.O
		var sum termSum
		if b != nil {
			sum = begin(b[o])
		}
		y[i] = cutSum(sum, s.I, func(k int) (float32, float32) { return w[o*s.I+k], x[n*s.I+k] })
	}
	for i := range gx {
		n, i0 := i/s.I, i%s.I
		gx[i] = cutSum(termSum{}, s.O, func(k int) (float32, float32) { return gy[n*s.O+k], w[k*s.I+i0] })
	}
}

func referenceLinearWeights(s Linear, x, gy []float32, cuts []int, gw, gb []float32) {
	sum := func(o int, factor func(n int) float32) float32 {
		v, _ := treeSum(0, len(cuts)-1, func(m int) (float32, bool) {
			return cutSum(termSum{}, cuts[m+1]-cuts[m], func(k int) (float32, float32) {
				return gy[(cuts[m]+k)*s.O+o], factor(cuts[m] + k)
			}), cuts[m] < cuts[m+1]
		})
		return v
	}
	for i := range gw {
		gw[i] = sum(i/s.I, func(n int) float32 { return x[n*s.I+i%s.I] })
	}
	for o := range gb {
		gb[o] = sum(o, func(int) float32 { return 1 })
	}
}

// checkFullyConnected compares with the references, bit for bit, for every
// implementation and several numbers of threads.
func checkFullyConnected(t *testing.T, s Linear, n int, seed uint32) {
	z := kerneltest.Noise(seed)
	x, gy := z.FloatsWithTiesAndZeros(n*s.I), z.Floats(n*s.O)
	w, b := z.Floats(s.Weights()), z.Floats(s.O)
	y, yPlain, gx := kerneltest.NaNBuffer(n*s.O), kerneltest.NaNBuffer(n*s.O), kerneltest.NaNBuffer(n*s.I)
	gw, gb, cuts := kerneltest.NaNBuffer(s.Weights()), kerneltest.NaNBuffer(s.O), kerneltest.RandomMicroBatchCuts(n, seed)
	referenceLinear(s, n, x, w, nil, gy, yPlain, gx)
	referenceLinear(s, n, x, w, b, gy, y, gx)
	for i, v := range y {
		if 0 > v {
			y[i] = 0
		}
	}
	referenceLinearWeights(s, x, gy, cuts, gw, gb)
	kerneltest.EachISA(t, func(t *testing.T) {
		for _, threads := range kerneltest.ThreadCounts() {
			p := NewPool(threads)
			l := NewFullyConnected(s)
			got := kerneltest.NaNBuffer(n * s.O)
			l.Pack(p, w)
			l.Forward(p, n, x, w, b, true, got)
			kerneltest.AssertSameBits(t, "y", got, y)
			l.Forward(p, n, x, w, nil, false, got)
			kerneltest.AssertSameBits(t, "y without bias", got, yPlain)
			got = kerneltest.NaNBuffer(n * s.I)
			l.BackwardData(p, n, gy, w, got)
			kerneltest.AssertSameBits(t, "gx", got, gx)
			gotW, gotB := kerneltest.NaNBuffer(s.Weights()), kerneltest.NaNBuffer(s.O)
			l.BackwardWeights(p, x, gy, cuts, gotW, gotB)
			kerneltest.AssertSameBits(t, fmt.Sprintf("gw for cuts %v", cuts), gotW, gw)
			kerneltest.AssertSameBits(t, "gb", gotB, gb)
			l.BackwardWeights(p, x, gy, cuts, gotW, nil)
			kerneltest.AssertSameBits(t, "gw without bias", gotW, gw)
			p.Close()
		}
	})
}
