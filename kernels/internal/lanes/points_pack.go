package lanes

import "convoy/internal/numeric/floats"

// packPoints computes the values of the kernels' rows at the points and puts them in panels,
// [panel][point][c][kh][o] and, for backward, [panel][point][o][kh][c] with the last row
// first.
func (s *stage) packPoints(w []float32, backward bool) {
	if s.values == nil {
		s.planPoints()
	}
	for row := range len(w) / pointTaps {
		kernelValues((*[points]float32)(s.values[row*points:]), (*[pointTaps]float32)(w[row*pointTaps:]))
	}
	pick(s.weights, s.values, s.order)
	if backward {
		pick(s.dataWeights, s.values, s.dataOrder)
	}
}

func pick(to, from []float32, order []int32) {
	for i, at := range order[:len(to)] {
		to[i] = from[at]
	}
}

// planPoints makes the panels, and the tables that fill them. Many threads wait while one packs, and
// computing the places each time takes longer than the values.
func (s *stage) planPoints() {
	c, most := s.Conv, loops.Active().laneMost
	s.panels, s.dataPanels = lanePanels(nil, c.O, most, points*c.C*c.KH), lanePanels(nil, c.C, most, points*c.O*c.KH)
	order := func(panels []lanePanel, planes int, row func(column, plane, kh int) int) (list []int32) {
		for _, p := range panels {
			for i := range points * planes * c.KH * p.outputs {
				line := i / p.outputs
				list = append(list, int32(points*row(p.first+i%p.outputs, line/c.KH%planes, line%c.KH)+line/(c.KH*planes)))
			}
		}
		return list
	}
	s.order = order(s.panels, c.C, func(o, ch, kh int) int { return (o*c.C+ch)*c.KH + kh })
	s.dataOrder = order(s.dataPanels, c.O, func(ch, o, kh int) int { return (o*c.C+ch)*c.KH + c.KH - 1 - kh })
	s.values, s.weights, s.dataWeights = make([]float32, len(s.order)), floats.Aligned(len(s.order)), floats.Aligned(len(s.order))
}

// kernelValues sets v to the values of a kernel's row at the points, each rounded once.
func kernelValues(v *[points]float32, w *[pointTaps]float32) {
	w0, w1, w2, w3, w4 := float64(w[0]), float64(w[1]), float64(w[2]), float64(w[3]), float64(w[4])
	v[0] = float32(w0 * kernelScales[0])
	for i, p := range &pointPlaces {
		square := float64(p * p)
		even := w0 + float64(square*(w2+float64(square*w4)))
		odd := float64(p * (w1 + float64(square*w3)))
		v[2*i+1], v[2*i+2] = float32((even+odd)*kernelScales[i+1]), float32((even-odd)*kernelScales[i+1])
	}
}
