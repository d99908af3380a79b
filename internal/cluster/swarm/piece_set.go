package swarm

import (
	"iter"
	"math/bits"
	"slices"
)

// A pieceSet is a bit set of piece indexes. The zero value is the empty set.
type pieceSet []uint64

func (s pieceSet) word(i int) uint64 {
	if i < len(s) {
		return s[i]
	}
	return 0
}

func (s pieceSet) has(piece int) bool { return s.word(piece/64)>>(piece%64)&1 == 1 }

func (s pieceSet) isEmpty() bool {
	return !slices.ContainsFunc(s, func(w uint64) bool { return w != 0 })
}

func (s *pieceSet) grow(words int) {
	for len(*s) < words {
		*s = append(*s, 0)
	}
}

func (s *pieceSet) add(piece int) {
	s.grow(piece/64 + 1)
	(*s)[piece/64] |= 1 << (piece % 64)
}

func (s pieceSet) remove(piece int) {
	if s.has(piece) {
		s[piece/64] ^= 1 << (piece % 64)
	}
}

func (s *pieceSet) addAll(other pieceSet) {
	s.grow(len(other))
	for i, w := range other {
		(*s)[i] |= w
	}
}

// filter yields the piece indexes of s that are in include and not in exclude,
// in ascending order.
func (s pieceSet) filter(include, exclude pieceSet) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i, w := range s {
			for w &= include.word(i) &^ exclude.word(i); w != 0; w &= w - 1 {
				if !yield(64*i + bits.TrailingZeros64(w)) {
					return
				}
			}
		}
	}
}
