package augment

import (
	"math"
	"sync"

	"convoy/internal/numeric/fmath"
	"convoy/internal/numeric/rng"
)

const quantiles = 1 << 12

// normalQuantiles has equally likely values of the standard normal distribution, in multiples of 2⁻¹².
// Looking one up is much quicker than rng.Stream.Normals, and precise enough for a byte.
var normalQuantiles = sync.OnceValue(func() *[quantiles]int16 {
	var table [quantiles]int16
	value, mass := 0, 0.0 // the number of quantiles from 0 to value
	for i := range quantiles / 2 {
		for ; mass < float64(i)+0.5; value++ {
			x := (float64(value) + 0.5) / quantiles
			mass += fmath.Exp(float64(-x*x/2)) / (math.Sqrt2 * math.SqrtPi)
		}
		table[2*i], table[2*i+1] = int16(value), int16(-value)
	}
	return &table
})

// A noise adds Gaussian noise. It takes a new stream for each run of pixels, because a large image would
// exhaust a single one.
type noise struct {
	seed, runs uint64
	stream     rng.Stream
	words      [512]uint32
}

// add takes the mean and the standard deviation for values from 0 to 1.
func (n *noise) add(pixels []byte, mean, sigma float64) {
	const bits = 24
	table := normalQuantiles()
	gain, offset := int64(sigma*(255<<bits/quantiles)), int64(mean*(255<<bits))+1<<(bits-1)
	for len(pixels) > 0 {
		run := pixels[:min(len(pixels), 2*len(n.words))]
		n.stream = rng.At(n.seed, rng.Transform, n.runs, 0)
		n.stream.Fill(n.words[:(len(run)+1)/2])
		for i, v := range run {
			z := int64(table[n.words[i/2]>>(i%2*16)%quantiles])
			run[i] = byte(min(max(int64(v)+(z*gain+offset)>>bits, 0), 255))
		}
		pixels = pixels[len(run):]
		n.runs++
	}
}
