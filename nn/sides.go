package nn

import (
	"cmp"
	"fmt"
	"strconv"
)

// Sides is a setting with one number for the height and one for the width. A layer has it beside the
// plain number, as KernelHW beside Kernel, and uses it in place of that number unless both sides are 0.
type Sides struct{ H, W int }

func both(n int) Sides { return Sides{n, n} }

// or returns n for both sides if s is unset.
func (s Sides) or(n int) Sides { return cmp.Or(s, both(n)) }

// String returns the sides as a job file writes them: "3" or "[1, 7]".
func (s Sides) String() string {
	if s.H == s.W {
		return strconv.Itoa(s.H)
	}
	return fmt.Sprintf("[%d, %d]", s.H, s.W)
}

// area formats the sides as "1×7".
func (s Sides) area() string { return fmt.Sprintf("%d×%d", s.H, s.W) }

// setting formats a setting for a summary, as ", stride 2", unless it is unset or has its default.
func (s Sides) setting(name string, byDefault Sides) string {
	if s == (Sides{}) || s == byDefault {
		return ""
	}
	return fmt.Sprintf(", %s %v", name, s)
}

// Sides returns the value of an attribute that has HW.
func (a Attribute) Sides() Sides { return a.HW.or(*a.Value.(*int)) }

// SetSides sets an attribute that has HW. Equal sides become the plain number.
func (a Attribute) SetSides(s Sides) {
	if number := a.Value.(*int); s.H == s.W {
		*number, *a.HW = s.H, Sides{}
	} else {
		*number, *a.HW = 0, s
	}
}

// sides is an attribute that is a number or [height, width], each from low to maxWindow.
func sides[L Layer](name string, low int, fields func(*L) (*int, *Sides), meaning string) attribute[L] {
	a := integer(name, low, maxWindow, func(l *L) *int { n, _ := fields(l); return n }, meaning)
	a.want += ", or [height, width]"
	a.hw = func(l *L) *Sides { _, hw := fields(l); return hw }
	a.check = func(l *L) error {
		n, hw := fields(l)
		if s := hw.or(*n); min(s.H, s.W) < low || max(s.H, s.W) > maxWindow {
			return fmt.Errorf("%v: want %d to %d", s, low, maxWindow)
		}
		return nil
	}
	return a
}
