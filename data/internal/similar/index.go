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
	orders         = 2 * signatureWords
	// neighbours is the number of images before it that an image is compared with in each order.
	neighbours = 12
	// mostBits is the largest Hamming distance between the signatures of
	// near-duplicates. It corresponds to an angle of 25°.
	mostBits = 64 * signatureWords * 25 / 180
)

type signature [signatureWords]uint64

// eachAlike calls see for the pairs of neighbours whose prints are alike, possibly several times. It
// leaves out blank images, and those that equal an earlier one. It calls step after each order.
func eachAlike(ctx context.Context, prints []Print, equal []int32, step func(), see func(a, b int32, distance float64)) error {
	signatures, planes := make([]signature, len(prints)), hyperplanes()
	var order []uint64 // a key above an image's index
	for i := range prints {
		if int(equal[i]) == i && !prints[i].Blank() {
			signatures[i], order = signatureOf(&prints[i], &planes), append(order, uint64(i))
		}
	}
	sorted := make([]signature, len(order))
	for key := range orders {
		if err := ctx.Err(); err != nil {
			return err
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
				if sorted[k].distance(&sorted[before]) > mostBits {
					continue
				}
				a, b := int32(entry), int32(order[before])
				if distance, ok := alike(&prints[a], &prints[b]); ok {
					see(a, b, distance)
				}
			}
		}
		step()
	}
	return nil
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
