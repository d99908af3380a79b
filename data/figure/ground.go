package figure

import "slices"

// surface is the light of a ground that falls off evenly: a polynomial of the second
// degree in the pixel's place, from −1 to 1 in both directions.
type surface [terms]float64

const terms = 6

// basis are the terms at a place. Products are rounded by conversion, so that every
// processor gets the same bits.
func basis(y, x, height, width int) [terms]float64 {
	v := float64(2*y+1-height) / float64(height)
	u := float64(2*x+1-width) / float64(width)
	return [terms]float64{1, u, v, float64(u * u), float64(u * v), float64(v * v)}
}

func (s surface) at(b [terms]float64) int {
	sum := 0.0
	for i, t := range b {
		sum += float64(s[i] * t)
	}
	return int(min(max(sum, 0), 255) + 0.5)
}

// sample is a pixel that the ground may be seen in.
type sample struct {
	basis [terms]float64
	value int
	edge  bool // near the image's edge
}

// sampled is how many pixels of a row or column are looked at, at most.
const sampled = 64

func samples(plane []byte, height, width int) (all []sample) {
	longer := max(height, width)
	edge, step := max(2, longer/16), (longer+sampled-1)/sampled
	for y := step / 2; y < height; y += step {
		for x := step / 2; x < width; x += step {
			near := y < edge || x < edge || y >= height-edge || x >= width-edge
			all = append(all, sample{basis(y, x, height, width), int(plane[y*width+x]), near})
		}
	}
	return all
}

// ground fits a surface to a channel. It starts from the light at the image's edge,
// which a figure hardly touches. Where the edge also shows something else, a table for
// instance, a surface through all of the edge bends towards it, and one that starts even
// may not follow a strong shade: the one near which more pixels lie is taken.
func ground(plane []byte, height, width int) surface {
	all := samples(plane, height, width)
	var edge []sample
	var count [256]int
	for _, p := range all {
		if p.edge {
			edge = append(edge, p)
			count[p.value]++
		}
	}
	bent := fit(edge).refined(edge, all)
	even := surface{float64(rank(count[:], len(edge)/2))}.refined(edge, all)
	if even.near(all) > bent.near(all) {
		return even
	}
	return bent
}

// refined fits the surface to the pixels near it, first at the edge, then everywhere.
func (s surface) refined(edge, all []sample) surface {
	taken := edge
	for fits := range 8 {
		from := all
		if fits < 3 {
			from = edge
		}
		tolerance := s.spread(taken)
		taken = nil
		for _, p := range from {
			if far(p.value, s.at(p.basis)) <= tolerance {
				taken = append(taken, p)
			}
		}
		s = fit(taken)
	}
	return s
}

// near counts the pixels that differ from the surface by less than a figure does.
func (s surface) near(all []sample) (n int) {
	for _, p := range all {
		if far(p.value, s.at(p.basis)) < least {
			n++
		}
	}
	return n
}

func far(a, b int) int { return max(a-b, b-a) }

// spread is how far pixels of the ground may lie from its surface: three times the
// median distance of those that were taken for it.
func (s surface) spread(taken []sample) int {
	var count [256]int
	for _, p := range taken {
		count[far(p.value, s.at(p.basis))]++
	}
	return 3*rank(count[:], len(taken)/2) + 3
}

// rank returns the value of which n are smaller or equal, from the counts of values.
func rank(count []int, n int) int {
	for v, c := range count {
		if n -= c; n <= 0 {
			return v
		}
	}
	return len(count) - 1
}

// fit is the surface with the least squares over the samples.
func fit(taken []sample) surface {
	var m [terms][terms + 1]float64
	for _, p := range taken {
		for i := range terms {
			for j := i; j < terms; j++ {
				m[i][j] += float64(p.basis[i] * p.basis[j])
			}
			m[i][terms] += float64(p.basis[i] * float64(p.value))
		}
	}
	for i := range terms {
		m[i][i] += 1e-6 // where too few pixels are left for all terms
		for j := range i {
			m[i][j] = m[j][i]
		}
	}
	return solve(m)
}

// solve is Gauss's elimination with the largest pivot.
func solve(m [terms][terms + 1]float64) (s surface) {
	for i := range terms {
		pivot := i
		for r := i + 1; r < terms; r++ {
			if max(m[r][i], -m[r][i]) > max(m[pivot][i], -m[pivot][i]) {
				pivot = r
			}
		}
		m[i], m[pivot] = m[pivot], m[i]
		for r := i + 1; r < terms; r++ {
			factor := m[r][i] / m[i][i]
			for c := i; c <= terms; c++ {
				m[r][c] -= float64(factor * m[i][c])
			}
		}
	}
	for i, row := range slices.Backward(m[:]) {
		sum := row[terms]
		for j := i + 1; j < terms; j++ {
			sum -= float64(row[j] * s[j])
		}
		s[i] = sum / row[i]
	}
	return s
}
