package check

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/internal/lists"
	"convoy/internal/test/skip"
)

// A distribution draws one value of a column.
type distribution func(r *rand.Rand) float64

func (d distribution) column(r *rand.Rand, rows int) []float64 {
	return lists.Map(make([]float64, rows), func(float64) float64 { return d(r) })
}

// mixed draws a share of the values from other.
func (d distribution) mixed(share float64, other distribution) distribution {
	return func(r *rand.Rand) float64 {
		if r.Float64() < share {
			return other(r)
		}
		return d(r)
	}
}

func (d distribution) then(f func(float64) float64) distribution {
	return func(r *rand.Rand) float64 { return f(d(r)) }
}

func (d distribution) clipped(low, high float64) distribution {
	return d.then(func(v float64) float64 { return min(max(v, low), high) })
}

func oneOf(values ...float64) distribution {
	return func(r *rand.Rand) float64 { return values[r.IntN(len(values))] }
}

func integers(low, high int) distribution {
	return func(r *rand.Rand) float64 { return float64(low + r.IntN(high-low+1)) }
}

func normal(mean, std float64) distribution {
	return func(r *rand.Rand) float64 { return mean + std*r.NormFloat64() }
}

func prices(sigma float64) distribution {
	return normal(math.Log(5000), sigma).then(math.Exp).then(math.Round)
}

// poisson has a mean that is itself drawn. With exponential means it is a negative binomial distribution.
func poisson(mean distribution) distribution {
	return func(r *rand.Rand) (n float64) {
		for left := mean(r) - r.ExpFloat64(); left > 0; left -= r.ExpFloat64() {
			n++
		}
		return n
	}
}

func exponential(mean float64) distribution {
	return func(r *rand.Rand) float64 { return mean * r.ExpFloat64() }
}

var (
	ages     = integers(15, 72)
	zero     = oneOf(0)
	steering = normal(0, 0.4).clipped(-1, 1).mixed(0.6, zero)
)

func outliersOf(values []float64) []float64 {
	return lists.Where(values, OrdinaryRange(values).Excludes)
}

// TestFalseAlarms measures how often a clean column has an outlier. Run it with -v to see the rates.
func TestFalseAlarms(t *testing.T) {
	skip.Long(t)
	const maxRate = 0.005
	clean := []struct {
		name string
		draw distribution
	}{
		{"ages", ages},
		{"normal", normal(3, 1)},
		{"normal integers", normal(8, 3).then(math.Round)},
		{"log-normal, sigma 0.5", prices(0.5)},
		{"log-normal, sigma 1", prices(1)},
		{"log-normal, sigma 1.5", prices(1.5)},
		{"log-normal with a cap", prices(1).clipped(0, 30000)},
		{"log-normal in thousands", prices(1.5).then(func(v float64) float64 { return math.Ceil(v / 1000) })},
		{"zero-inflated log-normal", prices(1.5).mixed(0.7, zero)},
		{"zero-inflated Poisson", poisson(oneOf(2)).mixed(0.8, zero)},
		{"zero-inflated Poisson far from 0", normal(400, 20).then(math.Round).mixed(0.3, zero)},
		{"zero-inflated negative binomial", poisson(exponential(8)).mixed(0.7, zero)},
		{"rare counts", poisson(exponential(0.3))},
		{"steering", steering},
		{"steering with full lock", normal(0, 0.15).mixed(0.1, oneOf(-1, 1)).mixed(0.6, zero)},
		{"ratings", oneOf(1, 2, 3, 3, 4, 4, 4, 5, 5, 5, 5, 5)},
		{"signed ratings", oneOf(-1, -1, -1, 0, 1, 2)},
		{"integers whose tail is negative", normal(3, 1.5).then(math.Round)},
		{"dilutions", oneOf(0.1, 1, 10, 100, 1000)},
		{"two populations", normal(10, 1).mixed(0.3, normal(60, 5))},
	}
	sizes := []struct{ rows, columns int }{{30, 500}, {100, 1000}, {300, 1000}, {1000, 300}, {20000, 10}}
	for i, c := range clean {
		r, alarms, columns := rand.New(rand.NewPCG(1, uint64(i))), make([]int, len(sizes)), 0
		total := 0
		for k, size := range sizes {
			for range size.columns {
				alarms[k] += min(1, len(outliersOf(c.draw.column(r, size.rows))))
			}
			total, columns = total+alarms[k], columns+size.columns
		}
		t.Logf("%-34s %d of %d columns, by size %v", c.name, total, columns, alarms)
		if float64(total) > maxRate*float64(columns) {
			t.Errorf("%s: false alarms in %d of %d columns", c.name, total, columns)
		}
	}
}

func TestFindsAbsurdValues(t *testing.T) {
	repeat := func(n int, values ...float64) []float64 { return slices.Repeat(values, n) }
	thousandfold := func(d distribution, n int) []float64 {
		return d.then(func(v float64) float64 { return 1000 * v }).column(rand.New(rand.NewPCG(2, 0)), n)
	}
	for _, c := range []struct {
		name   string
		draw   distribution
		absurd []float64
	}{
		{"a few codes", ages, repeat(4, -999)},
		{"codes and years at both ends", ages, []float64{-999, 2014, 2014, 9999}},
		{"a frequent -1", ages, repeat(48, -1)},
		{"a frequent 99", ages, repeat(48, 99)},
		{"a code in most rows", ages, repeat(900, -999)},
		{"one code behind another", ages, append(repeat(48, -1), -31, -999)},
		{"-1 next to the values", integers(0, 90), repeat(48, -1)},
		{"-1 among small counts", poisson(oneOf(3)), repeat(36, -1)},
		{"-1 among grades from 0", integers(0, 4), repeat(48, -1)},
		{"-1 and -999 among small counts", poisson(oneOf(3)), append(repeat(36, -1), -999)},
		{"-1 among prices", prices(1.5), repeat(48, -1)},
		{"-1 among ratings", integers(1, 5), repeat(48, -1)},
		{"99 among ratings", integers(1, 5), repeat(2, 99)},
		{"9999 among many zeros", poisson(oneOf(3)).mixed(0.9, zero), repeat(3, 9999)},
		{"-999 among steering angles", steering, repeat(1, -999)},
		{"-99 among temperatures", normal(8, 8), repeat(20, -99)},
		{"a few in another unit", prices(0.5), thousandfold(prices(0.5), 5)},
		{"many in another unit", ages, thousandfold(ages, 40)},
		{"metres among centimetres", normal(172, 7), []float64{1.68, 1.75, 1.8}},
	} {
		const columns, minFound = 20, 19
		r, found := rand.New(rand.NewPCG(3, 0)), 0
		for range columns {
			if slices.Equal(outliersOf(append(c.draw.column(r, 550), c.absurd...)), c.absurd) {
				found++
			}
		}
		if found < minFound {
			t.Errorf("%s: found exactly the absurd values in %d of %d columns", c.name, found, columns)
		}
	}
}

func TestMinusOneNextToZero(t *testing.T) {
	for _, c := range []struct {
		name     string
		lowest   float64
		counts   []int // of each whole number from the lowest
		outliers int
	}{
		{"a code among counts", -1, []int{10, 6, 15, 31, 40, 21, 13, 7, 5, 1, 0, 1}, 10},
		{"a tail that thins out", -1, []int{6, 20, 55, 105, 130, 105, 55, 20, 4}, 0},
		{"further negative values", -3, []int{8, 9, 10, 6, 15, 31, 40, 21, 13}, 0},
		{"a short scale", -1, []int{50, 20, 40, 30}, 0},
		{"mostly negative values", -6, []int{7, 13, 21, 40, 31, 15, 6, 10}, 0},
	} {
		var values []float64
		for i, n := range c.counts {
			values = append(values, slices.Repeat([]float64{c.lowest + float64(i)}, n)...)
		}
		if got := outliersOf(values); len(got) != c.outliers {
			t.Errorf("%s: outliers %v, want %d", c.name, got, c.outliers)
		}
	}
}

func TestTinyColumns(t *testing.T) {
	for _, values := range [][]float64{{5}, {0, 0}, {1, 1000}, {1, 2, 3, -999}, slices.Repeat([]float64{0, 7}, 50)} {
		if got := outliersOf(values); len(got) > 0 {
			t.Errorf("%v: outliers %v", values, got)
		}
	}
}
