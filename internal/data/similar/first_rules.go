package similar

import (
	"cmp"
	"context"
	"slices"

	"convoy/internal/numeric/threads"
)

// FindByFirstRules is Find for the folds of a job with job.FirstDataRules. Its matches do not chain: each
// member of a group matches the original itself. It finds no copies of plain images.
func FindByFirstRules(ctx context.Context, prints []Print, labels []int32, load Loader) (Groups, error) {
	f, equal := finder{prints, labels, load, uprightTurns}, FirstEqual(hashesOf(prints))
	candidates := make([]shortlist, len(prints))
	sums := make([]orbits, len(prints))
	for i := range prints {
		sums[i] = orbitsOf(&prints[i])
	}
	err := eachNeighbour(ctx, prints, equal, foldTurns, func(a, b int32) {
		p, q := &prints[a], &prints[b]
		if sums[a].leastSquares(&sums[b]) > max(toleranceOf(p, q, upright).coarseSquares(), toleranceOf(p, q, transpose).coarseSquares()) {
			return
		}
		if f.order(a, b) > 0 {
			a, b = b, a
		}
		if distance, ok := f.alike(b, a); ok {
			candidates[b].add(a, distance)
		}
	})
	if err != nil {
		return Groups{}, err
	}
	partners, err := f.partners(ctx, candidates)
	if err != nil {
		return Groups{}, err
	}
	chains, originals := f.chains(partners), slices.Clone(partners)
	err = threads.For(ctx, len(chains), len(chains), func(k int) error { return f.cut(ctx, chains[k], originals) })
	near, first := make([]int32, len(prints)), make([]int32, len(prints))
	for i, e := range slices.Backward(equal) {
		first[originals[e]] = int32(i)
	}
	for i, e := range equal {
		near[i] = first[originals[e]]
	}
	return Groups{Equal: equal, Near: near}, err
}

func (f finder) alike(a, b int32) (squares float64, ok bool) {
	return alike(&f.prints[a], &f.prints[b], f.turns(a, b))
}

// order puts the likelier original first, which is the larger image.
func (f finder) order(a, b int32) int {
	return cmp.Or(cmp.Compare(f.prints[b].area(), f.prints[a].area()), cmp.Compare(a, b))
}

// partners returns each image's first candidate that its pixels confirm, or else the image itself.
func (f finder) partners(ctx context.Context, candidates []shortlist) ([]int32, error) {
	partners := make([]int32, len(candidates))
	var open []int32
	for i, list := range candidates {
		partners[i] = int32(i)
		if list != nil {
			open = append(open, int32(i))
		}
	}
	return partners, threads.For(ctx, len(open), len(open), func(k int) error {
		for _, c := range candidates[open[k]] {
			if same, err := f.confirm(open[k], c.image); same || err != nil {
				partners[open[k]] = c.image
				return err
			}
		}
		return nil
	})
}

// confirm reports whether an image shows the same as all others.
func (f finder) confirm(image int32, others ...int32) (bool, error) {
	if len(others) == 0 {
		return true, nil
	}
	a, err := f.load(int(image))
	if err != nil {
		return false, err
	}
	a = Reduced(a)
	for _, other := range others {
		by := nearestTurn(&f.prints[image], &f.prints[other], f.turns(image, other))
		if b, err := f.load(int(other)); err != nil || !samePicture(a, Reduced(b), by) {
			return false, err
		}
	}
	return true, nil
}

// chains lists the images that partners connect, each after its partner. It leaves out the first
// image of a chain, which has none.
func (f finder) chains(partners []int32) (chains [][]int32) {
	var linked []int32
	for i, p := range partners {
		if int(p) != i {
			linked = append(linked, int32(i))
		}
	}
	slices.SortFunc(linked, f.order)
	chainOf := map[int32]int{}
	for _, i := range linked {
		k, found := chainOf[partners[i]]
		if !found {
			k, chains = len(chains), append(chains, nil)
		}
		chainOf[partners[i]], chainOf[i], chains[k] = k, k, append(chains[k], i)
	}
	return chains
}

// cut replaces the partner of each image of a chain by its original. An image joins its partner's
// group if it also matches the original and the second member, since a blurred original may match
// images that differ from each other. Otherwise it is an original itself.
func (f finder) cut(ctx context.Context, chain, originals []int32) error {
	seconds := map[int32][]int32{}
	for _, i := range chain {
		partner, original := originals[i], originals[originals[i]]
		originals[i] = i
		if _, ok := f.alike(i, original); !ok {
			continue
		}
		others := slices.DeleteFunc(append([]int32{original}, seconds[original]...), func(o int32) bool { return o == partner })
		same, err := f.confirm(i, others...)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if same {
			originals[i], seconds[original] = original, append(seconds[original], i)[:1]
		}
	}
	return nil
}

// orbits has the sums of those pixels of a coarse thumbnail that turns exchange. No turn changes them.
type orbits [coarseSide / 2 * (coarseSide/2 + 1) / 2]int16

func orbitsOf(p *Print) (sums orbits) {
	for i, v := range p[coarseAt:colourAt] {
		y, x := min(i/coarseSide, coarseSide-1-i/coarseSide), min(i%coarseSide, coarseSide-1-i%coarseSide)
		sums[max(y, x)*(max(y, x)+1)/2+min(y, x)] += int16(v)
	}
	return sums
}

// leastSquares returns a lower bound of what near sums up, for all turns at once. By the inequality
// of Cauchy and Schwarz, the at most eight pixels of an orbit give an eighth of their sum's square.
func (o *orbits) leastSquares(other *orbits) (sum int) {
	for i := range o {
		d := int(o[i] - other[i])
		sum += d * d
	}
	return sum / 8
}
