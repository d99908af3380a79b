package nn

import (
	"cmp"
	"fmt"
	"strconv"
)

// Sides holds separate values for the height and the width of a layer setting,
// such as a 1×7 kernel. Layers have a Sides field next to the single-number
// field, such as KernelHW next to Kernel. A nonzero Sides overrides the single
// number.
type Sides struct{ H, W int }

func squareSides(n int) Sides { return Sides{n, n} }

// orSquareIfZero returns s, or a height and width of n if s is the zero value.
func (s Sides) orSquareIfZero(n int) Sides { return cmp.Or(s, squareSides(n)) }

// String formats the height and width as a job file does: "3" if they are
// equal, and otherwise like "[1, 7]".
func (s Sides) String() string {
	if s.H == s.W {
		return strconv.Itoa(s.H)
	}
	return fmt.Sprintf("[%d, %d]", s.H, s.W)
}

// formatHxW formats the height and width like "1×7".
func (s Sides) formatHxW() string { return fmt.Sprintf("%d×%d", s.H, s.W) }

// formatUnlessDefault formats a layer setting for the model summary, such as ",
// stride 2". It returns an empty string if s is zero or equals the default.
func (s Sides) formatUnlessDefault(name string, byDefault Sides) string {
	if s == (Sides{}) || s == byDefault {
		return ""
	}
	return fmt.Sprintf(", %s %v", name, s)
}

// Sides returns the height and width of an attribute that accepts either one
// number or [height, width]. a.HW must not be nil.
func (a Attribute) Sides() Sides { return a.HW.orSquareIfZero(*a.Value.(*int)) }

// SetSides sets the height and width of an attribute that accepts either one
// number or [height, width]. Equal values are stored as one number. a.HW must
// not be nil.
func (a Attribute) SetSides(s Sides) {
	if number := a.Value.(*int); s.H == s.W {
		*number, *a.HW = s.H, Sides{}
	} else {
		*number, *a.HW = 0, s
	}
}

// heightWidthAttribute defines a layer attribute, such as a kernel size, that is
// either one number or [height, width]. Each value must be from low to
// maxKernelStrideOrPadSize.
func heightWidthAttribute[L Layer](name string, low int, fields func(*L) (*int, *Sides), meaning string) attributeSchema[L] {
	a := intAttribute(name, low, maxKernelStrideOrPadSize, func(l *L) *int { n, _ := fields(l); return n }, meaning)
	a.validValuesText += ", or [height, width]"
	a.heightWidthFieldPointer = func(l *L) *Sides { _, hw := fields(l); return hw }
	a.validate = func(l *L) error {
		n, hw := fields(l)
		if s := hw.orSquareIfZero(*n); min(s.H, s.W) < low || max(s.H, s.W) > maxKernelStrideOrPadSize {
			return fmt.Errorf("%v: want %d to %d", s, low, maxKernelStrideOrPadSize)
		}
		return nil
	}
	return a
}
