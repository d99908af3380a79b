// Package novelty detects out-of-distribution images by the distance of their features from the nearest
// training image's: Sun et al., "Out-of-distribution detection with deep nearest neighbors", 2022.
//
// A Summary keeps a sample of the training images, the prototypes, with one byte for each feature. Its
// size has a bound that depends on neither the data set nor the network. Sums are of integers, so
// distances are bit-identical on every machine.
package novelty

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
)

// These limits bound a Summary.
const (
	MaxPrototypes = 1024
	maxWidth      = 2048 // values of a prototype; more features are hashed into as many
	scaleBytes    = 4
	MaxBytes      = MaxPrototypes * (scaleBytes + maxWidth)
)

// Farthest is the largest distance. Features that are not finite have it.
const Farthest = 1e6

// A vector is the features scale × values.
type vector struct {
	scale  float32
	values []int8
	length float64
}

func newVector(scale float32, values []int8) vector {
	return vector{scale, values, float64(scale) * math.Sqrt(float64(dot(values, values)))}
}

// quantise returns false if a feature is not finite.
func quantise(features []float32) (_ vector, finite bool) {
	folded, largest := make([]float32, min(len(features), maxWidth)), float32(0)
	for i, x := range features {
		if i >= maxWidth && negated(uint32(i)) {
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
	return newVector(largest/math.MaxInt8, values), true
}

// negated gives each feature a pseudo-random sign, so that their sums keep inner products on average:
// Weinberger et al., "Feature hashing for large scale multitask learning", 2009.
func negated(feature uint32) bool {
	h := feature * 0x9e3779b1
	return (h^h>>15)*0x85ebca6b>>31 == 1
}

func dot(a, b []int8) (sum int32) {
	for i, x := range b[:len(a)] {
		sum += int32(a[i]) * int32(x)
	}
	return sum
}

// distance returns ‖a − b‖² ÷ (2 ‖a‖ ‖b‖). For equal lengths that is the cosine distance.
func distance(a, b vector) float64 {
	if a.length == 0 || b.length == 0 {
		return min(Farthest, (a.length+b.length)*math.MaxFloat64)
	}
	cosine := float64(a.scale) * float64(b.scale) * float64(dot(a.values, b.values)) / (a.length * b.length)
	return max(0, float64((a.length/b.length+b.length/a.length)/2)-cosine)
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

// Distance returns the distance of an image's features from the nearest prototype, 0 to Farthest.
func (s *Summary) Distance(features []float32) float32 {
	nearest := float64(Farthest)
	if v, finite := quantise(features); finite {
		for _, p := range s.prototypes {
			nearest = min(nearest, distance(v, p))
		}
	}
	return float32(nearest)
}

// Bytes returns the prototypes. Each is its scale as a little-endian float32, and a signed byte for
// each value.
func (s *Summary) Bytes() (b []byte) {
	for _, p := range s.prototypes {
		b = binary.LittleEndian.AppendUint32(b, math.Float32bits(p.scale))
		for _, x := range p.values {
			b = append(b, byte(x))
		}
	}
	return b
}

// Parse reads the Bytes of a summary for that many features.
func Parse(b []byte, features int) (*Summary, error) {
	size := scaleBytes + min(features, maxWidth)
	if features < 1 || len(b) == 0 || len(b)%size != 0 || len(b)/size > MaxPrototypes {
		return nil, fmt.Errorf("%d bytes are not 1 to %d prototypes of %d features", len(b), MaxPrototypes, features)
	}
	s := &Summary{Features: features}
	for row := range slices.Chunk(b, size) {
		scale, values := math.Float32frombits(binary.LittleEndian.Uint32(row)), make([]int8, size-scaleBytes)
		if !(scale >= 0 && scale <= math.MaxFloat32) {
			return nil, fmt.Errorf("prototype %d has the scale %v", s.Len(), scale)
		}
		for i, x := range row[scaleBytes:] {
			values[i] = int8(x)
		}
		s.prototypes = append(s.prototypes, newVector(scale, values))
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
	return slices.Sorted(slices.Values(distances))[min(max(rank, 1), len(distances))-1]
}
