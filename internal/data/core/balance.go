package core

import (
	"slices"

	"convoy/internal/numeric/rng"
	"convoy/internal/target"
	"convoy/job"
)

// A Balance is a class-balanced sampler for imbalanced data. It draws training examples so that
// each class gets an equal share of an epoch. Classes take turns, and each cycles through its
// shuffled examples, also from one epoch to the next. So an example repeats only after all others
// of its class. In a multi-label set, an example belongs to each of its classes, and those without
// any count as one more class.
//
// A Balance is immutable and safe for concurrent use.
type Balance struct {
	seed     uint64
	examples int
	groups   [][]int32 // the examples of each class that has some
	shares   []float64 // how often each group is drawn; all 1 unless a Sampler weighs them
}

// NewBalance returns the Balance of a set whose training examples have these labels: see Set.Labels.
func NewBalance(m Manifest, labels []int32, seed uint64) *Balance {
	groups := make([][]int32, m.Classes+1)
	order := rng.PermutationOf(seed, rng.Balance, 0, 0, len(labels))
	for position := range labels {
		i := order.At(position)
		classes := m.ClassesOf(int(labels[i]))
		if len(classes) == 0 {
			groups[m.Classes] = append(groups[m.Classes], int32(i))
		}
		for _, class := range classes {
			groups[class] = append(groups[class], int32(i))
		}
	}
	groups = slices.DeleteFunc(groups, func(g []int32) bool { return len(g) == 0 })
	return &Balance{seed, len(labels), groups, slices.Repeat([]float64{1}, len(groups))}
}

// Order returns the order of an epoch, from 0. It has as many positions as there are examples.
func (b *Balance) Order(epoch int) Order {
	shuffled := rng.NewPermutation(b.seed, epoch, b.examples)
	return Order{draw: func(position int) (int, int) { return b.draw(epoch*b.examples + shuffled.At(position)) }}
}

// draw returns the example of the k-th draw of the whole training, and a visit that no other draw
// of this example has. Successive visits to a class differ by 1, as epochs do.
func (b *Balance) draw(k int) (example, visit int) {
	class, turn := k%len(b.groups), k/len(b.groups)
	group := b.groups[class]
	return int(group[turn%len(group)]), class<<32 + turn/len(group)
}

// ClassWeights returns nn.Targets.Weights for a set whose training examples have these labels, or nil
// if w is zero. If b is not nil, examples count as often as b draws them, so that the two do not
// correct the same imbalance twice.
//
// Balanced weights are scikit-learn's, examples ÷ (classes × examples of the class). In a
// multi-label set they are the examples without the class ÷ those with it, as PyTorch advises for
// pos_weight. In a single-label set, all weights are scaled so that the examples' mean weight is 1.
func ClassWeights(m Manifest, labels []int32, w job.ClassWeights, b *Balance) []float32 {
	if w.IsZero() {
		return nil
	}
	compete := m.Kind().Has(target.Ranking)
	counts, all := countClasses(m, labels, b)
	names, exact, weighed := m.NamesOfClasses(), make([]float64, m.Classes), 0.0
	for class, count := range counts {
		switch given, ok := w.ByName[names[class]]; {
		case ok:
			exact[class] = float64(given)
		case !w.Balanced || count == 0 || count == all:
			exact[class] = 1
		case !compete:
			exact[class] = (all - count) / count
		default:
			exact[class] = all / count
		}
		weighed += float64(count * exact[class])
	}
	weights := make([]float32, m.Classes)
	for class, weight := range exact {
		if compete {
			weight = weight * all / weighed
		}
		weights[class] = float32(weight)
	}
	return weights
}

// countClasses returns how often training sees each class among all examples.
func countClasses(m Manifest, labels []int32, b *Balance) (counts []float64, all float64) {
	counts = make([]float64, m.Classes)
	add := func(label int32, times float64) {
		all += times
		for _, class := range m.ClassesOf(int(label)) {
			counts[class] += times
		}
	}
	if b == nil {
		for _, label := range labels {
			add(label, 1)
		}
		return counts, all
	}
	for g, group := range b.groups {
		for _, i := range group {
			add(labels[i], b.shares[g]/float64(len(group)))
		}
	}
	return counts, all
}
