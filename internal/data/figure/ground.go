package figure

import (
	"math/bits"
	"slices"
)

// surface is the light of a ground that falls off evenly: a polynomial of the second
// degree in the pixel's place, from −1 to 1 in both directions.
type surface [terms]float64

const terms = 6

// place returns the coordinate of pixel i in a row or column of n.
func place(i, n int) float64 { return float64(2*i+1-n) / float64(n) }

// at returns the light at column u and row v. The terms are 1, u, v, u², uv and v². Products are
// rounded by conversion, so that every processor gets the same bits.
func (s *surface) at(u, v float64) float64 {
	return s[0] + float64(s[1]*u) + float64(s[2]*v) + float64(s[3]*(u*u)) + float64(s[4]*(u*v)) + float64(s[5]*(v*v))
}

// level rounds a light to a pixel's value. The built-in min and max are slower.
func level(light float64) int {
	switch {
	case light < 0:
		return 0
	case light > 255:
		return 255
	}
	return int(light + 0.5)
}

// sample is a pixel that the ground may be seen in.
type sample struct {
	u, v  float64
	value int
}

// sampled is how many pixels of a row or column are looked at, at most.
const sampled = 64

// samples returns a grid of pixels, and those of them that are near the image's edge.
func samples(plane []byte, height, width int) (all, edge []sample) {
	longer := max(height, width)
	margin, step := max(2, longer/16), (longer+sampled-1)/sampled
	all = make([]sample, 0, (height/step+1)*(width/step+1))
	edge = make([]sample, 0, cap(all)/4)
	for y := step / 2; y < height; y += step {
		v := place(y, height)
		for x := step / 2; x < width; x += step {
			p := sample{place(x, width), v, int(plane[y*width+x])}
			all = append(all, p)
			if y < margin || x < margin || y >= height-margin || x >= width-margin {
				edge = append(edge, p)
			}
		}
	}
	return all, edge
}

// ground fits a surface to a channel. It starts from the light at the image's edge,
// which a figure hardly touches. Where the edge also shows something else, a table for
// instance, a surface through all of the edge bends towards it, and one that starts even
// may not follow a strong shade: the one near which more pixels lie is taken.
func ground(plane []byte, height, width int) surface {
	all, edge := samples(plane, height, width)
	var count [256]int
	for _, p := range edge {
		count[p.value]++
	}
	bent, even := estimate{surface: fit(edge)}, estimate{surface: surface{float64(rank(count[:], len(edge)/2))}}
	bent.tolerance, even.tolerance = bent.spread(edge), even.spread(edge)
	room := make([]sample, len(all))
	refine := func(from []sample, fits int) {
		if bent == even { // they often meet, and then stay together
			bent = bent.refined(from, room, fits)
			even = bent
		} else {
			bent = bent.refined(from, room, fits)
			even = even.refined(from, room, fits)
		}
	}
	refine(edge, 3)
	refine(all, 5)
	if even != bent && even.near(all) > bent.near(all) {
		return even.surface
	}
	return bent.surface
}

// An estimate is a surface, and how far the pixels of its next fit may lie from it.
type estimate struct {
	surface
	tolerance int
}

// refined fits the surface repeatedly to the pixels near it. It overwrites room.
func (e estimate) refined(from, room []sample, fits int) estimate {
	for range fits {
		taken := e.within(e.tolerance, from, room[:0])
		next := estimate{surface: fit(taken)}
		next.tolerance = next.spread(taken)
		if next == e {
			break // further fits would take the same pixels
		}
		e = next
	}
	return e
}

// within appends the pixels that differ from the surface by at most tolerance.
func (s surface) within(tolerance int, from, to []sample) []sample {
	for _, p := range from {
		if far(p.value, level(s.at(p.u, p.v))) <= tolerance {
			to = append(to, p)
		}
	}
	return to
}

// distances counts the pixels at each distance from the surface.
func (s surface) distances(pixels []sample) (count [256]int) {
	for _, p := range pixels {
		count[far(p.value, level(s.at(p.u, p.v)))]++
	}
	return count
}

// near counts the pixels that differ from the surface by less than a figure does.
func (s surface) near(all []sample) int {
	count := s.distances(all)
	return sum(count[:least])
}

// far returns |a − b| without a branch, which noise would make unpredictable.
func far(a, b int) int {
	sign := (a - b) >> (bits.UintSize - 1)
	return ((a - b) ^ sign) - sign
}

// spread is how far pixels of the ground may lie from its surface: three times the
// median distance of those that were taken for it.
func (s surface) spread(taken []sample) int {
	count := s.distances(taken)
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

// fit is the surface with the least squares over the samples. m[i][j] sums the products of terms i
// and j, and the last column has the value as its term. The loops over i and j are unrolled for speed.
func fit(taken []sample) surface {
	var m [terms][terms + 1]float64
	for _, p := range taken {
		u, v, value := p.u, p.v, float64(p.value)
		uu, uv, vv := float64(u*u), float64(u*v), float64(v*v)
		m[0][1] += u
		m[0][2] += v
		m[0][3] += uu
		m[0][4] += uv
		m[0][5] += vv
		m[0][6] += value
		m[1][3] += float64(u * uu)
		m[1][4] += float64(u * uv)
		m[1][5] += float64(u * vv)
		m[1][6] += float64(u * value)
		m[2][3] += float64(v * uu)
		m[2][4] += float64(v * uv)
		m[2][5] += float64(v * vv)
		m[2][6] += float64(v * value)
		m[3][3] += float64(uu * uu)
		m[3][4] += float64(uu * uv)
		m[3][5] += float64(uu * vv)
		m[3][6] += float64(uu * value)
		m[4][4] += float64(uv * uv)
		m[4][5] += float64(uv * vv)
		m[4][6] += float64(uv * value)
		m[5][5] += float64(vv * vv)
		m[5][6] += float64(vv * value)
	}
	m[0][0] = float64(len(taken))
	m[1][1], m[1][2], m[2][2] = m[0][3], m[0][4], m[0][5] // the same products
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
