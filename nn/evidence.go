package nn

import (
	"errors"
	"fmt"
	"slices"
)

// evidenceSide limits the rows and columns of a map of evidence: each cell costs a pass through
// the layers after the last maps.
const evidenceSide = 16

// Evidence returns a saliency map [height][width] of how much each part of an image [C][H][W]
// supports a class. A value says how far the class's score falls if one cell of the network's
// last maps is set to 0, times the number of cells.
//
// If the network ends in global average pooling and a linear layer or 1×1 convolution, this is the
// class activation map (Zhou et al., "Learning deep features for discriminative localization",
// 2016): its mean plus the bias is the score. For other networks it is occlusion (Zeiler and
// Fergus, "Visualizing and understanding convolutional networks", 2014) of the last maps. A cell
// is one pixel of these maps, or several if they have more than 16 rows or columns. Views do not
// apply.
func (r *Run) Evidence(image []float32, class int) (evidence []float32, height, width int, err error) {
	e := r.opened().engines[0]
	f := e.of
	switch {
	case len(image) != f.net.in.Len():
		panic(fmt.Sprintf("nn: evidence in an image of %d values, want %v", len(image), f.net.in))
	case class < 0 || class >= f.net.Classes():
		return nil, 0, 0, fmt.Errorf("the network has no class %d: its classes are 0 to %d", class, f.net.Classes()-1)
	case f.lastMaps < 0:
		return nil, 0, 0, errors.New("the network's input is a single pixel, so there is no map of where it looked")
	}
	s := e.op.shapeAt(f.lastMaps)
	height, width = min(s.H, evidenceSide), min(s.W, evidenceSide)
	evidence = make([]float32, height*width)
	y, ok := e.forward(0, f.lastMaps, 1, e.input(view{}, image, 1))
	if !ok {
		return evidence, height, width, nil
	}
	maps := slices.Clone(y.V[:s.Len()])
	var whole [1]float32
	e.scoreWithout(maps, s, whole[:], class, func(int, []float32) {})
	for row := range height {
		e.scoreWithout(maps, s, evidence[row*width:][:width], class, func(column int, maps []float32) {
			for y := row * s.H / height; y < (row+1)*s.H/height; y++ {
				clear(maps[(y*s.W+column*s.W/width)*s.C : (y*s.W+(column+1)*s.W/width)*s.C])
			}
		})
	}
	for i, without := range evidence {
		evidence[i] = (whole[0] - without) * float32(len(evidence))
	}
	return evidence, height, width, nil
}

// scoreWithout computes a class's score for each of several copies of the last maps, which
// occlude changes first.
func (e *engine) scoreWithout(maps []float32, s Shape, scores []float32, class int, occlude func(i int, maps []float32)) {
	e.run.n = len(scores)
	x := e.run.maps(&e.gathered, s)
	for i := range scores {
		copy(example(x.V, i, s), maps)
		occlude(i, example(x.V, i, s))
	}
	y, ok := e.forward(e.of.lastMaps, len(e.op.links), len(scores), x)
	if !ok {
		return
	}
	for i := range scores {
		scores[i] = y.V[i*e.op.out().C+class]
	}
	e.op.toScores(scores)
}
