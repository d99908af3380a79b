package core

import (
	"fmt"
	"math"
	"math/bits"

	"convoy/internal/data/shard"
)

// PixelSums holds the exact sums of one channel's pixel values, 0 to 255, and
// of their squares, over the training examples. For Photos, the sums cover a
// sample of 256 images, as Split.Example returns them. They are integers, so a
// set's mean and deviation are bit-for-bit reproducible, whatever the order of
// the additions.
type PixelSums struct {
	Sum     uint64 `json:"sum"`
	Squares uint64 `json:"squares"`
}

func (s *PixelSums) add(t PixelSums) {
	s.Sum += t.Sum
	s.Squares += t.Squares
}

// maxPlane is the maximum number of pixels of one channel in all training
// examples. It keeps the sum of their squares below 2⁶⁴.
const maxPlane = math.MaxUint64 / (255 * 255)

// sumsOf returns what a shard adds to its manifest's sums. Those of photos come from sumsOfPhotos.
func sumsOf(m Manifest, s *shard.Shard) []PixelSums {
	if s.Split != Train || m.HasPhotos() {
		return nil
	}
	sums := make([]PixelSums, m.Channels)
	for i := range s.Count {
		addPixels(sums, s.Image(i), m.Height*m.Width)
	}
	return sums
}

// addPixels adds images of len(sums) channels × area pixels to sums.
func addPixels(sums []PixelSums, pixels []byte, area int) {
	for at := 0; at < len(pixels); {
		for c := range sums {
			var sum, squares uint64
			for _, v := range pixels[at : at+area] {
				sum += uint64(v)
				squares += uint64(v) * uint64(v)
			}
			sums[c].add(PixelSums{sum, squares})
			at += area
		}
	}
}

// check returns an error if n pixels cannot have such sums.
func (s PixelSums) check(n uint64) error {
	if s.Sum > 255*n || s.Squares > 255*s.Sum || s.Squares < s.Sum {
		return fmt.Errorf("%d pixels of sum %d and squares %d: no values from 0 to 255 add up to that", n, s.Sum, s.Squares)
	}
	if _, _, fine := s.spread(n); !fine {
		return fmt.Errorf("%d pixels of sum %d and squares %d: their variance would be negative", n, s.Sum, s.Squares)
	}
	return nil
}

// spread returns n·squares − sum², which is n² times the variance, in two
// words. fine is false if the result is negative.
func (s PixelSums) spread(n uint64) (high, low uint64, fine bool) {
	high, low = bits.Mul64(n, s.Squares)
	sumHigh, sumLow := bits.Mul64(s.Sum, s.Sum)
	low, borrow := bits.Sub64(low, sumLow, 0)
	high, borrow = bits.Sub64(high, sumHigh, borrow)
	return high, low, borrow == 0
}

// Moments returns the mean and the standard deviation of each channel over the
// training examples, in the unit of job.NormalizeUnit: pixel value ÷ 255. The
// deviation is that of the population: its divisor is the number of pixels.
// Both are computed from the exact sums by a fixed sequence of operations,
// which every machine rounds in the same way.
func (m Manifest) Moments() (mean, deviation []float64) {
	n := m.plane()
	for _, s := range m.PixelSums {
		high, low, _ := s.spread(n)
		spread := float64(float64(high)*0x1p64) + float64(low)
		mean = append(mean, float64(s.Sum)/float64(255*n))
		deviation = append(deviation, math.Sqrt(spread)/float64(255*n))
	}
	return mean, deviation
}

// plane returns the number of pixels of one channel in the sums.
func (m Manifest) plane() uint64 { return uint64(m.summed()) * uint64(m.Height) * uint64(m.Width) }

// summed returns the number of examples in the sums.
func (m Manifest) summed() int {
	if m.HasPhotos() {
		return min(m.Labelled(), summedPhotos)
	}
	return m.Labelled()
}

// checkSums is the part of Check that checks the sums of pixels.
func (m Manifest) checkSums() error {
	if m.plane() > maxPlane {
		return fmt.Errorf("manifest of %q: %d pixels in a channel of the training examples: at most %d", m.Name, m.plane(), uint64(maxPlane))
	}
	if len(m.PixelSums) != m.Channels {
		return fmt.Errorf("manifest of %q: sums of pixels of %d channels, want %d: import the data set again", m.Name, len(m.PixelSums), m.Channels)
	}
	for c, s := range m.PixelSums {
		if err := s.check(m.plane()); err != nil {
			return fmt.Errorf("manifest of %q, channel %d: %w", m.Name, c, err)
		}
	}
	return nil
}
