// Package kerneltest has what the tests of package kernels and of its internal packages share.
package kerneltest

import (
	"math"
	"testing"

	"convoy/internal/numeric/threads"
	"convoy/internal/test/skip"
	"convoy/kernels/internal/isa"
)

// NewPool returns a pool that ends with the test.
func NewPool(t testing.TB, n int) *threads.Pool {
	p := threads.NewPool(n)
	t.Cleanup(p.Close)
	return p
}

// EachImpl runs f with every implementation, and reports those that this machine lacks as skipped.
func EachImpl(t *testing.T, f func(t *testing.T)) {
	EachAssembly(t, f)
	if !skip.Bochs.On() { // there AVX2 is the reference, which is much faster
		withImpl(t, isa.Generic.String(), f)
	}
}

// Assemblies names the implementations of all architectures, except for the generic one.
var Assemblies = []string{"avx512", "avx2", "neon"}

// EachAssembly is EachImpl without the generic implementation.
func EachAssembly(t *testing.T, f func(t *testing.T)) {
	for _, name := range Assemblies {
		withImpl(t, name, f)
	}
}

func withImpl(t *testing.T, name string, f func(t *testing.T)) {
	before := isa.Active
	defer func() { isa.Active = before }()
	var err error
	isa.Active, err = isa.Choose(name)
	skip.InstructionSet(t, name, err == nil, f)
}

// Noise is a small generator for test data: numbers in [−1, 1).
type Noise uint32

func (z *Noise) Next() float32 {
	*z = *z*1664525 + 1013904223
	return float32(int32(*z)) / (1 << 31)
}

func (z *Noise) Floats(n int) []float32 {
	v := make([]float32, n)
	for i := range v {
		v[i] = z.Next()
	}
	return v
}

// Sparse is floats with many zeros of both signs and ties among them.
func (z *Noise) Sparse(n int) []float32 {
	v := z.Floats(n)
	for i := range v {
		v[i] = float32(math.Round(float64(v[i]*2))) / 2
	}
	return v
}

// SameBits fails the test unless got and want are the same to the bit.
func SameBits(t *testing.T, name string, got, want []float32) {
	t.Helper()
	if len(got) != len(want) {
		t.Fatalf("%s: %d elements, want %d", name, len(got), len(want))
	}
	for i, w := range want {
		if math.Float32bits(got[i]) != math.Float32bits(w) {
			t.Fatalf("%s: element %d is %g (%08x), want %g (%08x)",
				name, i, got[i], math.Float32bits(got[i]), w, math.Float32bits(w))
		}
	}
}

// Stale is a slice that an operation must overwrite in full.
func Stale(n int) []float32 {
	v := make([]float32, n)
	for i := range v {
		v[i] = float32(math.NaN())
	}
	return v
}

// AddInto does dst[i] += v[i].
func AddInto(dst, v []float32) {
	for i, x := range v {
		dst[i] += x
	}
}

// ThreadCounts are numbers of threads to compute with. With -short, as under the race
// detector and emulation, one has to do: bits that depend on it show without.
func ThreadCounts() []int {
	if testing.Short() {
		return []int{2}
	}
	return []int{1, 2, 3}
}

// CutsFrom divides n examples among 1 to 8 micro-batches, some of them absent.
func CutsFrom(n int, seed uint32) []int {
	z := Noise(seed)
	m := 1 << (seed % 4)
	cuts := make([]int, m+1)
	cuts[m] = n
	for i := 1; i < m; i++ {
		cuts[i] = min(n, cuts[i-1]+int(uint32(z.Next()*(1<<30)))%(2*n/m+1))
	}
	return cuts
}

// MustPanic fails the test unless f panics with a message.
func MustPanic(t *testing.T, name string, f func()) {
	t.Helper()
	defer func() {
		t.Helper()
		if v := recover(); v == nil {
			t.Errorf("%s: no panic", name)
		} else if _, ok := v.(string); !ok {
			t.Errorf("%s: panic with %v", name, v)
		}
	}()
	f()
}
