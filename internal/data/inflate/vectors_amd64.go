//go:build !purego

package inflate

import "golang.org/x/sys/cpu"

var hasVectors = cpu.X86.HasAVX2

// symbolsAVX2 is symbolsGeneric. It decodes at least one symbol.
//
//go:noescape
func symbolsAVX2(r *Reader, limit int, periods *[16]period) state

func (r *Reader) symbols(limit int) state {
	if hasVectors {
		return symbolsAVX2(r, limit, &periods)
	}
	return r.symbolsGeneric(limit)
}

// A period copies a match whose distance is below 16.
type period struct {
	shuffle [16]byte // repeats the first bytes of a vector
	step    int      // the largest multiple of the distance that fits into a vector
}

// periods is indexed by the distance.
var periods = func() (p [16]period) {
	for distance := 1; distance < len(p); distance++ {
		for i := range p[distance].shuffle {
			p[distance].shuffle[i] = byte(i % distance)
		}
		p[distance].step = 16 - 16%distance
	}
	return p
}()

// adlerAVX2 adds n bytes to the sums, without the modulus. n is a positive multiple of 32.
//
//go:noescape
func adlerAVX2(a *adler, b *byte, n int)

// addVectors adds whole groups of 32 bytes, and returns the number of bytes that it handled.
func (a *adler) addVectors(b []byte) (done int) {
	if done = len(b) &^ 31; !hasVectors || done == 0 {
		return 0
	}
	adlerAVX2(a, &b[0], done)
	return done
}
