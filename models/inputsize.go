package models

import (
	"slices"
	"strings"

	"convoy/internal/lists"
	"convoy/nn"
)

// InputSizeError reports that a network cannot accept the size of its input images. It
// wraps the cause, and records nearby sizes that work. Its method Remedy tells the user which flag or
// job key sets such a size.
type InputSizeError struct {
	error
	nearestValidShapes    []nn.Shape
	modelNativeInputShape nn.Shape
}

// newInputSizeError wraps err in an InputSizeError, to mark it as caused by the size of the input
// images. nearestValidShapes must contain at least one input shape that works.
// modelNativeInputShape is the input shape that the network was designed for, or zero if
// that is unknown.
func newInputSizeError(err error, modelNativeInputShape nn.Shape, nearestValidShapes ...nn.Shape) error {
	modelNativeInputShape.C = nearestValidShapes[0].C
	return InputSizeError{err, nearestValidShapes, modelNativeInputShape}
}

func (e InputSizeError) Unwrap() error { return e.error }

// Remedy returns advice for the user on choosing an image size that the network
// accepts, such as "use --resize 32". formatFlag returns the command-line flag
// and value that select a given input shape.
func (e InputSizeError) Remedy(formatFlag func(input nn.Shape) string) string {
	remedy := strings.Join(slices.Compact(lists.Map(e.nearestValidShapes, formatFlag)), " or ")
	if e.modelNativeInputShape.H > 0 && !slices.Contains(e.nearestValidShapes, e.modelNativeInputShape) {
		remedy += ", or " + formatFlag(e.modelNativeInputShape) + " for the size that the network was designed for"
	}
	return "use " + remedy
}
