package lanes

import "convoy/internal/numeric/floats"

// packToomCookWeights evaluates each kernel row of the weights w at the nine
// Toom-Cook points, and packs the values into panels. The layout for the
// forward pass is [panel][point][c][kh][o]. If backward is true, it also packs
// them for the input gradient, as [panel][point][o][kh][c] with the kernel rows
// reversed.
func (s *stagePlan) packToomCookWeights(w []float32, backward bool) {
	if s.toomCookWeights == nil {
		s.planToomCookPacking()
	}
	for row := range len(w) / toomCookTaps {
		toomCookTransformKernelRow((*[numToomCookPoints]float32)(s.toomCookWeights[row*numToomCookPoints:]), (*[toomCookTaps]float32)(w[row*toomCookTaps:]))
	}
	gatherByIndex(s.packedForwardWeights, s.toomCookWeights, s.toomCookForwardPackIndices)
	if backward {
		gatherByIndex(s.packedInputGradWeights, s.toomCookWeights, s.toomCookInputGradPackIndices)
	}
}

func gatherByIndex(dst, src []float32, indices []int32) {
	for i, at := range indices[:len(dst)] {
		dst[i] = src[at]
	}
}

// planToomCookPacking allocates the panels of Toom-Cook weights, and builds the
// index tables by which packing fills them. It runs only once, because
// computing the indices takes longer than transforming the weights, and many
// threads wait while one thread packs.
func (s *stagePlan) planToomCookPacking() {
	c, maxChannelsPerPanel := s.Conv, loops.Active().maxConvChannels
	s.forwardPanels, s.inputGradPanels = splitIntoPanels(nil, c.O, maxChannelsPerPanel, numToomCookPoints*c.C*c.KH), splitIntoPanels(nil, c.C, maxChannelsPerPanel, numToomCookPoints*c.O*c.KH)
	order := func(panels []weightPanel, planes int, row func(column, plane, kh int) int) (list []int32) {
		for _, p := range panels {
			for i := range numToomCookPoints * planes * c.KH * p.numChannels {
				line := i / p.numChannels
				list = append(list, int32(numToomCookPoints*row(p.firstChannel+i%p.numChannels, line/c.KH%planes, line%c.KH)+line/(c.KH*planes)))
			}
		}
		return list
	}
	s.toomCookForwardPackIndices = order(s.forwardPanels, c.C, func(o, ch, kh int) int { return (o*c.C+ch)*c.KH + kh })
	s.toomCookInputGradPackIndices = order(s.inputGradPanels, c.O, func(ch, o, kh int) int { return (o*c.C+ch)*c.KH + c.KH - 1 - kh })
	s.toomCookWeights, s.packedForwardWeights, s.packedInputGradWeights = make([]float32, len(s.toomCookForwardPackIndices)), floats.Aligned(len(s.toomCookForwardPackIndices)), floats.Aligned(len(s.toomCookForwardPackIndices))
}

// toomCookTransformKernelRow computes the Toom-Cook transform of the 5-tap kernel row w:
// its values at the nine points, divided by the interpolation's denominators.
// It computes in float64, and rounds each value of v to float32 once.
func toomCookTransformKernelRow(v *[numToomCookPoints]float32, w *[toomCookTaps]float32) {
	w0, w1, w2, w3, w4 := float64(w[0]), float64(w[1]), float64(w[2]), float64(w[3]), float64(w[4])
	v[0] = float32(w0 * inverseLagrangeDenominators[0])
	for i, p := range &positiveToomCookPoints {
		square := float64(p * p)
		even := w0 + float64(square*(w2+float64(square*w4)))
		odd := float64(p * (w1 + float64(square*w3)))
		v[2*i+1], v[2*i+2] = float32((even+odd)*inverseLagrangeDenominators[i+1]), float32((even-odd)*inverseLagrangeDenominators[i+1])
	}
}
