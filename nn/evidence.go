package nn

import (
	"errors"
	"fmt"
	"slices"
)

// maxSaliencyMapSide limits the number of rows and columns of a saliency map,
// because each cell costs one forward pass through the layers after the last
// feature maps.
const maxSaliencyMapSide = 16

// Evidence returns a saliency map [height][width] of how much each part of an
// image [C][H][W] supports a class. Each value is the drop in the class's score
// when one cell of the network's last feature maps is set to 0, times the
// number of cells.
//
// If the network ends in global average pooling and a linear layer or 1×1
// convolution, the result is the class activation map (Zhou et al., "Learning
// deep features for discriminative localization", 2016): its mean plus the bias
// is the score. For other networks it is an occlusion analysis (Zeiler and
// Fergus, "Visualizing and understanding convolutional networks", 2014) of the
// last feature maps. A cell is one pixel of those maps, or several pixels if
// the maps have more than 16 rows or columns. Test-time augmentation does not
// apply.
//
// In a vision transformer the cells are the patch tokens. The class token has
// no position in the image, so its contribution is spread evenly, and the map's
// mean is the score.
func (r *Run) Evidence(image []float32, class int) (saliencyMap []float32, height, width int, err error) {
	e := r.selfOrFeatureExposingRun().engineByThreadTeam[0]
	f := e.inference
	switch {
	case len(image) != f.net.inShape.Len():
		panic(fmt.Sprintf("nn: evidence in an image of %d values, want %v", len(image), f.net.inShape))
	case class < 0 || class >= f.net.Classes():
		return nil, 0, 0, fmt.Errorf("the network has no class %d: its classes are 0 to %d", class, f.net.Classes()-1)
	case f.lastSpatialInputNodeIndex < 0:
		return nil, 0, 0, errors.New("the network's input is a single pixel, so there is no map of where it looked")
	}
	s := e.ops.inputShapeAt(f.lastSpatialInputNodeIndex)
	grid := e.ops.pixelOrPatchGridOf(s)
	classTokenLen := s.Len() - grid.Len()
	height, width = min(grid.H, maxSaliencyMapSide), min(grid.W, maxSaliencyMapSide)
	saliencyMap = make([]float32, height*width)
	y, ok := e.forward(0, f.lastSpatialInputNodeIndex, 1, e.prepareInput(augmentedView{}, image, 1))
	if !ok {
		return saliencyMap, height, width, nil
	}
	maps := slices.Clone(y.V[:s.Len()])
	var fullScore [1]float32
	e.scoreOccludedFeatureMaps(maps, s, fullScore[:], class, func(int, []float32) {})
	for row := range height {
		e.scoreOccludedFeatureMaps(maps, s, saliencyMap[row*width:][:width], class, func(column int, maps []float32) {
			left, right := column*grid.W/width, (column+1)*grid.W/width
			for y := row * grid.H / height; y < (row+1)*grid.H/height; y++ {
				clear(maps[classTokenLen+(y*grid.W+left)*s.C:][:(right-left)*s.C])
			}
		})
	}
	for i, without := range saliencyMap {
		saliencyMap[i] = (fullScore[0] - without) * float32(len(saliencyMap))
	}
	if classTokenLen > 0 {
		shiftToMean(saliencyMap, fullScore[0])
	}
	return saliencyMap, height, width, nil
}

// pixelOrPatchGridOf returns the two-dimensional grid that feature maps of the given
// shape form over the image. For a vision transformer's row of tokens, that is
// the grid of patches, without the class token. For other feature maps it is
// their own shape.
func (c *opChain) pixelOrPatchGridOf(maps Shape) Shape {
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

// shiftToMean adds the same constant to all values, so that their average
// becomes mean.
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

// scoreOccludedFeatureMaps makes len(scores) copies of the last feature maps, and lets
// occlude mask a part of each copy. It then runs the remaining layers, and
// writes each copy's score for class to scores.
func (e *inferenceEngine) scoreOccludedFeatureMaps(maps []float32, s Shape, scores []float32, class int, occlude func(i int, maps []float32)) {
	e.run.numExamples = len(scores)
	x := e.run.mapsInBuffer(&e.lateLayersInput, s)
	for i := range scores {
		copy(sliceForExample(x.V, i, s), maps)
		occlude(i, sliceForExample(x.V, i, s))
	}
	y, ok := e.forward(e.inference.lastSpatialInputNodeIndex, len(e.ops.nodes), len(scores), x)
	if !ok {
		return
	}
	for i := range scores {
		scores[i] = y.V[i*e.ops.outShape().C+class]
	}
	e.ops.negateOutputsIfDistances(scores)
}
