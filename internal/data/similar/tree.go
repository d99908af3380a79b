package similar

import "slices"

// A sketch has features of a print that no turn changes, in eighths of a level. The turns exchange the pixels of
// the coarse thumbnail within ten orbits. Each orbit gives its mean and its mean deviation, the central ones
// first, because images differ most there. The mean colours follow. A copy has nearly the same sketch.
type sketch [2*orbitCount + 2]int16

const orbitCount = coarseSide / 2 * (coarseSide/2 + 1) / 2

func sketchOf(p *Print) (s sketch) {
	const last, area = coarseSide - 1, colourSide * colourSide
	at := func(y, x int) int32 { return int32(p[coarseAt+y*coarseSide+x]) }
	k := 0
	for x := coarseSide/2 - 1; x >= 0; x-- {
		for y := coarseSide/2 - 1; y >= x; y-- {
			orbit := [8]int32{at(y, x), at(y, last-x), at(last-y, x), at(last-y, last-x), at(x, y), at(x, last-y), at(last-x, y), at(last-x, last-y)}
			var sum, deviations int32
			for _, v := range &orbit {
				sum += v
			}
			for _, v := range &orbit {
				deviations += distance(8*v, sum)
			}
			s[k], s[k+1] = int16(sum), int16(deviations/8)
			k += 2
		}
	}
	for i, v := range p[colourAt:] {
		s[k+i/area] += int16(int8(v))
	}
	return s
}

const (
	// reach bounds the squared distance between the sketches of copies: 3 levels in each feature.
	reach = 3 * 8 * 3 * 8 * len(sketch{})
	// detour bounds the squared distance from a sketch to the other cells of the tree that are searched.
	detour = 3 * 8 * 3 * 8
	// leafSize and maxLeaves bound the work for one image, however many others look like it.
	leafSize, maxLeaves = 8, 32
	// candidates is the number of nearest sketches whose prints are compared with an image's.
	candidates = 6
)

// squaresTo returns the squared distance to another sketch, or a part of it that exceeds limit.
func (s *sketch) squaresTo(t *sketch, limit int32) (sum int32) {
	for i := 0; i < len(s) && sum <= limit; i += 2 {
		a, b := int32(s[i]-t[i]), int32(s[i+1]-t[i+1])
		sum += a*a + b*b
	}
	return sum
}

// A tree is a k-d tree of sketches (Bentley, 1975). Each node halves a range of the points. The root is
// node 1, and node n has the children 2n and 2n+1. It is safe for concurrent searches.
type tree struct {
	points []point
	cuts   []cut
}

type point struct {
	sketch
	image int32
}

// A cut says that the feature is at most value in a node's lower half, and at least value in its upper half.
type cut struct {
	feature uint8
	value   int16
}

// newTree takes the indices of the prints that it is to hold.
func newTree(prints []Print, images []int32) *tree {
	t := &tree{make([]point, len(images)), make([]cut, 4*len(images)/leafSize+2)}
	for k, i := range images {
		t.points[k] = point{sketchOf(&prints[i]), i}
	}
	t.divide(1, t.points)
	return t
}

func (t *tree) divide(node int, points []point) {
	if len(points) <= leafSize {
		return
	}
	feature, half := widestFeature(points), len(points)/2
	partition(points, feature, half)
	t.cuts[node] = cut{uint8(feature), points[half].sketch[feature]}
	t.divide(2*node, points[:half])
	t.divide(2*node+1, points[half:])
}

// widestFeature returns the feature that varies most in a sample of the points.
func widestFeature(points []point) int {
	const sampled = 12
	var spread [len(sketch{})]int32
	for k, step := 0, 1+len(points)/sampled; k+step < len(points); k += step {
		a, b := &points[k].sketch, &points[k+step].sketch
		for f := range spread {
			spread[f] += distance(int32(a[f]), int32(b[f]))
		}
	}
	return slices.Index(spread[:], slices.Max(spread[:]))
}

// partition moves the point of a rank in one feature to that index, with no larger one before it and no smaller
// one after it. It is Hoare's selection. A library's sort would not do, because its order of ties may change.
func partition(points []point, feature, rank int) {
	for low, high := 0, len(points)-1; low < high; {
		pivot, i, j := points[rank].sketch[feature], low, high
		for i <= j {
			for points[i].sketch[feature] < pivot {
				i++
			}
			for points[j].sketch[feature] > pivot {
				j--
			}
			if i <= j {
				points[i], points[j] = points[j], points[i]
				i, j = i+1, j-1
			}
		}
		if j < rank {
			low = i
		}
		if rank < i {
			high = j
		}
	}
}

// A search collects the images whose sketches are nearest to one, the nearest first.
type search struct {
	*tree
	to      *sketch
	skip    func(image int32) bool
	leaves  int // that have been searched
	found   int
	images  [candidates]int32
	squares [candidates]int32
}

// nearest returns the candidates for a sketch, in the memory of s. It leaves out the images that skip names.
func (t *tree) nearest(s *search, to *sketch, skip func(image int32) bool) []int32 {
	*s = search{tree: t, to: to, skip: skip}
	s.squares[candidates-1] = int32(reach)
	s.visit(1, t.points, 0)
	return s.images[:s.found]
}

// visit searches a node whose cell is about as far away as the squared distance gone.
func (s *search) visit(node int, points []point, gone int32) {
	if len(points) <= leafSize {
		s.leaves++
		for k := range points {
			if d := s.to.squaresTo(&points[k].sketch, s.squares[candidates-1]); d < s.squares[candidates-1] && !s.skip(points[k].image) {
				s.add(points[k].image, d)
			}
		}
		return
	}
	c, half := s.cuts[node], len(points)/2
	offset := int32(s.to[c.feature] - c.value)
	near, own, other := 2*node, points[:half], points[half:]
	if offset >= 0 {
		near, own, other = near+1, other, own
	}
	s.visit(near, own, gone)
	if gone += offset * offset; gone <= detour && gone < s.squares[candidates-1] && s.leaves < maxLeaves {
		s.visit(near^1, other, gone)
	}
}

func (s *search) add(image, squares int32) {
	at := min(s.found, candidates-1)
	for ; at > 0 && s.squares[at-1] > squares; at-- {
		s.images[at], s.squares[at] = s.images[at-1], s.squares[at-1]
	}
	s.images[at], s.squares[at], s.found = image, squares, min(s.found+1, candidates)
}
