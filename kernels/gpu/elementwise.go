package gpu

import "convoy/kernels"

// ActivationForward computes y = a(x) for c channels of each pixel. y may be the same memory as x.
func ActivationForward(s *Stream, a kernels.Activation, pixels, c int, x, y Maps) {
	layoutsOfPixels(s, pixels, c).forEachColumn(s, "elementwise.activationForward", a, x, y)
}

// ActivationBackward computes the input gradient gx of the activation a from its output y. gx may be gy.
func ActivationBackward(s *Stream, a kernels.Activation, pixels, c int, y, gy, gx Maps) {
	layoutsOfPixels(s, pixels, c).forEachColumn(s, "elementwise.activationBackward", a, y, gy, gx)
}

// Dropout computes y[i] = x[i] · 1/(1−rate) if keep[i] ≠ 0, else 0. keep is a device slice. y may be the same
// memory as x.
func Dropout(s *Stream, rate float32, keep []uint8, x, y []float32) {
	s.forEach("elementwise.dropout", len(x), 1/(1-rate), keep, x, y)
}

// Divide computes y[i] = x[i]/n. y may be the same memory as x.
func Divide(s *Stream, x, y []float32, n float32) {
	s.forEach("elementwise.divideValues", len(x), x, y, n)
}
