package similar

import (
	"context"
	"slices"

	"github.com/zeebo/xxh3"
)

// Named has the prints of a set's images, and the hashes of their paths, which are 0 if unknown.
type Named struct {
	Prints []Print
	Names  []uint64
}

// Recognise finds the images of an earlier version of a set among the present ones, which may have
// other names and sizes. It calls found with the indices of each pair. Only prints are left of the
// earlier images, so a match is not sure if other earlier images look nearly as much like it.
//
// Splits follow from the result, so a change here changes the digests of runs.
func Recognise(ctx context.Context, earlier, present Named, found func(was, is int, sure bool)) error {
	byHash, byName := map[xxh3.Uint128]int{}, map[uint64]int{}
	for is := range slices.Backward(present.Prints) {
		byHash[present.Prints[is].hash()], byName[present.Names[is]] = is, is
	}
	delete(byName, 0)
	var left []int // the earlier images that are still open, and then the present ones
	var prints []Print
	taken := make([]bool, len(present.Prints))
	for was := range earlier.Prints {
		p := &earlier.Prints[was]
		is, same := byHash[p.hash()]
		if !same {
			is, same = byName[earlier.Names[was]]
			same = same && unchanged(p, &present.Prints[is])
		}
		if same {
			taken[is] = true
			found(was, is, true)
		} else {
			left, prints = append(left, was), append(prints, *p)
		}
	}
	n := len(left)
	for is := range present.Prints {
		if n > 0 && !taken[is] {
			left, prints = append(left, is), append(prints, present.Prints[is])
		}
	}
	return byLooks(ctx, prints, int32(n), func(a, b int32, sure bool) { found(left[a], left[b], sure) })
}

// plainNoise bounds how much the coarse thumbnails of an image with little detail differ at two sizes.
const plainNoise = 1.5

// unchanged reports whether two files of one name show the same. Thumbnails without any detail are
// never alike, but the name makes up for that.
func unchanged(a, b *Print) bool {
	_, ok := alike(a, b, uprightTurns)
	return ok || a.area() != b.area() && tolerance{noise: plainNoise}.near(a[coarseAt:], b[coarseAt:])
}

// byLooks pairs the first n prints with the later ones.
func byLooks(ctx context.Context, prints []Print, n int32, found func(a, b int32, sure bool)) error {
	matches, rivals, equal := make([]shortlist, len(prints)), make([]shortlist, n), FirstEqual(hashesOf(prints))
	see := func(a, b int32, distance float64) {
		lists := matches
		if max(a, b) < n {
			lists = rivals
		}
		if min(a, b) < n {
			lists[a].add(b, distance)
			lists[b].add(a, distance)
		}
	}
	err := eachNeighbour(ctx, prints, equal, foldMirror, func(a, b int32) {
		if distance, ok := alike(&prints[a], &prints[b], uprightTurns); ok {
			see(a, b, distance)
		}
	})
	var open []int32
	for i, first := range equal {
		if int(first) == i && matches[i] == nil {
			open = append(open, first)
		}
	}
	eachPlain(prints, open, func(a, b int32, distance float64) {
		if max(a, b) < n || prints[a].area() != prints[b].area() { // at one size, the hashes would be equal
			see(a, b, distance)
		}
	})
	for i, first := range equal {
		if best := matches[first]; best != nil {
			a, b := min(int32(i), best[0].image), max(int32(i), best[0].image)
			rival := rivals[equal[a]]
			found(a, b, rival == nil || 3*best[0].distance < rival[0].distance)
		}
	}
	return err
}

// eachPlain is eachNeighbour for images with too little detail for a signature, such as those of the sea.
// It compares each with its neighbours by brightness, and wants almost equal thumbnails.
func eachPlain(prints []Print, images []int32, see func(a, b int32, distance float64)) {
	const window = 128
	order, t := make([]int64, len(images)), tolerance{noise: plainNoise}
	for k, i := range images {
		order[k] = sumOf(prints[i][fineAt:coarseAt])<<32 | int64(i)
	}
	slices.Sort(order)
	for k, entry := range order {
		for _, before := range order[max(0, k-window):k] {
			a, b := &prints[int32(entry)], &prints[int32(before)]
			if !t.near(a[coarseAt:], b[coarseAt:]) || !t.sameColours(a, b) {
				continue
			}
			squares := 0
			for i := coarseAt; i < printEnd; i++ {
				d := int(int8(a[i] - b[i]))
				squares += d * d
			}
			see(int32(entry), int32(before), float64(squares)/(printEnd-coarseAt))
		}
	}
}

// Equal returns for each image the first one with the same pixels.
func (n Named) Equal() []int32 { return FirstEqual(hashesOf(n.Prints)) }

func sumOf(pixels []byte) (sum int64) {
	for _, v := range pixels {
		sum += int64(v)
	}
	return sum
}
