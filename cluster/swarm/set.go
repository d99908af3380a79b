package swarm

import (
	"iter"
	"math/bits"
	"slices"
)

// A set has numbers of pieces. The zero value is empty.
type set []uint64

func (s set) word(i int) uint64 {
	if i < len(s) {
		return s[i]
	}
	return 0
}

func (s set) has(piece int) bool { return s.word(piece/64)>>(piece%64)&1 == 1 }

func (s set) empty() bool { return !slices.ContainsFunc(s, func(w uint64) bool { return w != 0 }) }

func (s *set) grow(words int) {
	for len(*s) < words {
		*s = append(*s, 0)
	}
}

func (s *set) add(piece int) {
	s.grow(piece/64 + 1)
	(*s)[piece/64] |= 1 << (piece % 64)
}

func (s set) remove(piece int) {
	if s.has(piece) {
		s[piece/64] ^= 1 << (piece % 64)
	}
}

func (s *set) addAll(other set) {
	s.grow(len(other))
	for i, w := range other {
		(*s)[i] |= w
	}
}

// among yields the pieces of s that are in one set and not in another.
func (s set) among(in, notIn set) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i, w := range s {
			for w &= in.word(i) &^ notIn.word(i); w != 0; w &= w - 1 {
				if !yield(64*i + bits.TrailingZeros64(w)) {
					return
				}
			}
		}
	}
}
