package picture

import (
	"math"
	"slices"
	"strconv"
)

// Scale says how an axis spreads its values.
type Scale int

// The scales. One with values of 0 or less is always linear.
const (
	Linear Scale = iota
	Logarithmic
	FromZero  // linear, for values whose size matters, also if they are constant
	Automatic // for losses: logarithmic, and cut off, if a run that diverges would flatten the other curves
)

type axis struct {
	low, high float64
	log       bool
	whole     bool      // only integers have ticks
	binary    bool      // only powers of two have ticks
	cut       bool      // some values are above high
	marks     []float64 // if not nil, the ascending values that have ticks
}

// fitAxis returns an axis for values from low to high, with room for marks at both ends.
func fitAxis(low, high float64, log bool) axis {
	switch {
	case low > high: // there are none
		return axis{high: 1}
	case log:
		room := max(math.Pow(high/low, 0.04), 1.01)
		return axis{low: low / room, high: high * room, log: true}
	}
	room := max(0.04*(high-low), math.Abs(high)/1000)
	if room < math.SmallestNonzeroFloat32 { // all values are about 0
		room = 1e-9
	}
	return axis{low: low - room, high: high + room}
}

// at returns the position of a value, from 0 to 1. It clamps values outside the axis.
func (a axis) at(v float64) float64 {
	v = min(max(v, a.low), a.high)
	if a.log {
		return math.Log(v/a.low) / math.Log(a.high/a.low)
	}
	return (v - a.low) / (a.high - a.low)
}

// ticks returns the labels of the axis. Their At is a value, not yet a place.
func (a axis) ticks() []Tick {
	var list []Tick
	switch {
	case a.marks != nil:
		list = a.markedTicks()
	case a.binary:
		list = binaryTicks(a.low, a.high)
	case a.log && a.high >= 6*a.low:
		list = decimalTicks(a.low, a.high)
	default:
		list = linearTicks(a.low, a.high, a.whole)
	}
	if a.cut {
		list = slices.DeleteFunc(list, func(t Tick) bool { return a.at(t.At) > 0.93 })
		list = append(list, Tick{a.high, "≥" + label(a.high, a.high)})
	}
	return list
}

// markedTicks leaves out marks whose labels would touch the one before.
func (a axis) markedTicks() (list []Tick) {
	for _, v := range a.marks {
		if len(list) == 0 || a.at(v)-a.at(list[len(list)-1].At) > 0.06 {
			list = append(list, Tick{v, label(v, v)})
		}
	}
	return list
}

// linearTicks marks about six multiples of a round number.
func linearTicks(low, high float64, whole bool) (list []Tick) {
	step := roundStep((high - low) / 6)
	if whole {
		step = max(1, step)
	}
	for k := int(math.Ceil(low/step - 1e-3)); float64(k)*step <= high+step/1000; k++ {
		v := float64(k) * step
		list = append(list, Tick{v, label(v, high)})
	}
	return list
}

// decimalTicks marks powers of ten, and on a short axis also 2 and 5 times them.
func decimalTicks(low, high float64) (list []Tick) {
	decades, multiples := math.Log10(high/low), []float64{1}
	if decades < 2.5 {
		multiples = []float64{1, 2, 5}
	}
	for power := int(math.Floor(math.Log10(low))); math.Pow10(power) <= high; power += 1 + int(decades/7) {
		for _, m := range multiples {
			if v := m * math.Pow10(power); v >= low && v <= high {
				list = append(list, Tick{v, label(v, v)})
			}
		}
	}
	return list
}

// binaryTicks marks powers of two, or on a long axis of four.
func binaryTicks(low, high float64) (list []Tick) {
	step := 1
	if high > 128*low {
		step = 2
	}
	for power := -20; power <= 20; power += step {
		text := strconv.Itoa(1 << max(power, -power))
		if power < 0 {
			text = "1/" + text
		}
		if v := math.Ldexp(1, power); v >= low && v <= high {
			list = append(list, Tick{v, text})
		}
	}
	return list
}

// label writes a value briefly, in the unit that suits the largest value of its axis.
func label(v, largest float64) string {
	unit := ""
	switch {
	case v == 0 || largest >= 1e9:
	case largest >= 1e6:
		v, unit = v/1e6, "M"
	case largest >= 1e4:
		v, unit = v/1e3, "k"
	}
	return strconv.FormatFloat(v, 'g', 6, 64) + unit
}

// roundStep returns the smallest of 1, 2 and 5 times a power of ten that is at least at.
func roundStep(at float64) float64 {
	if !(at > 0) {
		return 1
	}
	power := math.Pow10(int(math.Floor(math.Log10(at))))
	for _, m := range []float64{1, 2, 5} {
		if m*power >= at {
			return m * power
		}
	}
	return 10 * power
}
