// Package inputsize has the error for images whose size a network cannot take. The network finds
// the sizes that work, and each caller names the flag or key with which its user sets them.
package inputsize

import (
	"slices"
	"strings"

	"convoy/internal/lists"
	"convoy/nn"
)

// Error says why a network refuses the size of its input.
type Error struct {
	error
	nearest  []nn.Shape
	designed nn.Shape
}

// Refuse marks err as caused by the size of the input. nearest has at least one shape that works.
// designed is the input that the network was designed for, or zero if that is unknown.
func Refuse(err error, designed nn.Shape, nearest ...nn.Shape) error {
	designed.C = nearest[0].C
	return Error{err, nearest, designed}
}

func (e Error) Unwrap() error { return e.error }

// Remedy names the settings that avoid the error. setting returns the flag and the value that give
// the network an input of a shape.
func (e Error) Remedy(setting func(input nn.Shape) string) string {
	remedy := strings.Join(slices.Compact(lists.Map(e.nearest, setting)), " or ")
	if e.designed.H > 0 && !slices.Contains(e.nearest, e.designed) {
		remedy += ", or " + setting(e.designed) + " for the size that the network was designed for"
	}
	return "use " + remedy
}
