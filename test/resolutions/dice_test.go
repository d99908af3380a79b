//go:build long

package resolutions

import "math/rand/v2"

// dice makes the random choices of one seed. It uses only the generator's raw numbers, which are the same
// in every release of Go.
type dice struct{ source *rand.PCG }

func newDice(seed uint64) dice { return dice{rand.NewPCG(seed, 0x9e3779b97f4a7c15*seed)} }

// below returns a number from 0 to n-1.
func (d dice) below(n int) int { return int(d.source.Uint64() % uint64(n)) }

// percent returns true in that many of 100 calls.
func (d dice) percent(n int) bool { return d.below(100) < n }

func oneOf[T any](d dice, values ...T) T { return values[d.below(len(values))] }

// An option is a value that is drawn in proportion to its weight.
type option[T any] struct {
	weight int
	value  T
}

func weighted[T any](d dice, options []option[T]) T {
	var values []T
	for _, o := range options {
		for range o.weight {
			values = append(values, o.value)
		}
	}
	return oneOf(d, values...)
}
