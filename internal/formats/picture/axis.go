package picture

import (
	"math"

	"gonum.org/v1/plot"
)

// Scale says how an axis spreads its values.
type Scale int

// The scales. One with values of 0 or less is always linear.
const (
	Linear Scale = iota
	Logarithmic
	Automatic // logarithmic if the loss of a run that diverges would flatten the other curves
)

func (s Scale) logarithmic(low, high float64) bool {
	return low > 0 && (s == Logarithmic || s == Automatic && high > 200*low)
}

type axis struct {
	low, high  float64
	log, whole bool
}

// fitAxis returns an axis for values from low to high, with room for marks at both ends.
func fitAxis(low, high float64, s Scale) axis {
	switch {
	case low > high: // there are none
		return axis{high: 1}
	case s.logarithmic(low, high):
		room := max(math.Pow(high/low, 0.04), 1.01)
		return axis{low: low / room, high: high * room, log: true}
	}
	room := max(0.04*(high-low), math.Abs(high)/1000, 1e-9)
	return axis{low: low - room, high: high + room}
}

// at returns the place of a value, from 0 to 1. Values beyond an end lie at that end.
func (a axis) at(v float64) float64 {
	if v = min(max(v, a.low), a.high); a.log {
		return math.Log(v/a.low) / math.Log(a.high/a.low)
	}
	return (v - a.low) / (a.high - a.low)
}

func (a axis) ticks() (list []plot.Tick) {
	if !a.log || a.high < 6*a.low {
		return ticks{a.whole}.Ticks(a.low, a.high)
	}
	decades, multiples := math.Log10(a.high/a.low), []float64{1}
	if decades < 2.5 {
		multiples = []float64{1, 2, 5}
	}
	for power := int(math.Floor(math.Log10(a.low))); math.Pow10(power) <= a.high; power += 1 + int(decades/7) {
		for _, m := range multiples {
			if v := m * math.Pow10(power); v >= a.low && v <= a.high {
				list = append(list, plot.Tick{Value: v, Label: label(v, v)})
			}
		}
	}
	return list
}
