// Package novelty detects out-of-distribution images by the cosine distance of their features from the
// nearest training images': Sun et al., "Out-of-distribution detection with deep nearest neighbors", 2022.
//
// A Summary keeps a sample of the training images, the prototypes, with one byte for each feature. Its
// size has a bound that depends on neither the data set nor the network. Sums are of integers, so
// distances are bit-identical on every machine.
package novelty

import (
	"fmt"
	"math"
	"slices"
)

// These limits bound a Summary.
const (
	MaxPrototypes = 1024
	maxWidth      = 2048 // values of a prototype; more features are hashed into as many
	MaxBytes      = MaxPrototypes * maxWidth
)

const (
	// Neighbours is the number of prototypes that a distance averages. With fewer, more foreign images
	// pass; with more, more images of a similar class do.
	Neighbours = 3
	farthest   = 2    // the largest distance; features that are not finite have it
	resolution = 1e-4 // about the distance that rounding to bytes causes
)

// A vector is the direction of an image's features.
type vector struct {
	values []int8
	square int32 // of its length
}

func newVector(values []int8) vector { return vector{values, dot(values, values)} }

// quantise returns false if a feature is not finite.
func quantise(features []float32) (_ vector, finite bool) {
	folded, largest := make([]float32, min(len(features), maxWidth)), float32(0)
	for i, x := range features {
		if Negated(i) {
			x = -x
		}
		folded[i%maxWidth] += x
	}
	for _, x := range folded {
		largest = max(largest, x, -x)
	}
	if !(largest <= math.MaxFloat32) {
		return vector{}, false
	}
	values := make([]int8, len(folded))
	for i, x := range folded {
		if x != 0 {
			values[i] = int8(math.RoundToEven(float64(x) / float64(largest) * math.MaxInt8))
		}
	}
	return newVector(values), true
}

// Negated reports whether a feature is subtracted from its value of a prototype. Features beyond a
// prototype's width get a pseudo-random sign, so that their sums keep inner products on average:
// Weinberger et al., "Feature hashing for large scale multitask learning", 2009.
func Negated(feature int) bool {
	h := uint32(feature) * 0x9e3779b1
	return feature >= maxWidth && (h^h>>15)*0x85ebca6b>>31 == 1
}

func dot(a, b []int8) (sum int32) {
	for i, x := range b[:len(a)] {
		sum += int32(a[i]) * int32(x)
	}
	return sum
}

// distance returns 1 − cos(a, b), which is 1 if either is zero.
func distance(a, b vector) float64 {
	return 1 - float64(dot(a.values, b.values))/math.Sqrt(max(1, float64(a.square)*float64(b.square)))
}

// A Summary has the prototypes of a network's training images.
type Summary struct {
	Features   int // of an image
	prototypes []vector
}

// Len returns the number of prototypes.
func (s *Summary) Len() int { return len(s.prototypes) }

// Add adds an image's features, unless they are not finite. Call it at most MaxPrototypes times.
func (s *Summary) Add(features []float32) (added bool) {
	v, finite := quantise(features)
	if finite {
		s.Features, s.prototypes = len(features), append(s.prototypes, v)
	}
	return finite
}

// Distance returns the mean cosine distance of an image's features from the nearest prototypes, 0 to 2.
func (s *Summary) Distance(features []float32) float32 {
	v, finite := quantise(features)
	if !finite {
		return farthest
	}
	nearest := slices.Repeat([]float64{farthest}, min(Neighbours, s.Len())) // in ascending order
	for _, p := range s.prototypes {
		if d, last := distance(v, p), len(nearest)-1; d < nearest[last] {
			nearest[last] = d
			slices.Sort(nearest)
		}
	}
	sum := 0.0
	for _, d := range nearest {
		sum += d
	}
	return float32(sum / float64(len(nearest)))
}

// Bytes returns the prototypes one after the other, with a signed byte for each value.
func (s *Summary) Bytes() (b []byte) {
	for _, p := range s.prototypes {
		for _, x := range p.values {
			b = append(b, byte(x))
		}
	}
	return b
}

// Parse reads the Bytes of a summary for that many features.
func Parse(b []byte, features int) (*Summary, error) {
	width := min(features, maxWidth)
	if width < 1 || len(b) == 0 || len(b)%width != 0 || len(b)/width > MaxPrototypes {
		return nil, fmt.Errorf("%d bytes are not 1 to %d prototypes of %d features", len(b), MaxPrototypes, features)
	}
	s := &Summary{Features: features}
	for row := range slices.Chunk(b, width) {
		values := make([]int8, width)
		for i, x := range row {
			values[i] = int8(x)
		}
		s.prototypes = append(s.prototypes, newVector(values))
	}
	return s, nil
}

// Fewest returns the number of distances that Threshold needs for a share below 1.
func Fewest(accept float64) int { return int(math.Ceil(accept/(1-accept) - rounding)) }

// rounding keeps 0.9 × 10 from counting as more than 9.
const rounding = 1e-6

// Threshold returns the distance that a new image stays within with a probability of at least accept.
// distances are those of at least Fewest images of its kind that are not prototypes. This is split
// conformal prediction: Vovk et al., "Algorithmic learning in a random world", 2005.
func Threshold(distances []float32, accept float64) float32 {
	rank := int(math.Ceil(float64(accept*float64(len(distances)+1)) - rounding))
	return max(resolution, slices.Sorted(slices.Values(distances))[min(max(rank, 1), len(distances))-1])
}
