// Package kerneltest has the test helpers that package kernels and its internal packages share. EachISA
// runs a test with each instruction set, Noise generates test data, and AssertSameBits compares
// results exactly. The tests that use these helpers run with go test ./kernels/...
package kerneltest

import (
	"math"
	"testing"

	"convoy/internal/numeric/threads"
	"convoy/internal/test/skip"
	"convoy/kernels/internal/isa"
)

// NewPool returns a thread pool with n threads, which is closed when the test ends.
func NewPool(t testing.TB, n int) *threads.Pool {
	p := threads.NewPool(n)
	t.Cleanup(p.Close)
	return p
}

// EachISA runs f with each instruction set, including the generic Go one. It reports the instruction
// sets that this CPU lacks as skipped.
func EachISA(t *testing.T, f func(t *testing.T)) {
	EachAssemblyISA(t, f)
	if !skip.Bochs.On() { // under the Bochs emulator, the much faster AVX2 serves as the reference
		runWithISA(t, isa.Generic.String(), f)
	}
}

// AssemblyISANames lists the instruction sets of all architectures that have assembly kernels.
var AssemblyISANames = []string{"avx512", "avx2", "neon"}

// EachAssemblyISA runs f with each instruction set that has assembly kernels. It omits the generic Go
// kernels.
func EachAssemblyISA(t *testing.T, f func(t *testing.T)) {
	for _, name := range AssemblyISANames {
		runWithISA(t, name, f)
	}
}

func runWithISA(t *testing.T, name string, f func(t *testing.T)) {
	before := isa.Active
	defer func() { isa.Active = before }()
	var err error
	isa.Active, err = isa.SetByNameOrFastest(name)
	skip.InstructionSet(t, name, err == nil, f)
}

// Noise is a small pseudo-random generator for test data. It yields numbers in [−1, 1).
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

// FloatsWithTiesAndZeros returns n pseudo-random multiples of ½ in [−1, 1]. They include many ties, and many zeros of
// both signs.
func (z *Noise) FloatsWithTiesAndZeros(n int) []float32 {
	v := z.Floats(n)
	for i := range v {
		v[i] = float32(math.Round(float64(v[i]*2))) / 2
	}
	return v
}

// AssertSameBits fails the test unless got and want are bit-identical.
func AssertSameBits(t *testing.T, name string, got, want []float32) {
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

// NaNBuffer returns n NaNs. As an output buffer, it reveals any element that an operation fails to overwrite.
func NaNBuffer(n int) []float32 {
	v := make([]float32, n)
	for i := range v {
		v[i] = float32(math.NaN())
	}
	return v
}

// AddInto computes dst[i] += v[i].
func AddInto(dst, v []float32) {
	for i, x := range v {
		dst[i] += x
	}
}

// ThreadCounts returns the pool sizes with which a test should run. With -short, as under the race
// detector and under emulation, it returns only one size. The full runs find results that depend on the
// number of threads.
func ThreadCounts() []int {
	if testing.Short() {
		return []int{2}
	}
	return []int{1, 2, 3}
}

// RandomMicroBatchCuts returns pseudo-random boundaries that divide n examples among 1, 2, 4 or 8 micro-batches. Some
// micro-batches may be empty.
func RandomMicroBatchCuts(n int, seed uint32) []int {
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
