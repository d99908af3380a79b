package similar

import (
	"context"

	"convoy/internal/numeric/threads"
)

// Resemble finds the copies of earlier images that Recognise misses: turned ones, plain ones that were saved
// again, and further copies of an image that is itself still present. It calls found for each present image
// that looks like an earlier one. Prints cannot prove that, so a match is sure only if no other earlier image
// looks nearly as much like it, and if a plain one has kept its texture.
func Resemble(ctx context.Context, earlier, present []Print, found func(was, is int, sure bool)) error {
	distinct := firstOnes(FirstEqual(hashesOf(earlier)))
	t, known := newTree(earlier, distinct), make(map[[heightAt]byte]bool, len(distinct))
	for _, was := range distinct {
		known[[heightAt]byte(earlier[was][:])] = true
	}
	matches, sure := make([]shortlist, len(present)), make([]bool, len(present))
	err := threads.ForRanges(ctx, len(present), 256, len(present), func(first, end int) error {
		for is := first; is < end; is++ {
			p := &present[is]
			if known[[heightAt]byte(p[:])] { // Recognise knows its own role
				continue
			}
			if matches[is] = t.lookalikes(earlier, p, -1); matches[is] == nil {
				continue
			}
			best := matches[is][0]
			q := &earlier[best.image]
			rivals := t.lookalikes(earlier, q, best.image)
			_, detailed := alike(p, q, allTurns)
			unrivalled := rivals == nil || 3*best.distance < rivals[0].distance
			sure[is] = unrivalled && (detailed || 2*best.distance < p.variance()+q.variance())
		}
		return nil
	})
	for is, list := range matches {
		for k, m := range list {
			found(int(m.image), is, sure[is] && k == 0)
		}
	}
	return err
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
	return float64(n*squares-sum*sum) / (n * n)
}
