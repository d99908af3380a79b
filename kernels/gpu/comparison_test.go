package gpu_test

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/kernels"
	"convoy/kernels/gpu"
	"convoy/kernels/gpu/gputest"
)

var (
	numSeeds = flag.Int("seeds", 40, "number of random cases of each test")
	small    = flag.Bool("small", false, "use the smallest shapes that reach each kernel, for a simulated device")
)

// A comparison is one random case of a test, which runs an operation on the CPU and on the device.
type comparison struct {
	*testing.T
	random *rand.Rand
	pool   *kernels.Pool
	stream *gpu.Stream
	values valueKind
}

// A valueKind says which values a case draws.
type valueKind int

const (
	ordinary   valueKind = iota
	tiedValues           // multiples of ½, with many zeros of both signs
	tinyValues           // products are subnormal or underflow to ±0
	subnormals           // half of the values are subnormal
	numValueKinds
)

// forEachSeed runs the random cases of a test as subtests.
func forEachSeed(t *testing.T, test func(c *comparison)) {
	stream, pool := gpu.NewStream(gputest.Open(t)), kernels.NewPool(2)
	defer pool.Close()
	for seed := range *numSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			defer stream.Release()
			c := &comparison{t, rand.New(rand.NewPCG(uint64(seed), 1)), pool, stream, valueKind(seed) % numValueKinds}
			if err := stream.Do(func() { test(c) }); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// between returns a random integer from low to high, inclusive.
func (c *comparison) between(low, high int) int { return low + c.random.IntN(high-low+1) }

// size is like between, but stays close to low under the flag -small.
func (c *comparison) size(low, high int) int {
	if *small {
		high = min(high, low+3)
	}
	return c.between(low, high)
}

func (c *comparison) coin() bool { return c.random.IntN(2) == 0 }

// cuts divides n examples unevenly among 1, 2, 4 or 8 micro-batches, of which some may be empty.
func (c *comparison) cuts(n int) []int {
	cuts := []int{0, n}
	for range 1<<c.between(0, 3) - 1 {
		cuts = append(cuts, c.between(0, n))
	}
	slices.Sort(cuts)
	return cuts
}

func (c *comparison) value() float32 {
	v := 4*c.random.Float32() - 2
	switch {
	case c.values == tiedValues:
		return float32(math.Round(float64(v))) / 2
	case c.values == tinyValues:
		return float32(math.Ldexp(float64(v), -c.between(68, 78)))
	case c.values == subnormals && c.coin():
		return float32(math.Ldexp(float64(v), -c.between(127, 152)))
	}
	return v
}

// A pair holds equal values in the CPU's memory and in the device's.
type pair[T any] struct{ cpu, gpu T }

func upload[T any](c *comparison, values []T) pair[[]T] {
	return pair[[]T]{values, gpu.Store(c.stream, new([]T), values)}
}

// floats returns n random values. An output starts with such values too, which reveals any that a kernel
// fails to write, or must not write.
func (c *comparison) floats(n int) pair[[]float32] {
	v := kernels.Floats(n)
	for i := range v {
		v[i] = c.value()
	}
	return upload(c, v)
}

// optionalFloats returns n random values, or nil.
func (c *comparison) optionalFloats(n int) (p pair[[]float32]) {
	if c.coin() {
		p = c.floats(n)
	}
	return p
}

// denseMaps returns random feature maps whose pitch is their number of channels.
func (c *comparison) denseMaps(pixels, channels int) pair[kernels.Maps] {
	v := c.floats(pixels * channels)
	return pair[kernels.Maps]{kernels.Maps{V: v.cpu, Pitch: channels}, kernels.Maps{V: v.gpu, Pitch: channels}}
}

// maps returns random feature maps, which are often a channel window of wider maps.
func (c *comparison) maps(pixels, channels int) pair[kernels.Maps] {
	if c.coin() {
		return c.denseMaps(pixels, channels)
	}
	before := c.between(0, 5)
	m := c.denseMaps(pixels, before+channels+c.between(0, 5))
	return pair[kernels.Maps]{m.cpu.Window(before), m.gpu.Window(before)}
}

// assertSame fails the test unless the device's values have the bits of the CPU's. All NaNs are equal.
func (c *comparison) assertSame(name string, p pair[[]float32]) {
	c.Helper()
	got := make([]float32, len(p.cpu))
	gpu.Download(c.stream, got, p.gpu)
	for i, want := range p.cpu {
		bothNaN := math.IsNaN(float64(got[i])) && math.IsNaN(float64(want))
		if math.Float32bits(got[i]) != math.Float32bits(want) && !bothNaN {
			c.Fatalf("%s: element %d of %d is %g (%08x), but %g (%08x) on the CPU", name, i, len(got), got[i], math.Float32bits(got[i]), want, math.Float32bits(want))
		}
	}
}

func (c *comparison) assertSameMaps(name string, p pair[kernels.Maps]) {
	c.Helper()
	c.assertSame(name, pair[[]float32]{p.cpu.V, p.gpu.V})
}
