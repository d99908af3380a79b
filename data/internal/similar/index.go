package similar

import (
	"context"
	"math/bits"
	"slices"

	"github.com/zeebo/xxh3"
)

const (
	// A signature has 64 bits in each word, and each half of a word is the key of one order.
	signatureWords = 8
	// neighbours is the number of images before it that an image is compared with in each order.
	neighbours = 12
	// mostBits is the largest Hamming distance between the signatures of
	// near-duplicates. It corresponds to an angle of 25°.
	mostBits = 64 * signatureWords * 25 / 180
)

type signature [signatureWords]uint64

// Groups maps each image to the first image of its group. Equal groups exact duplicates. Near
// groups the images that a chain of duplicates or near-duplicates connects. Blank images match
// only their exact duplicates.
type Groups struct{ Equal, Near []int32 }

// Steps is the number of times that Find calls its step.
const Steps = 2 * signatureWords

// Find groups images by their prints. Its only error is that of ctx.
func Find(ctx context.Context, prints []Print, step func()) (Groups, error) {
	equal := FirstEqual(hashesOf(prints))
	l := links{prints, slices.Clone(equal), map[int32]match{}}
	signatures, planes := make([]signature, len(prints)), hyperplanes()
	var order []uint64 // a key above an image's index
	for i := range prints {
		if int(equal[i]) == i && !prints[i].Blank() {
			signatures[i], order = signatureOf(&prints[i], &planes), append(order, uint64(i))
		}
	}
	sorted := make([]signature, len(order))
	for key := range Steps {
		if err := ctx.Err(); err != nil {
			return Groups{}, err
		}
		for k, entry := range order {
			i := uint32(entry)
			order[k] = signatures[i][key/2]>>(key%2*32)<<32 | uint64(i)
		}
		slices.Sort(order)
		for k, entry := range order {
			sorted[k] = signatures[uint32(entry)]
		}
		for k, entry := range order {
			for before := max(0, k-neighbours); before < k; before++ {
				if sorted[k].distance(&sorted[before]) <= mostBits {
					l.compare(int32(entry), int32(order[before]))
				}
			}
		}
		step()
	}
	return Groups{equal, l.groups()}, nil
}

// links joins duplicates into groups.
type links struct {
	prints []Print
	forest
	// A tiny duplicate may resemble many images, and would join them all. So it joins only its best match.
	best map[int32]match
}

type match struct {
	image   int32
	squares float64
}

func (l links) compare(a, b int32) {
	if l.root(a) == l.root(b) {
		return
	}
	t := toleranceOf(&l.prints[a], &l.prints[b])
	switch squares, ok := t.alike(&l.prints[a], &l.prints[b]); {
	case ok && t.vague():
		if l.prints[a].area() > l.prints[b].area() {
			a, b = b, a
		}
		if best, found := l.best[a]; !found || squares < best.squares {
			l.best[a] = match{b, squares}
		}
	case ok:
		l.join(a, b)
	}
}

// groups returns the first image of each image's group.
func (l links) groups() []int32 {
	for tiny, m := range l.best {
		l.join(tiny, m.image)
	}
	for i := range l.forest {
		l.forest[i] = l.root(int32(i))
	}
	return l.forest
}

// hyperplanes returns two random signs for each bit of a signature.
func hyperplanes() (signs [2]signature) {
	for k := range signs {
		for word := range signs[k] {
			signs[k][word] = xxh3.HashSeed(nil, uint64(k*signatureWords+word))
		}
	}
	return signs
}

// signatureOf hashes the coarse thumbnail. Random signs and a Hadamard transform, twice, rotate it
// nearly at random (Andoni et al., 2015), and give 64 hyperplanes at once.
func signatureOf(p *Print, signs *[2]signature) (s signature) {
	folded := fold(p)
	for word := range s {
		v := folded
		for k := range signs {
			for i := range v {
				v[i] *= 1 - 2*int32(signs[k][word]>>i&1)
			}
			hadamard(&v)
		}
		for i, x := range v {
			s[word] |= uint64(uint32(x)>>31) << i
		}
	}
	return s
}

// fold returns the sums and the distances of the coarse thumbnail's mirrored pixels, each less
// their mean. A mirrored image has the same.
func fold(p *Print) (v [coarseSide * coarseSide]int32) {
	const half = len(v) / 2
	var total [2]int32
	for i := range half {
		row, x := p[coarseAt+i/(coarseSide/2)*coarseSide:], i%(coarseSide/2)
		left, right := int32(row[x]), int32(row[coarseSide-1-x])
		v[i], v[half+i] = left+right, max(left-right, right-left)
		total[0], total[1] = total[0]+v[i], total[1]+v[half+i]
	}
	for i := range v {
		v[i] = v[i]*int32(half) - total[i/half]
	}
	return v
}

func hadamard(v *[64]int32) {
	for span := 1; span < len(v); span *= 2 {
		for i := 0; i < len(v); i = (i + span + 1) &^ span {
			v[i], v[i+span] = v[i]+v[i+span], v[i]-v[i+span]
		}
	}
}

func (s *signature) distance(t *signature) (n int) {
	for word := range s {
		n += bits.OnesCount64(s[word] ^ t[word])
	}
	return n
}

// forest has each image's parent. A group's root is its first image.
type forest []int32

func (f forest) root(i int32) int32 {
	for f[i] != i {
		f[i] = f[f[i]]
		i = f[i]
	}
	return i
}

func (f forest) join(a, b int32) {
	a, b = f.root(a), f.root(b)
	f[max(a, b)] = min(a, b)
}
