package kernels

import (
	"math"
	"testing"

	"convoy/internal/numeric/threads"
	"convoy/internal/test/skip"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/test/kerneltest"
)

// eachThreads runs f with several numbers of threads.
func eachThreads(f func(p *Pool)) {
	for _, threads := range kerneltest.ThreadCounts() {
		p := NewPool(threads)
		f(p)
		p.Close()
	}
}

// eachImplAndThreads runs f with every implementation and several numbers of threads.
func eachImplAndThreads(t *testing.T, f func(t *testing.T, p *Pool)) {
	kerneltest.EachISA(t, func(t *testing.T) { eachThreads(func(p *Pool) { f(t, p) }) })
}

// mapsOf returns maps of pixels × c in the middle of wider ones, unless dense,
// with v's elements.
func mapsOf(v []float32, pixels, c int, dense bool) Maps {
	m := Maps{kerneltest.NaNBuffer(pixels * c), c}
	if !dense {
		m = Maps{kerneltest.NaNBuffer(pixels * (c + 7)), c + 7}.Window(3)
	}
	for i := range len(v) / c {
		copy(m.V[i*m.Pitch:], v[i*c:][:c])
	}
	return m
}

// floats are the elements of maps in order.
func (m Maps) floats(pixels, c int) []float32 {
	v := make([]float32, 0, pixels*c)
	for i := range pixels {
		v = append(v, m.V[i*m.Pitch:][:c]...)
	}
	return v
}

// awkward are numbers at the edges of what operations do.
var awkward = []float32{
	0, float32(math.Copysign(0, -1)), 1e-45, -1e-45, 1e-38, -1e-38, 1e-30, 1e-8, -1e-8, 0.34657359, -0.3465736, 0.6931472,
	17.328679, -17.328679, 87.33654, -87.33655, 88.72284, -88.72284, 90, -90, 103.97, -103.97208, 103.9721, -104, 200, -200,
	math.MaxFloat32, -math.MaxFloat32, float32(math.Inf(1)), float32(math.Inf(-1)), 1, -1, 20, -20, 9, -9, 10.5,
}

// activations are the elementwise operations with what defines them.
var activations = []struct {
	name     string
	forward  func(p *Pool, pixels, c int, x, y Maps)
	backward func(p *Pool, pixels, c int, y, gy, gx Maps)
	f, df    func(a, b float32) float32
	exact    func(x float64) float64
}{
	{"ReLU", ReLUForward, ReLUBackward, elementwise.ReLUForward, elementwise.ReLUBackward, func(x float64) float64 { return max(x, 0) }},
	{"sigmoid", SigmoidForward, SigmoidBackward, elementwise.SigmoidForward, elementwise.SigmoidBackward, func(x float64) float64 { return 1 / (1 + math.Exp(-x)) }},
	{"tanh", TanhForward, TanhBackward, elementwise.TanhForward, elementwise.TanhBackward, math.Tanh},
	{"scaled tanh", ScaledTanhForward, ScaledTanhBackward, elementwise.ScaledTanhForward, elementwise.ScaledTanhBackward, func(x float64) float64 { return 1.7159 * math.Tanh(2*x/3) }},
}

func TestActivations(t *testing.T) {
	for _, size := range [][2]int{{1, 1}, {3, 5}, {7, 16}, {5, 37}, {1, 3 * threads.TaskFloats}, {threads.TaskFloats/20 + 3, 40}} {
		t.Run(name(size), func(t *testing.T) {
			skip.Case(t, size[0]*size[1] < threads.TaskFloats, skip.Emulation, skip.PureGo)
			kerneltest.EachISA(t, func(t *testing.T) { checkActivations(t, size[0], size[1], uint32(size[0])) })
		})
	}
}

func FuzzActivations(f *testing.F) {
	f.Add(3, 17, uint32(1))
	f.Add(9, 64, uint32(2))
	f.Fuzz(func(t *testing.T, pixels, c int, seed uint32) {
		if pixels < 1 || c < 1 || pixels > 1000 || c > 1000 {
			t.Skip()
		}
		kerneltest.EachISA(t, func(t *testing.T) { checkActivations(t, pixels, c, seed) })
	})
}

func checkActivations(t *testing.T, pixels, c int, seed uint32) {
	t.Helper()
	z := kerneltest.Noise(seed)
	x, gy := z.Floats(pixels*c), z.Floats(pixels*c)
	for i := range x {
		x[i] *= float32(i % 23)
		if i%3 == 0 {
			x[i] = awkward[i/3%len(awkward)]
		}
	}
	for _, op := range activations {
		y, gx := make([]float32, len(x)), make([]float32, len(x))
		for i := range x {
			y[i] = op.f(x[i], 0)
			gx[i] = op.df(y[i], gy[i])
		}
		eachThreads(func(p *Pool) {
			for _, dense := range []bool{true, false} {
				in, out := mapsOf(x, pixels, c, dense), mapsOf(nil, pixels, c, dense)
				op.forward(p, pixels, c, in, out)
				kerneltest.AssertSameBits(t, op.name, out.floats(pixels, c), y)
				op.forward(p, pixels, c, in, in)
				kerneltest.AssertSameBits(t, op.name+" in place", in.floats(pixels, c), y)
				g, g2 := mapsOf(gy, pixels, c, dense), mapsOf(nil, pixels, c, !dense)
				op.backward(p, pixels, c, out, g, g2)
				kerneltest.AssertSameBits(t, op.name+" gx", g2.floats(pixels, c), gx)
				op.backward(p, pixels, c, out, g, g)
				kerneltest.AssertSameBits(t, op.name+" gx in place", g.floats(pixels, c), gx)
			}
		})
	}
}

// TestActivationAccuracy compares with float64 over many magnitudes.
func TestActivationAccuracy(t *testing.T) {
	skip.Under(t, skip.Bochs, "runs no assembly")
	for _, op := range activations {
		worst, at := 0.0, float32(0)
		for bits := uint32(0x20000000); bits < 0x43000000; bits += 1777 {
			for _, x := range []float32{math.Float32frombits(bits), -math.Float32frombits(bits)} {
				if op.name == "sigmoid" && x < -88 {
					continue // TestActivationLimits
				}
				if d := ulps32(op.f(x, 0), op.exact(float64(x))); d > worst {
					worst, at = d, x
				}
			}
		}
		t.Logf("%s: at most %.2f ulp, at %g", op.name, worst, at)
		bound := 2.5
		if op.name == "scaled tanh" {
			bound = 3.5 // two products more are rounded
		}
		if worst > bound {
			t.Errorf("%s(%g) is %.2f ulp off", op.name, at, worst)
		}
	}
}

// ulps32 is the distance of got from want in units of want's last place as a
// float32.
func ulps32(got float32, want float64) float64 {
	_, e := math.Frexp(want)
	return math.Abs(float64(got)-want) / math.Ldexp(1, max(e-24, -149))
}

func TestActivationLimits(t *testing.T) {
	inf := float32(math.Inf(1))
	for _, c := range []struct {
		f       func(a, b float32) float32
		x, want float32
	}{
		{elementwise.SigmoidForward, inf, 1},
		{elementwise.SigmoidForward, -inf, 0},
		{elementwise.SigmoidForward, 0, 0.5},
		{elementwise.SigmoidForward, awkward[1], 0.5},
		{elementwise.SigmoidForward, -88.5, 0},
		{elementwise.SigmoidForward, -105, 0},
		{elementwise.SigmoidForward, 17.4, 1},
		{elementwise.SigmoidForward, 500, 1},
		{elementwise.TanhForward, inf, 1},
		{elementwise.TanhForward, -inf, -1},
		{elementwise.TanhForward, 0, 0},
		{elementwise.TanhForward, awkward[1], awkward[1]},
		{elementwise.TanhForward, 1e-45, 1e-45},
		{elementwise.TanhForward, -1e-39, -1e-39},
		{elementwise.ScaledTanhForward, inf, 1.7159},
		{elementwise.ScaledTanhForward, -inf, -1.7159},
		{elementwise.ScaledTanhForward, awkward[1], awkward[1]},
		{elementwise.ReLUForward, awkward[1], awkward[1]},
		{elementwise.ReLUForward, -1, 0},
	} {
		kerneltest.AssertSameBits(t, "limit", []float32{c.f(c.x, 0)}, []float32{c.want})
	}
	kerneltest.EachISA(t, func(t *testing.T) {
		p := newPool(t, 1)
		for _, op := range activations {
			m := Maps{kerneltest.NaNBuffer(32), 32}
			op.forward(p, 1, 32, m, m)
			for i, v := range m.V {
				if v == v {
					t.Fatalf("%s of NaN is %g at %d", op.name, v, i)
				}
			}
		}
	})
}

func TestReLUGradientAtEdges(t *testing.T) {
	y := []float32{0, awkward[1], -1, 1e-45, float32(math.Inf(1)), float32(math.NaN())}
	for i, want := range []float32{0, 0, 0, 7, 7, 0} {
		kerneltest.AssertSameBits(t, "gx", []float32{elementwise.ReLUBackward(y[i], 7)}, []float32{want})
	}
}

func TestAddAndCopyMaps(t *testing.T) {
	kerneltest.EachISA(t, func(t *testing.T) {
		for _, size := range [][2]int{{1, 1}, {6, 5}, {9, 48}, {3, 2*threads.TaskFloats + 5}} {
			pixels, c := size[0], size[1]
			z := kerneltest.Noise(pixels)
			x, y := z.Floats(pixels*c), z.Floats(pixels*c)
			sum := make([]float32, len(x))
			for i := range x {
				sum[i] = y[i] + x[i]
			}
			eachThreads(func(p *Pool) {
				for _, dense := range []bool{true, false} {
					in, out := mapsOf(x, pixels, c, dense), mapsOf(y, pixels, c, false)
					AddMaps(p, pixels, c, in, out)
					kerneltest.AssertSameBits(t, "sum", out.floats(pixels, c), sum)
					CopyMaps(p, pixels, c, in, out)
					kerneltest.AssertSameBits(t, "copy", out.floats(pixels, c), x)
				}
			})
		}
	})
}

func TestTransposition(t *testing.T) {
	kerneltest.EachISA(t, func(t *testing.T) {
		for _, size := range [][3]int{{1, 1, 1}, {2, 3, 50}, {3, 37, 19}, {2, 256, 33}, {1, 5, 7000}, {2, 1, 30}, {2, 48, 1}} {
			checkTransposition(t, size[0], size[1], size[2])
		}
	})
}

func FuzzTransposition(f *testing.F) {
	f.Add(2, 7, 19)
	f.Add(1, 64, 49)
	f.Fuzz(func(t *testing.T, n, c, pixels int) {
		if min(n, c, pixels) < 1 || max(n, c, pixels) > 1000 || n*c*pixels > 1e5 {
			t.Skip()
		}
		kerneltest.EachISA(t, func(t *testing.T) { checkTransposition(t, n, c, pixels) })
	})
}

func checkTransposition(t *testing.T, n, c, pixels int) {
	t.Helper()
	z := kerneltest.Noise(c)
	x := z.Floats(n * c * pixels)
	want := make([]float32, len(x))
	for i := range x {
		want[(i/(c*pixels)*pixels+i%pixels)*c+i/pixels%c] = x[i]
	}
	eachThreads(func(p *Pool) {
		for _, dense := range []bool{true, false} {
			m, back := mapsOf(nil, n*pixels, c, dense), kerneltest.NaNBuffer(len(x))
			NCHWToMaps(p, n, c, pixels, x, m)
			kerneltest.AssertSameBits(t, "maps", m.floats(n*pixels, c), want)
			MapsToNCHW(p, n, c, pixels, m, back)
			kerneltest.AssertSameBits(t, "back", back, x)
		}
	})
}

func TestDropout(t *testing.T) {
	kerneltest.EachISA(t, func(t *testing.T) {
		for _, n := range []int{1, 16, 77, threads.TaskFloats + 35} {
			z := kerneltest.Noise(n)
			x, keep := z.Floats(n), make([]uint8, n)
			for i := range keep {
				if z.Next() > 0 {
					keep[i] = uint8(1 + i%255)
				}
			}
			want := make([]float32, n)
			for i := range x {
				if keep[i] != 0 {
					want[i] = x[i] * (1 / (1 - float32(0.3)))
				}
			}
			eachThreads(func(p *Pool) {
				y := kerneltest.NaNBuffer(n)
				Dropout(p, 0.3, keep, x, y)
				kerneltest.AssertSameBits(t, "y", y, want)
				copy(y, x)
				Dropout(p, 0.3, keep, y, y)
				kerneltest.AssertSameBits(t, "y in place", y, want)
			})
		}
	})
}

func TestDivide(t *testing.T) {
	kerneltest.EachISA(t, func(t *testing.T) {
		for _, n := range []int{0, 1, 16, 75, threads.TaskFloats + 33} {
			z := kerneltest.Noise(n)
			x, got, want := z.Floats(n), kerneltest.NaNBuffer(n), kerneltest.NaNBuffer(n)
			for _, by := range []float32{3, 32, 1e-30} {
				for i := range x {
					want[i] = x[i] / by
				}
				Divide(x, got, by)
				kerneltest.AssertSameBits(t, "quotients", got, want)
			}
		}
	})
}

// An sgdStep has the hyperparameters of one step of stochastic gradient descent.
type sgdStep struct {
	LR, Momentum, Decay, Scale float32
	Nesterov                   bool
}

func (s sgdStep) apply(params, velocity, grad []float32) {
	Apply(descent{s.Momentum, s.Nesterov}, Scalars{Scale: s.Scale, LR: s.LR, Decay: s.Decay}, params, [][]float32{velocity}, 0, grad)
}

func TestUpdate(t *testing.T) {
	kerneltest.EachISA(t, func(t *testing.T) {
		for i, s := range []sgdStep{
			{LR: 0.1, Scale: 1},
			{LR: 0.1, Decay: 0.01, Scale: 0.7},
			{LR: 0.3, Momentum: 0.9, Scale: 0.1},
			{LR: 0.2, Momentum: 0.8, Decay: 0.1, Scale: 1},
			{LR: 0.3, Momentum: 0.9, Nesterov: true, Scale: 0.3},
			{LR: 0.2, Momentum: 0.8, Decay: 0.1, Nesterov: true, Scale: 0.9},
		} {
			for _, n := range []int{1, 16, 75, 2*threads.TaskFloats + 33} {
				checkUpdate(t, s, n, uint32(i))
			}
		}
	})
}

func FuzzUpdate(f *testing.F) {
	f.Add(float32(0.1), float32(0.9), float32(0.01), float32(0.5), true, 77, uint32(1))
	f.Add(float32(0.1), float32(0), float32(0), float32(1), false, 16, uint32(2))
	f.Fuzz(func(t *testing.T, lr, momentum, decay, scale float32, nesterov bool, n int, seed uint32) {
		s := sgdStep{LR: lr, Momentum: momentum, Decay: decay, Nesterov: nesterov && momentum != 0, Scale: scale}
		if n < 1 || n > 1000 || lr-lr != 0 || momentum-momentum != 0 || decay-decay != 0 || scale-scale != 0 {
			t.Skip()
		}
		kerneltest.EachISA(t, func(t *testing.T) { checkUpdate(t, s, n, seed) })
	})
}

func checkUpdate(t *testing.T, s sgdStep, n int, seed uint32) {
	t.Helper()
	z := kerneltest.Noise(seed)
	params, velocity, grad := z.Floats(n), z.Floats(n), z.FloatsWithTiesAndZeros(n)
	wantP, wantV := make([]float32, n), make([]float32, n)
	for i := range n {
		g := float32(s.Scale * grad[i])
		if s.Decay != 0 {
			g += float32(s.Decay * params[i])
		}
		v := g
		wantV[i] = velocity[i]
		if s.Momentum != 0 {
			v = float32(s.Momentum*velocity[i]) + g
			wantV[i] = v
		}
		if s.Nesterov {
			v = g + float32(s.Momentum*v)
		}
		wantP[i] = params[i] - float32(s.LR*v)
	}
	s.apply(params, velocity, grad)
	sameNumbers(t, name(s)+" params", params, wantP)
	sameNumbers(t, name(s)+" velocity", velocity, wantV)
}
