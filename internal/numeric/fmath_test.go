package numeric_test

import (
	"encoding/binary"
	"math"
	"math/big"
	"testing"

	"convoy/digest"
	"convoy/internal/numeric/fmath"
)

// next is a small generator of test inputs (xorshift64*, Vigna 2014).
type next uint64

func (s *next) bits() uint64 {
	*s ^= *s >> 12
	*s ^= *s << 25
	*s ^= *s >> 27
	return uint64(*s) * 0x2545f4914f6cdd1d
}

// in returns a float64 in [low, high).
func (s *next) in(low, high float64) float64 {
	return low + float64((high-low)*(float64(s.bits()>>11)*0x1p-53))
}

// ulps is the distance of got from want in units of want's last place.
func ulps(got, want float64) float64 {
	if got == want || (got != got && want != want) {
		return 0
	}
	unit := math.Nextafter(math.Abs(want), math.Inf(1)) - math.Abs(want)
	return math.Abs(got-want) / unit
}

// functions lists every float64 function of one argument with math's own, and
// the range on which it is compared.
var functions = []struct {
	name      string
	got, want func(float64) float64
	low, high float64
}{
	{"Exp", fmath.Exp, math.Exp, -700, 700},
	{"Exp near 0", fmath.Exp, math.Exp, -0.5, 0.5},
	{"Exp subnormal", fmath.Exp, math.Exp, -745, -700},
	{"Log near 1", fmath.Log, math.Log, 0.5, 2},
	{"Log", fmath.Log, math.Log, 0, 1e9},
	{"Log small", fmath.Log, math.Log, 0, 1e-300},
	{"Sin", fmath.Sin, math.Sin, -2 * math.Pi, 2 * math.Pi},
	{"Sin far", fmath.Sin, math.Sin, -1e6, 1e6},
	{"Cos", fmath.Cos, math.Cos, -2 * math.Pi, 2 * math.Pi},
	{"Cos far", fmath.Cos, math.Cos, -1e6, 1e6},
}

// log: math.Log is wrong on amd64 where x is subnormal.
func log(x float64) float64 {
	if x > 0 && x < 0x1p-1022 {
		return math.Log(x*0x1p54) - 54*math.Ln2
	}
	return math.Log(x)
}

func TestAgainstMath(t *testing.T) {
	for _, f := range functions {
		t.Run(f.name, func(t *testing.T) {
			s, worst := next(7), 0.0
			for range 20000 {
				x := s.in(f.low, f.high)
				d := ulps(f.got(x), f.want(x))
				worst = max(worst, d)
				if d > 2 {
					t.Fatalf("%s(%v) = %v, math has %v: %.2f ulp", f.name, x, f.got(x), f.want(x), d)
				}
			}
			t.Logf("worst %.2f ulp", worst)
		})
	}
}

// TestHardArguments checks the reduction where kπ/2 all but cancels x, against
// the difference computed with 400 bits (math's own is off there).
func TestHardArguments(t *testing.T) {
	pi, _, err := big.ParseFloat("3.14159265358979323846264338327950288419716939937510582097494459230781640628620899", 10, 256, big.ToNearestEven)
	if err != nil {
		t.Fatal(err)
	}
	for k := 1; k < 600000; k += 1 + k/50 {
		x := float64(k) * (math.Pi / 2)
		half := new(big.Float).SetPrec(400).Mul(pi, big.NewFloat(float64(k)/2))
		rest, _ := new(big.Float).SetPrec(400).Sub(new(big.Float).SetFloat64(x), half).Float64()
		want := rest // the sine of so small a rest is the rest itself
		if k&2 != 0 {
			want = -want
		}
		if k&1 == 0 {
			if got := fmath.Sin(x); ulps(got, want) > 1 {
				t.Errorf("Sin(%v) = %v, want %v", x, got, want)
			}
		} else if got := fmath.Cos(x); ulps(got, -want) > 1 {
			t.Errorf("Cos(%v) = %v, want %v", x, got, -want)
		}
	}
	if got, want := fmath.Sin(1e15), math.Sin(1e15); math.Abs(got-want) > 0.25 {
		t.Errorf("Sin(1e15) = %v, want about %v", got, want)
	}
}

// TestSpecialCases goes through the cases in which math defines the result
// exactly.
func TestSpecialCases(t *testing.T) {
	special := []float64{
		0, math.Copysign(0, -1), 1, -1, 2, -2, 3, -3, 0.5, -0.5, 1e300, -1e300, 1e-310, -1e-310,
		math.Inf(1), math.Inf(-1), math.NaN(), 1 << 53, -(1<<53 - 1), math.MaxFloat64, -math.MaxFloat64,
		710, -750, 5e-324,
	}
	same := func(name string, got, want float64) {
		t.Helper()
		edge := want == 0 || want != want || math.IsInf(want, 0)
		if edge && math.Float64bits(got) != math.Float64bits(want) && !(got != got && want != want) ||
			!edge && math.Abs(got-want) > 4e-16*math.Abs(want)+5e-324 {
			t.Errorf("%s = %v, want %v", name, got, want)
		}
	}
	for _, x := range special {
		same("Exp", fmath.Exp(x), math.Exp(x))
		same("Log", fmath.Log(x), log(x))
		if math.Abs(x) < 1<<20 || math.IsInf(x, 0) || x != x {
			same("Sin", fmath.Sin(x), math.Sin(x))
			same("Cos", fmath.Cos(x), math.Cos(x))
		}
	}
}

// TestGoldenBits pins every function's bits: the digest is the same on every
// machine, and changing it changes job.ArithmeticVersion.
func TestGoldenBits(t *testing.T) {
	const golden = "e27791fb26b373e009eb9cb9777027e00c829a448bfe7d38ed4282034d7b8779"
	var h hasher
	s := next(1)
	for _, f := range functions {
		for range 2000 {
			h.put(math.Float64bits(f.got(s.in(f.low, f.high))))
		}
	}
	for range 2000 {
		h.put(math.Float64bits(fmath.Sin(s.in(-1e15, 1e15))))
	}
	if got := digest.Of(h.bytes).String(); got != golden {
		t.Errorf("digest %s, want %s", got, golden)
	}
}

type hasher struct{ bytes []byte }

func (h *hasher) put(v uint64) { h.bytes = binary.LittleEndian.AppendUint64(h.bytes, v) }

func BenchmarkFmathExp(b *testing.B) { bench(b, func(x float64) float64 { return fmath.Exp(x) }) }
func BenchmarkFmathLog(b *testing.B) { bench(b, func(x float64) float64 { return fmath.Log(x + 17) }) }
func BenchmarkFmathSin(b *testing.B) { bench(b, fmath.Sin) }

var sink float64

func bench(b *testing.B, f func(float64) float64) {
	x := -16.0
	for b.Loop() {
		sink += f(x)
		if x += 0.37; x > 16 {
			x -= 32
		}
	}
}
