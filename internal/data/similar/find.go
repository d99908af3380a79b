package similar

import (
	"context"
	"slices"

	"convoy/internal/data/resize"
	"convoy/internal/lists"
	"convoy/internal/numeric/threads"
)

// Groups maps each image to the first image of its group. Equal groups exact duplicates. Near also joins
// near-duplicates. Matches chain, so the frames of a slow video may all be in one group.
type Groups struct {
	Equal, Near []int32
	// Undecided counts the images that are too plain to tell whether they are copies of one that they resemble.
	Undecided int
}

// A Loader returns an image at its full size. It must be safe for concurrent use.
type Loader func(i int) (resize.Planes, error)

// rounds is how often the images look for a match outside their group. Each round at least halves the number of
// pieces into which the copies of one image have fallen, and after the first a piece has many members.
const rounds = 8

// Find groups images. It loads only those whose prints are alike, each a few times at most. Turned images
// match only if they have one label. It calls advance until it has counted all images.
func Find(ctx context.Context, prints []Print, labels []int32, load Loader, advance func(images int)) (Groups, error) {
	f, g := finder{prints, labels, load, []turn{upright}}, Groups{Equal: FirstEqual(hashesOf(prints))}
	g.Near = slices.Clone(g.Equal)
	t := newTree(prints, firstOnes(g.Equal))
	advance(len(prints) - len(t.points))
	undecided := make([]bool, len(prints))
	for round, open := 0, t.points; round < rounds && len(open) > 0; round++ {
		partners := make([]int32, len(open))
		err := threads.ForRanges(ctx, len(open), 256, len(open), func(first, end int) (err error) {
			var s search
			for k := first; k < end && err == nil; k++ {
				p := &open[k]
				others := t.nearest(&s, &p.sketch, func(other int32) bool { return g.Near[other] == g.Near[p.image] })
				partners[k], undecided[p.image], err = f.firstCopy(p.image, others)
			}
			if round == 0 {
				advance(end - first)
			}
			return err
		})
		if err != nil {
			return Groups{}, err
		}
		open = g.join(open, partners)
	}
	g.Undecided = len(lists.Where(g.Equal, func(first int32) bool { return undecided[first] }))
	return g, nil
}

// firstOnes returns the images that are the first of their group.
func firstOnes(groups []int32) (images []int32) {
	for i, first := range groups {
		if int(first) == i {
			images = append(images, first)
		}
	}
	return images
}

// join joins the groups of some points with those of their partners, and returns the points that have found one.
func (g Groups) join(points []point, partners []int32) (matched []point) {
	root := func(i int32) int32 {
		for g.Near[i] != i {
			g.Near[i] = g.Near[g.Near[i]]
			i = g.Near[i]
		}
		return i
	}
	for k, partner := range partners {
		if partner != points[k].image {
			a, b := root(points[k].image), root(partner)
			g.Near[max(a, b)], matched = min(a, b), append(matched, points[k])
		}
	}
	for i := range g.Near {
		g.Near[i] = root(int32(i))
	}
	return matched
}

type finder struct {
	prints []Print
	labels []int32
	load   Loader
	// acrossLabels has the turns under which images with different labels can be copies.
	acrossLabels []turn
}

// turns returns the turns under which two images can be copies. A turn may be all that tells two classes
// apart, as with 6 and 9, or with arrows to the left and to the right.
func (f finder) turns(a, b int32) []turn {
	if f.labels[a] != f.labels[b] {
		return f.acrossLabels
	}
	return allTurns
}

// firstCopy returns the nearest of some others that is a copy of an image, or else the image itself. undecided says
// that one of them may be a copy. It loads few of them, since in a set from a fixed camera all prints are alike.
func (f finder) firstCopy(image int32, others []int32) (partner int32, undecided bool, err error) {
	var nearest shortlist
	for _, other := range others {
		if squares, _, ok := f.resemble(image, other); ok {
			nearest.add(other, squares)
		}
	}
	if nearest == nil {
		return image, false, nil
	}
	own, err := f.load(int(image))
	if err != nil {
		return image, false, err
	}
	own = Reduced(own)
	for _, c := range nearest {
		m, err := f.load(int(c.image))
		if err != nil {
			return image, false, err
		}
		turns := f.turns(image, c.image)
		m, by, texture := Reduced(m), nearestTurn(&f.prints[image], &f.prints[c.image], turns), sameTexture
		if _, plain, _ := f.resemble(image, c.image); plain {
			by, texture = compareTextures(own, m, turns)
		}
		if texture == sameTexture && samePicture(own, m, by) {
			return c.image, false, nil
		}
		undecided = undecided || texture == noTexture
	}
	return image, undecided, nil
}

// resemble reports whether the prints of two images are alike, and returns the mean square of their difference. plain
// says that they have too little detail to show more than a similar colour. Blank images resemble no other blank one.
func (f finder) resemble(a, b int32) (squares float64, plain, ok bool) {
	p, q, turns := &f.prints[a], &f.prints[b], f.turns(a, b)
	if p.Blank() && q.Blank() {
		return 0, true, false
	}
	if squares, ok = alike(p, q, turns); ok && !p.Blank() && !q.Blank() {
		return squares, false, true
	}
	squares, ok = plainlyAlike(p, q, turns)
	return squares, true, ok
}
