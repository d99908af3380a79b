package nn

import (
	"errors"
	"fmt"
	"slices"
)

// maxSaliencyMapSide limits the rows and columns of a map of evidence: each cell costs a pass through
// the layers after the last maps.
const maxSaliencyMapSide = 16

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
//
// In a vision transformer the cells are the tokens of the patches. The class token has no place,
// so its share is spread evenly: the map's mean is the score.
func (r *Run) Evidence(image []float32, class int) (evidence []float32, height, width int, err error) {
	e := r.runExposingFeatures().teamEngines[0]
	f := e.inference
	switch {
	case len(image) != f.net.inShape.Len():
		panic(fmt.Sprintf("nn: evidence in an image of %d values, want %v", len(image), f.net.inShape))
	case class < 0 || class >= f.net.Classes():
		return nil, 0, 0, fmt.Errorf("the network has no class %d: its classes are 0 to %d", class, f.net.Classes()-1)
	case f.lastSpatialNodeIndex < 0:
		return nil, 0, 0, errors.New("the network's input is a single pixel, so there is no map of where it looked")
	}
	s := e.ops.inputShapeAt(f.lastSpatialNodeIndex)
	grid := e.ops.spatialGridOf(s)
	classTokenLen := s.Len() - grid.Len()
	height, width = min(grid.H, maxSaliencyMapSide), min(grid.W, maxSaliencyMapSide)
	evidence = make([]float32, height*width)
	y, ok := e.forward(0, f.lastSpatialNodeIndex, 1, e.prepareInput(augmentedView{}, image, 1))
	if !ok {
		return evidence, height, width, nil
	}
	maps := slices.Clone(y.V[:s.Len()])
	var fullScore [1]float32
	e.scoreOccluded(maps, s, fullScore[:], class, func(int, []float32) {})
	for row := range height {
		e.scoreOccluded(maps, s, evidence[row*width:][:width], class, func(column int, maps []float32) {
			left, right := column*grid.W/width, (column+1)*grid.W/width
			for y := row * grid.H / height; y < (row+1)*grid.H/height; y++ {
				clear(maps[classTokenLen+(y*grid.W+left)*s.C:][:(right-left)*s.C])
			}
		})
	}
	for i, without := range evidence {
		evidence[i] = (fullScore[0] - without) * float32(len(evidence))
	}
	if classTokenLen > 0 {
		shiftToMean(evidence, fullScore[0])
	}
	return evidence, height, width, nil
}

// spatialGridOf returns how the pixels of maps lie in the image. For tokens, that is the shape of the
// patches, which follow the class token.
func (c *opChain) spatialGridOf(maps Shape) Shape {
	grid := maps
	c.walkChains(func(c *opChain) {
		for _, node := range c.nodes {
			if e, ok := node.op.(*positionEmbeddingOp); ok && maps.H == 1 && maps.W == node.outShape.W {
				grid.H, grid.W = e.patchGrid.H, e.patchGrid.W
			}
		}
	})
	return grid
}

// shiftToMean shifts values to a mean.
func shiftToMean(values []float32, mean float32) {
	var sum float64
	for _, v := range values {
		sum += float64(v)
	}
	shift := mean - float32(sum/float64(len(values)))
	for i := range values {
		values[i] += shift
	}
}

// scoreOccluded computes a class's score for each of several copies of the last maps, which
// occlude changes first.
func (e *inferenceEngine) scoreOccluded(maps []float32, s Shape, scores []float32, class int, occlude func(i int, maps []float32)) {
	e.run.numExamples = len(scores)
	x := e.run.mapsInBuffer(&e.lateStageInput, s)
	for i := range scores {
		copy(sliceExample(x.V, i, s), maps)
		occlude(i, sliceExample(x.V, i, s))
	}
	y, ok := e.forward(e.inference.lastSpatialNodeIndex, len(e.ops.nodes), len(scores), x)
	if !ok {
		return
	}
	for i := range scores {
		scores[i] = y.V[i*e.ops.outShape().C+class]
	}
	e.ops.outputsToScores(scores)
}
