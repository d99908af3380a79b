package digits

// These limits say how much examples differ. With them a linear classifier gets
// about 90 % of the test examples right and LeNet about 99 %. That is hard
// enough to distinguish a network from a simpler model, and easy enough to show
// the difference within a few epochs. To change a limit, raise Version.
const (
	// Each example has a wildness, in 1/256, which multiplies the limits of
	// angle, slant, shift and warp. It grows in this range with the cube of a
	// uniform random number: most hands are steady, a few are not.
	wildLow, wildHigh = 110, 350
	// Angle (radians) and slant (slope), in 1/1000, in either direction.
	angleMax = 300
	slantMax = 300
	// Shift along each axis, in either direction.
	shiftUnit = 256 // units in a pixel
	shiftMax  = shiftUnit * 5 / 2
	// Elastic distortion: how far a control point moves along each axis, in
	// either direction. Neighbouring points move differently, so a curve bends
	// by less.
	warpMax = 4 * cellUnit
	// Size, and the ratio of width to height, in 1/1000 of the glyph's.
	scaleLow, scaleHigh   = 800, 1100
	aspectLow, aspectHigh = 750, 1150
	// Half the pen's width, and the width of its soft edge.
	penUnit           = glyphUnits * 256 // units in a cell
	penLow, penHigh   = penUnit * 6 / 10, penUnit * 17 / 10
	edgeLow, edgeHigh = penUnit * 12 / 10, penUnit * 2
	// Brightness of the ink, in 1/256 of white, and the highest gray of the
	// noise.
	brightLow, brightHigh = 170, 256
	noiseLow, noiseHigh   = 0, 24
)
