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

// A folded thumbnail is the same for an image and some of its turns, and changes little with the image.
type folded [coarseSide * coarseSide]int32

// eachNeighbour calls see for the pairs of neighbours whose signatures are close, possibly several times.
// It leaves out blank images, and those that equal an earlier one.
func eachNeighbour(ctx context.Context, prints []Print, equal []int32, fold func(*Print) folded, see func(a, b int32)) error {
	signatures, planes := make([]signature, len(prints)), hyperplanes()
	var order []uint64 // a key above an image's index
	for i := range prints {
		if int(equal[i]) == i && !prints[i].Blank() {
			signatures[i], order = signatureOf(fold(&prints[i]), &planes), append(order, uint64(i))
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
				if sorted[k].distance(&sorted[before]) <= mostBits {
					see(int32(entry), int32(order[before]))
				}
			}
		}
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

// signatureOf hashes a folded thumbnail. Random signs and a Hadamard transform, twice, rotate it
// nearly at random (Andoni et al., 2015), and give 64 hyperplanes at once.
func signatureOf(thumbnail folded, signs *[2]signature) (s signature) {
	for word := range s {
		v := thumbnail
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

// foldMirror returns the sums and the distances of the coarse thumbnail's mirrored pixels, each less
// their mean. A mirrored image has the same.
func foldMirror(p *Print) (v folded) {
	const half = len(v) / 2
	var total [2]int32
	for i := range half {
		row, x := p[coarseAt+i/(coarseSide/2)*coarseSide:], i%(coarseSide/2)
		left, right := int32(row[x]), int32(row[coarseSide-1-x])
		v[i], v[half+i] = left+right, distance(left, right)
		total[0], total[1] = total[0]+v[i], total[1]+v[half+i]
	}
	for i := range v {
		v[i] = v[i]*int32(half) - total[i/half]
	}
	return v
}

// foldTurns is the same for all turns of an image. It parts the coarse thumbnail into four quarters
// that are even or odd under mirror and flip, and drops the signs of the odd ones. transpose exchanges
// their values in pairs, which become sums and distances. Each such part loses its mean.
func foldTurns(p *Print) (v folded) {
	const side, last = coarseSide / 2, coarseSide - 1
	var quarters [4][side][side]int32
	at := func(y, x int) int32 { return int32(p[coarseAt+y*coarseSide+x]) }
	for y := range side {
		for x := range side {
			a, b, c, d := at(y, x), at(y, last-x), at(last-y, x), at(last-y, last-x)
			quarters[0][y][x], quarters[1][y][x], quarters[2][y][x], quarters[3][y][x] = a+b+c+d, distance(a+c, b+d), distance(a+b, c+d), distance(a+d, b+c)
		}
	}
	var parts [len(v)]int
	var totals, counts [8]int32
	for i := range v {
		q, y, x := i/(side*side), i/side%side, i%side
		other := [4]int{0, 2, 1, 3}[q]
		value, partner := quarters[q][y][x], quarters[other][x][y]
		if place := other*side*side + x*side + y; i <= place {
			v[i], parts[i] = value+partner, 2*q
		} else {
			v[i], parts[i] = distance(value, partner), 2*q+1
		}
		totals[parts[i]], counts[parts[i]] = totals[parts[i]]+v[i], counts[parts[i]]+1
	}
	for i, part := range parts {
		v[i] = 16*v[i] - 16*totals[part]/counts[part]
	}
	return v
}

func distance(a, b int32) int32 { return max(a-b, b-a) }

func hadamard(v *folded) {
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
