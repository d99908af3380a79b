package similar

import "slices"

// A shortlist has the few images that are nearest to one, the nearest first.
type shortlist []match

type match struct {
	image    int32
	distance float64
}

const shortlisted = 3

// add gives the same list in any order of the calls.
func (s *shortlist) add(image int32, distance float64) {
	at := len(*s)
	for i, m := range slices.Backward(*s) {
		if m.image == image {
			return
		}
		if distance < m.distance || distance == m.distance && image < m.image {
			at = i
		}
	}
	if at < shortlisted {
		*s = slices.Insert((*s)[:min(len(*s), shortlisted-1)], at, match{image, distance})
	}
}
