package check

import (
	"math"
	"slices"

	"convoy/internal/lists"
)

// This file finds numeric targets that are probably not measurements: codes for a missing value, typing
// errors, and values in another unit. Training asks or warns about them, and `data check` lists them.
//
// It knows no code but -1. Like Dixon's Q test, it compares a gap in the sorted values with the spread of the
// values on the inner side of that gap. It counts each distinct value once, so many zeros, a saturated sensor or a
// frequent code do not shrink the spread. The thresholds come from simulated columns: TestFalseAlarms measures them.

// Range holds the ordinary values of a column. Both ends are values of that column.
type Range struct{ Low, High float64 }

// Excludes reports whether v is an outlier. Zero never is, because counts and amounts are often zero-inflated.
func (r Range) Excludes(v float64) bool { return v != 0 && (v < r.Low || v > r.High) }

// OrdinaryRange returns the range of the values that are not outliers. values must be finite, and not empty.
func OrdinaryRange(values []float64) Range {
	all := tabulate(values)
	for before := 0; before != len(all); { // one outlier can hide another
		before = len(all)
		all = all.trimmed().mirrored().trimmed().mirrored()
	}
	if all.endAtMinusOne() {
		all = all[1:]
	}
	return Range{all[0].value, all.top()}
}

// A level is a distinct value.
type level struct {
	value float64
	count int // the rows that have the value
}

// levels are in ascending order. Their methods examine the upper tail; mirror them to examine the lower one.
type levels []level

func tabulate(values []float64) (all levels) {
	for _, v := range slices.Sorted(slices.Values(values)) {
		if len(all) == 0 || v != all.top() {
			all = append(all, level{value: v})
		}
		all[len(all)-1].count++
	}
	return all
}

func (l levels) mirrored() levels {
	m := lists.Map(l, func(one level) level { return level{-one.value, one.count} })
	slices.Reverse(m)
	return m
}

func (l levels) top() float64 { return l[len(l)-1].value }

// nonZeroRows counts the rows that tell about the spread.
func (l levels) nonZeroRows() (n int) {
	for _, one := range l {
		if one.value != 0 {
			n += one.count
		}
	}
	return n
}

func (l levels) quantile(q float64) float64 { return l[int(math.Round(q*float64(len(l)-1)))].value }

// skew returns how many times farther the ninth decile is from the median than the first decile, and at least 1.
func (l levels) skew() float64 {
	median := l.quantile(0.5)
	if below := median - l.quantile(0.1); below > 0 {
		return max(1, (l.quantile(0.9)-median)/below)
	}
	return 1
}

// minRows is the number of non-zero rows that must remain. Fewer do not show a spread.
const minRows = 10

// trimmed returns the levels below the lowest gap that sets outliers apart. More than half of the levels remain.
func (l levels) trimmed() levels {
	const maxCodes = 3 // distinct ones in a tail
	first, rows := len(l)/2+1, l.nonZeroRows()
	innerRows := l[:first].nonZeroRows()
	for i := first; i < len(l); i++ {
		g := gap{l[:i], l[i:], innerRows, rows - innerRows}
		mayBeCode := len(g.outer) <= maxCodes
		if l[i].value != 0 && innerRows >= minRows && (g.isFar() || mayBeCode && g.isolatesCode()) {
			return g.inner
		}
		innerRows += l[i : i+1].nonZeroRows()
	}
	return l
}

// endAtMinusOne reports whether the lowest level is a -1 that stands for a missing count or grade. No gap sets it apart
// from 0. But a signed quantity thins out gradually, so one that is -1 this often would also be -2 several times. A
// short scale, such as -1 to 2, may simply end there.
func (l levels) endAtMinusOne() bool {
	const minLevels, minRepeats, minExpected = 6, 5, 6
	if len(l) < minLevels || l[0].value != -1 || l[1].value != 0 {
		return false
	}
	minusOnes, zeros := l[0].count, l[1].count
	return minusOnes >= minRepeats && minusOnes*minusOnes >= minExpected*zeros // the counts continued geometrically
}

// A gap divides the levels. inner has at least two of them, and outer at least one.
type gap struct {
	inner, outer         levels
	innerRows, outerRows int // without zeros
}

func (g gap) width() float64 { return g.outer[0].value - g.inner.top() }

// isFar reports whether the gap is many times as wide as the upper half of the inner values. The factor grows with
// their skewness, because a long tail has wide gaps of its own, and it is larger for small samples.
func (g gap) isFar() bool {
	const minFactor, fewLevels, fewRows = 4, 6, 20
	factor := minFactor * g.inner.skew() * (1 + fewLevels/float64(len(g.inner))) * (1 + fewRows/float64(g.innerRows))
	reach := max(g.inner.top()-g.inner.quantile(0.5), g.spacing())
	return g.width() > factor*reach && !g.separatesPopulations()
}

// separatesPopulations reports whether the outer values are a second mode, such as the weights of a larger
// species: there are many of them, and they are not an order of magnitude larger or smaller than the inner ones.
func (g gap) separatesPopulations() bool {
	const magnitude, rowsPerOutlier = 10, 20
	many := len(g.outer) > 1 && rowsPerOutlier*g.outerRows > g.innerRows
	outer, inner := math.Abs(g.outer[0].value), math.Abs(g.inner.top())
	muchLarger, muchSmaller := outer > magnitude*max(inner, math.Abs(g.inner.quantile(0.5))), inner > magnitude*outer
	return many && !muchLarger && !muchSmaller
}

// neighbourLevels is the number of inner levels that describe the column next to a gap.
const neighbourLevels = 10

func (g gap) neighbours() levels { return g.inner[max(0, len(g.inner)-neighbourLevels):] }

// spacing returns the mean distance between the levels next to the gap.
func (g gap) spacing() float64 {
	near := g.neighbours()
	return (near.top() - near[0].value) / float64(len(near)-1)
}

// isolatesCode reports whether the first outer value is frequent and stands apart, as a code for a missing value
// does. A limit at which a measurement saturates is frequent too, but other values lead up to it.
func (g gap) isolatesCode() bool {
	const minRepeats, minSpacings, minShareOfRange = 5, 8, 0.25
	code, low, high := g.outer[0], g.inner[0].value, g.inner.top()
	switch isolated := len(g.inner) >= neighbourLevels && g.width() > minSpacings*g.spacing(); {
	case code.count < minRepeats:
		return false
	case code.value > 0 && high <= 0: // only the outer values have this sign
		return len(g.inner) > 2 && g.width() > 1.5*g.spacing() || g.towersOverNeighbours()
	case low < 0 && high > 0: // a signed quantity, such as a steering angle, saturates at both ends
		return isolated && g.width() > high-low && code.value != -low
	default:
		return isolated && g.width() > minShareOfRange*g.inner.skew()*(high-low)
	}
}

// towersOverNeighbours reports whether the first outer value is far more frequent than each non-zero level next to it.
func (g gap) towersOverNeighbours() bool {
	const factor = 3
	rivals := func(one level) bool { return one.value != 0 && factor*one.count > g.outer[0].count }
	return len(g.inner) >= neighbourLevels && !slices.ContainsFunc(g.neighbours(), rivals)
}
