package gpu

// CopyMaps copies c channels of each pixel of x to y.
func CopyMaps(s *Stream, pixels, c int, x, y Maps) {
	s.forEach("maps.copyMaps", pixels*c, newDivisor(c), x, y)
}

// AddMaps computes sum += x for c channels of each pixel.
func AddMaps(s *Stream, pixels, c int, x, sum Maps) {
	s.forEach("maps.addMaps", pixels*c, newDivisor(c), x, sum)
}

// ClearMaps sets c channels of each pixel of y to 0.
func ClearMaps(s *Stream, pixels, c int, y Maps) {
	s.forEach("maps.clearMaps", pixels*c, newDivisor(c), y)
}

// NCHWToMaps converts n examples from NCHW order in x to NHWC order in y. pixels is H·W.
func NCHWToMaps(s *Stream, n, c, pixels int, x []float32, y Maps) {
	s.forEach("maps.convertLayout", n*c*pixels, newDivisor(c), newDivisor(pixels), x, y, true)
}

// MapsToNCHW converts n examples from NHWC order in x to NCHW order in y. pixels is H·W.
func MapsToNCHW(s *Stream, n, c, pixels int, x Maps, y []float32) {
	s.forEach("maps.convertLayout", n*c*pixels, newDivisor(c), newDivisor(pixels), y, x, false)
}
