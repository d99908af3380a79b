package kernels

// vectors are the inner loops of an isa, except for the tiles. Each has a
// generic version. A generated one computes only whole vectors, and the caller
// gives the rest of a row to the generic one.
type vectors struct {
	winogradVectors
	elementVectors
	poolingVectors
	linearVectors
	lrnVectors
	columnVectors
	pixelVectors
	copyVectors
	lanesVectors
	depthwiseVectors
}

var genericVectors = vectors{winogradVectors{transforms: genericTransforms}, genericElements, genericPooling, genericLinear, genericLRN, genericColumnLoops, genericPixelLoops, genericCopies, genericLanes, genericDepthwise}
