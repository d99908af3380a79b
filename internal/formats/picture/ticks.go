package picture

import (
	"strconv"

	"gonum.org/v1/plot"
)

// ticks marks an axis at about six multiples of a round number; only at integers if whole
// is true.
type ticks struct{ whole bool }

func (t ticks) Ticks(low, high float64) []plot.Tick {
	step := roundStep((high - low) / 6)
	if t.whole {
		step = max(1, step)
	}
	var list []plot.Tick
	first := int(low / step)
	if low > 0 && float64(first)*step < low {
		first++
	}
	for k := first; float64(k)*step <= high+step/1000; k++ {
		v := float64(k) * step
		list = append(list, plot.Tick{Value: v, Label: label(v, high)})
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
	power := 1.0
	for power*10 <= at {
		power *= 10
	}
	for power > at {
		power /= 10
	}
	for _, m := range []float64{1, 2, 5} {
		if m*power >= at {
			return m * power
		}
	}
	return 10 * power
}
