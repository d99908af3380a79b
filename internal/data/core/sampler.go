package core

import (
	"cmp"
	"sort"

	"convoy/internal/numeric/rng"
	"convoy/job"
)

// A Sampler gives the Order of each epoch, as a recipe's sampling says. It is immutable and safe for
// concurrent use.
type Sampler struct {
	// Balance is nil unless the recipe SamplesClasses.
	Balance *Balance

	manifest *Manifest
	sampling string
	seed     uint64
	window   int
	length   int       // of an epoch
	bounds   []float64 // the running sums of the Balance's shares
}

// NewSampler returns the Sampler of a recipe for its data set. labels are those of the training examples.
// Without them, it ignores the classes.
func NewSampler(m *Manifest, r job.Recipe, labels []int32) *Sampler {
	s := &Sampler{manifest: m, sampling: r.Sampling, seed: r.Seed, window: r.Window, length: cmp.Or(r.EpochExamples, m.Train)}
	if !r.SamplesClasses() {
		return s
	}
	if labels == nil {
		s.sampling = ""
		return s
	}
	s.Balance = NewBalance(*m, labels, r.Seed)
	sum := 0.0
	for g, group := range s.Balance.groups {
		if class := int(labels[group[0]]); class < len(r.ClassShares) { // only single-label sets have shares
			s.Balance.shares[g] = float64(r.ClassShares[class])
		}
		sum += s.Balance.shares[g]
		s.bounds = append(s.bounds, sum)
	}
	return s
}

// Order returns the order of an epoch, from 0.
func (s *Sampler) Order(epoch int) Order {
	order := s.order(epoch)
	order.length = s.length
	return order
}

// order may have more positions than the epoch, which then takes the first ones.
func (s *Sampler) order(epoch int) Order {
	switch s.sampling {
	case job.SamplingBalanced:
		return s.Balance.Order(epoch)
	case job.SamplingSequential:
		return Order{draw: func(position int) (int, int) { return position, epoch }}
	case job.SamplingReplacement, job.SamplingWeighted:
		return Order{draw: func(position int) (int, int) { return s.independent(epoch, position) }}
	}
	if s.length != s.manifest.Train && s.window == 0 {
		return Order{draw: func(position int) (int, int) { return s.reshuffled(epoch, position) }}
	}
	return NewOrder(*s.manifest, s.window, s.seed, epoch)
}

// independent draws with replacement, like PyTorch's WeightedRandomSampler.
func (s *Sampler) independent(epoch, position int) (example, visit int) {
	random := rng.At(s.seed, rng.Draw, uint64(epoch), uint64(position))
	visit = epoch*s.length + position
	if s.Balance == nil {
		return random.Intn(s.manifest.Train), visit
	}
	at := random.Float64() * s.bounds[len(s.bounds)-1]
	group := s.Balance.groups[sort.SearchFloat64s(s.bounds, at)]
	return int(group[random.Intn(len(group))]), visit
}

// reshuffled fills an epoch with permutations and cuts the last one short, like PyTorch's RandomSampler
// with num_samples.
func (s *Sampler) reshuffled(epoch, position int) (example, visit int) {
	n := s.manifest.Train
	passes := (s.length + n - 1) / n
	visit = epoch*passes + position/n
	return rng.NewPermutation(s.seed, visit, n).At(position % n), visit
}
