package floats

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestRoundBF16(t *testing.T) {
	inf := float32(math.Inf(1))
	for _, c := range []struct{ bits, want uint32 }{
		{0, 0},
		{0x80000000, 0x80000000}, // −0 stays
		{0x3f800000, 0x3f800000}, // 1
		{0x3f808000, 0x3f800000}, // a tie goes to the even one, here down
		{0x3f818000, 0x3f820000}, // and here up
		{0x3f808001, 0x3f810000}, // just above a tie
		{0xbf808001, 0xbf810000},
		{0x3f807fff, 0x3f800000}, // just below
		{0x3fffffff, 0x40000000}, // into the next exponent
		{0x00008001, 0x00010000}, // a subnormal
		{0x00008000, 0x00000000},
		{0x7f7f7fff, 0x7f7f0000}, // the largest
		{0x7f7f8000, 0x7f800000}, // beyond it
		{math.Float32bits(inf), 0x7f800000},
		{math.Float32bits(-inf), 0xff800000},
		{0x7f800001, 0x7fc00000},
		{0xff80ffff, 0xffc00000},
		{0x7fffffff, 0x7fff0000},
	} {
		v := slices.Repeat([]float32{math.Float32frombits(c.bits)}, 19) // a block, a pair and a single one
		RoundBF16(v)
		for i := range v {
			if got := math.Float32bits(v[i]); got != c.want {
				t.Errorf("%#08x rounds to %#08x at %d, want %#08x", c.bits, got, i, c.want)
			}
		}
	}
}

// Rounding gives the nearer of both neighbours, whatever the bits.
func FuzzBF16(f *testing.F) {
	f.Add(uint32(0x3f808000))
	f.Add(uint32(0x7f800001))
	f.Fuzz(func(t *testing.T, bits uint32) {
		x := math.Float32frombits(bits)
		v := []float32{x, 1}
		RoundBF16(v)
		if !IsBF16(v) {
			t.Fatalf("%#08x is no bfloat16", math.Float32bits(v[0]))
		}
		switch y := float64(v[0]); {
		case x != x:
			if y == y {
				t.Fatal("a NaN became a number")
			}
		case math.IsInf(y, 0):
			if math.Abs(float64(x)) < 0x1.ffp127 { // half way between the largest and what would come next
				t.Fatalf("%v became infinite", x)
			}
		default:
			below, above := math.Float32frombits(bits&^0xffff), math.Float32frombits(bits&^0xffff+0x10000)
			if d := math.Abs(y - float64(x)); d > math.Abs(float64(below)-float64(x)) || d > math.Abs(float64(above)-float64(x)) {
				t.Fatalf("%v became %v, between %v and %v", x, y, below, above)
			}
		}
	})
}

// The lengths cover whole blocks, words and single floats; the bytes are not aligned.
func TestPackBF16(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for n := range 70 {
		v, back, b := make([]float32, n), make([]float32, n+1), make([]byte, 2*n+2)[1:]
		for i := range v {
			v[i], back[i] = math.Float32frombits(random.Uint32()), 1.0001
		}
		b[2*n], back[n] = 7, 7
		PackBF16(b, v)
		UnpackBF16(back[:n], b)
		for i, x := range v {
			want := math.Float32bits(x) >> 16
			if packed, got := uint32(b[2*i])|uint32(b[2*i+1])<<8, math.Float32bits(back[i]); packed != want || got != want<<16 {
				t.Fatalf("element %d of %d: packed %#x, unpacked %#x, want %#x", i, n, packed, got, want)
			}
		}
		if b[2*n] != 7 || back[n] != 7 {
			t.Fatalf("memory behind %d elements was overwritten", n)
		}
	}
}

func TestIsBF16(t *testing.T) {
	v := make([]float32, 39)
	for i := range v {
		for bit := range 32 {
			v[i] = math.Float32frombits(1 << bit)
			if got := IsBF16(v); got != (bit >= 16) {
				t.Fatalf("IsBF16 = %v with bit %d of element %d", got, bit, i)
			}
		}
	}
}

func BenchmarkBF16(b *testing.B) {
	v, packed := make([]float32, 1<<16), make([]byte, 2<<16)
	run := func(name string, f func()) {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(4 << 16)
			for b.Loop() {
				f()
			}
		})
	}
	run("unpack", func() { UnpackBF16(v, packed) })
	run("pack", func() { PackBF16(packed, v) })
	run("is", func() { IsBF16(v) })
}

func BenchmarkRoundBF16(b *testing.B) {
	v := make([]float32, 1<<14)
	for i := range v {
		v[i] = float32(i) / 3
	}
	b.SetBytes(4 << 14)
	for b.Loop() {
		RoundBF16(v)
	}
}
