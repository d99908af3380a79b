package nn

import (
	"cmp"
	"fmt"
	"strconv"
)

// Sides is a setting with one number for the height and one for the width. A layer has it beside the
// plain number, as KernelHW beside Kernel, and uses it in place of that number unless both sides are 0.
type Sides struct{ H, W int }

func squareSides(n int) Sides { return Sides{n, n} }

// orSquare returns n for both sides if s is unset.
func (s Sides) orSquare(n int) Sides { return cmp.Or(s, squareSides(n)) }

// String returns the sides as a job file writes them: "3" or "[1, 7]".
func (s Sides) String() string {
	if s.H == s.W {
		return strconv.Itoa(s.H)
	}
	return fmt.Sprintf("[%d, %d]", s.H, s.W)
}

// formatHxW formats the sides as "1×7".
func (s Sides) formatHxW() string { return fmt.Sprintf("%d×%d", s.H, s.W) }

// formatSetting formats a setting for a summary, as ", stride 2", unless it is unset or has its default.
func (s Sides) formatSetting(name string, byDefault Sides) string {
	if s == (Sides{}) || s == byDefault {
		return ""
	}
	return fmt.Sprintf(", %s %v", name, s)
}

// Sides returns the value of an attribute that has HW.
func (a Attribute) Sides() Sides { return a.HW.orSquare(*a.Value.(*int)) }

// SetSides sets an attribute that has HW. Equal sides become the plain number.
func (a Attribute) SetSides(s Sides) {
	if number := a.Value.(*int); s.H == s.W {
		*number, *a.HW = s.H, Sides{}
	} else {
		*number, *a.HW = 0, s
	}
}

// sidesAttribute is an attribute that is a number or [height, width], each from low to maxWindowSize.
func sidesAttribute[L Layer](name string, low int, fields func(*L) (*int, *Sides), meaning string) attributeSchema[L] {
	a := intAttribute(name, low, maxWindowSize, func(l *L) *int { n, _ := fields(l); return n }, meaning)
	a.validValuesText += ", or [height, width]"
	a.sidesPointer = func(l *L) *Sides { _, hw := fields(l); return hw }
	a.validate = func(l *L) error {
		n, hw := fields(l)
		if s := hw.orSquare(*n); min(s.H, s.W) < low || max(s.H, s.W) > maxWindowSize {
			return fmt.Errorf("%v: want %d to %d", s, low, maxWindowSize)
		}
		return nil
	}
	return a
}
