package models

import (
	"slices"
	"strings"

	"convoy/internal/lists"
	"convoy/nn"
)

// This file defines [Error], the error for an image size that a network
// cannot accept. Package models creates the error with the nearest sizes that
// work. Each caller then uses Error.Remedy to tell its user which flag or
// job-file key sets such a size.
//
// Its tests are in package models: go test ./models.

// InputSizeError reports that a network cannot accept the size of its input images. It
// wraps the cause, and records nearby sizes that work.
type InputSizeError struct {
	error
	nearestValidShapes    []nn.Shape
	modelNativeInputShape nn.Shape
}

// newInputSizeError wraps err in an Error, to mark it as caused by the size of the input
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
