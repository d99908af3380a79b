package similar

import (
	"context"
	"slices"

	"convoy/internal/numeric/threads"
)

// RecogniseCopies is Recognise, and also finds the copies of earlier images that were turned, or that are plain and
// were saved again. It does not look for further copies of an image that is itself present, since Find can compare
// those by their pixels.
func RecogniseCopies(ctx context.Context, earlier, present Named, found func(was, is int, sure bool)) error {
	stays, known := make([]bool, len(earlier.Prints)), make([]bool, len(present.Prints))
	err := Recognise(ctx, earlier, present, func(was, is int, sure bool) {
		identical := earlier.Prints[was].hash() == present.Prints[is].hash()
		stays[was], known[is] = stays[was] || identical, known[is] || sure
		found(was, is, sure)
	})
	if err != nil || !slices.Contains(stays, false) {
		return err
	}
	t := newTree(earlier.Prints, firstOnes(earlier.Equal()))
	matches, sure := make([]shortlist, len(known)), make([]bool, len(known))
	err = threads.ForRanges(ctx, len(known), 256, len(known), func(first, end int) error {
		for is := first; is < end; is++ {
			if !known[is] {
				matches[is], sure[is] = t.originals(earlier.Prints, &present.Prints[is])
			}
		}
		return nil
	})
	for is, list := range matches {
		for k, m := range list {
			if !stays[m.image] {
				found(int(m.image), is, sure[is] && k == 0)
			}
		}
	}
	return err
}

// originals returns the images of the tree of which p may be a copy, the nearest first. Prints cannot prove that, so
// the first is sure only if no other image looks nearly as much like it, and if a plain one has kept its texture.
func (t *tree) originals(prints []Print, p *Print) (list shortlist, sure bool) {
	if list = t.lookalikes(prints, p, -1); list == nil {
		return nil, false
	}
	best := list[0]
	q, rivals := &prints[best.image], t.lookalikes(prints, &prints[best.image], best.image)
	unrivalled := rivals == nil || 3*best.distance < rivals[0].distance
	if _, detailed := alike(p, q, allTurns); !detailed {
		return list, unrivalled && 2*best.distance < p.variance()+q.variance()
	}
	if _, symmetric := alike(q, q, allTurns[1:]); symmetric || !unrivalled { // such as stripes, or parts before one camera
		return nil, false
	}
	return list[:1], true
}

// lookalikes returns the images of the tree whose prints are alike to p, except one. Blank images have none.
func (t *tree) lookalikes(prints []Print, p *Print, except int32) (list shortlist) {
	own := sketchOf(p)
	for _, other := range t.nearest(new(search), &own, func(image int32) bool { return image == except }) {
		q := &prints[other]
		if p.Blank() && q.Blank() {
			continue
		}
		if distance, ok := alike(p, q, allTurns); ok {
			list.add(other, distance)
		} else if distance, ok := plainlyAlike(p, q, allTurns); ok && distance <= printedPlainSquares {
			list.add(other, distance)
		}
	}
	return list
}

// printedPlainSquares bounds the mean square difference between the fine thumbnails of a plain image and its copy,
// where no pixels can confirm the match.
const printedPlainSquares = 0.75

// variance returns that of the fine thumbnail. Unrelated thumbnails differ by the sum of their variances.
func (p *Print) variance() float64 {
	const n = fineSide * fineSide
	var sum, squares int64
	for _, v := range p[fineAt:coarseAt] {
		sum, squares = sum+int64(v), squares+int64(v)*int64(v)
	}
	return float64(float64(n*squares-sum*sum) / (n * n)) // the conversion keeps arm64 from fusing it with a sum
}
