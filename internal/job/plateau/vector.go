package plateau

import (
	"math"

	"convoy/digest"
	"convoy/job"
)

// A training state consists of float32 vectors. So each number of a State is stored as the four
// 16-bit parts of its 64 bits, which are exact and finite as floats.
const (
	numbers        = 7
	partsPerNumber = 4
	bitsPerPart    = 16

	// Len is the length of a State's vector.
	Len = numbers * partsPerNumber
	// Name is the vector's name in a state's digest and in a checkpoint.
	Name = "plateau"
)

// VectorOf returns the vector of s for a job with a plateau schedule, and nil for any other job.
func VectorOf(r *job.Recipe, s State) []float32 {
	if r.Schedule.Type != job.SchedulePlateau {
		return nil
	}
	hasBest := uint64(0)
	if s.HasBest {
		hasBest = 1
	}
	vector := make([]float32, 0, Len)
	for _, n := range [numbers]uint64{
		math.Float64bits(s.Best), hasBest, uint64(s.BadEpochs), uint64(s.Cooldown), uint64(s.Reductions),
		math.Float64bits(s.trainLossSum), uint64(s.trainExamples),
	} {
		for part := range partsPerNumber {
			vector = append(vector, float32(uint16(n>>(part*bitsPerPart))))
		}
	}
	return vector
}

// AppendHashed appends a result of VectorOf, unless it is nil, to the hashed vectors of a state's digest.
func AppendHashed(vectors []digest.Hashed, vector []float32) []digest.Hashed {
	if vector == nil {
		return vectors
	}
	return append(vectors, digest.Hashed{Name: Name, Len: len(vector), Leaves: []digest.Leaf{digest.LeafOf(vector)}})
}

// StateIn returns the state that a result of VectorOf holds. nil gives the zero State.
func StateIn(vector []float32) State {
	var n [numbers]uint64
	for i, part := range vector {
		n[i/partsPerNumber] |= uint64(part) << (i % partsPerNumber * bitsPerPart)
	}
	return State{
		Best: math.Float64frombits(n[0]), HasBest: n[1] != 0, BadEpochs: int(n[2]), Cooldown: int(n[3]), Reductions: int(n[4]),
		trainLossSum: math.Float64frombits(n[5]), trainExamples: int(n[6]),
	}
}
