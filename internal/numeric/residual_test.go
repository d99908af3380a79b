package numeric_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/internal/numeric/measure"
	"convoy/internal/test/skip"
)

// noises give the true value of an example whose expected value follows from x.
var noises = map[string]func(r *rand.Rand, x float64) (truth, predicted float64){
	"normal":  func(r *rand.Rand, x float64) (float64, float64) { return x + 0.5*r.NormFloat64(), x },
	"Laplace": func(r *rand.Rand, x float64) (float64, float64) { return x + 0.4*(r.ExpFloat64()-r.ExpFloat64()), x },
	"t(5)": func(r *rand.Rand, x float64) (float64, float64) {
		z := r.NormFloat64()
		return x + 0.4*r.NormFloat64()/math.Sqrt((2*(r.ExpFloat64()+r.ExpFloat64())+z*z)/5), x
	},
	"counts": func(r *rand.Rand, x float64) (float64, float64) { // skewed, with a variance of four times the mean
		mean := 20 * math.Exp(0.7*x)
		return mean + math.Sqrt(2*mean)*(r.ExpFloat64()+r.ExpFloat64()-2), mean
	},
}

// simulated returns the answers of a model and of a better one. A group has 1 to largest examples, which share
// their true value and most of their error.
func simulated(r *rand.Rand, noise string, groups, largest int) (older, newer measure.Residuals, d measure.SampleDesign) {
	var groupOf []int
	for group := range groups {
		truth, predicted := noises[noise](r, r.NormFloat64())
		for i := range 1 + r.IntN(largest) {
			wrong := (predicted - truth) * (1 + 0.3*float64(min(i, 1))*r.NormFloat64())
			older.Add(truth, truth+wrong)
			newer.Add(truth, truth+wrong*(0.6+0.3*r.NormFloat64()))
			groupOf = append(groupOf, group)
		}
	}
	return older, newer, measure.GroupedDesign(len(groupOf), func(i int) int { return groupOf[i] })
}

func TestRegressionIntervalsCover(t *testing.T) { checkCoverage(t, 1000, 20) }

func TestRegressionIntervalsCoverAtAllSizes(t *testing.T) {
	skip.Long(t)
	checkCoverage(t, 2000, measure.FewestGroups, 20, 50, 200, 1000)
}

func checkCoverage(t *testing.T, trials int, sizes ...int) {
	for noise := range noises {
		for _, largest := range []int{1, 8} {
			r := rand.New(rand.NewPCG(1, 2))
			older, newer, _ := simulated(r, noise, 50*trials*len(sizes), largest)
			wanted := older.Errors().Values()
			difference := newer.Errors().MAE - wanted[0].Value
			for _, groups := range sizes {
				covered, trials := map[string]int{}, min(trials, 300+50_000/groups)
				count := func(name string, value float64, ends ...float64) {
					covered[name] += map[bool]int{true: 1}[ends[0] <= value && value <= ends[1]]
				}
				for range trials {
					older, newer, d := simulated(r, noise, groups, largest)
					for _, v := range wanted {
						count(v.Name, v.Value, d.Interval(v.Name, older)...)
					}
					test := d.Difference(func(i int) float64 { return newer.Absolute(i) - older.Absolute(i) })
					count("difference", difference, test.Low, test.High)
					if test.Significant() != (test.Low > 0 || test.High < 0) {
						t.Fatalf("the interval contradicts the test: %+v", test)
					}
				}
				for name, n := range covered {
					share := float64(n) / float64(trials)
					t.Logf("%s errors, %d groups of up to %d: %s %.3f", noise, groups, largest, name, share)
					if share < 0.9 || share > 0.995 {
						t.Error("want a coverage of 0.9 to 0.995")
					}
				}
			}
		}
	}
}

// TestPairedTTest has Student's data on sleep.
func TestPairedTTest(t *testing.T) {
	gains := []float64{1.2, 2.4, 1.3, 1.3, 0, 1, 1.8, 0.8, 4.6, 1.4}
	gain := func(i int) float64 { return gains[i%len(gains)] }
	copies := measure.GroupedDesign(30, func(i int) int { return i % len(gains) })
	for _, d := range []measure.SampleDesign{measure.IndependentDesign(len(gains)), copies} {
		if r := d.Difference(gain); math.Abs(r.P-0.00283289) > 1e-8 || math.Abs(r.Low-0.7001142) > 1e-6 {
			t.Errorf("%+v", r)
		}
	}
	if r := measure.IndependentDesign(9).Difference(gain); !math.IsNaN(r.P) || r.Significant() {
		t.Errorf("nine examples: %+v", r)
	}
	for change, p := range []float64{1, 0} {
		if r := copies.Difference(func(int) float64 { return float64(change) }); r.P != p {
			t.Errorf("a constant change: %+v", r)
		}
	}
}

func TestRegressionIntervalsFollowUnits(t *testing.T) {
	c, _, d := simulated(rand.New(rand.NewPCG(3, 4)), "normal", 30, 1)
	var moved, constant measure.Residuals
	for i, truth := range c.Truth {
		moved.Add(2000+truth/1e3, 2000+c.Predicted[i]/1e3)
		constant.Add(0.1, c.Predicted[i])
	}
	for metric, unit := range map[string]float64{measure.MAE: 1e3, measure.RMSE: 1e3, measure.R2: 1} {
		want := d.Interval(metric, c)
		if got := d.Interval(metric, moved, moved); !slices.EqualFunc(got, want, func(a, b float64) bool { return math.Abs(a*unit-b) < 1e-6 }) {
			t.Errorf("%s: %v, want %v", metric, got, want)
		}
	}
	for name, ends := range map[string][]float64{
		"constant values": d.Interval(measure.R2, constant),
		"no errors":       d.Interval(measure.MAE, measure.Residuals{Truth: c.Truth, Predicted: c.Truth}),
		"nine groups":     measure.GroupedDesign(30, func(i int) int { return i % 9 }).Interval(measure.MAE, c),
	} {
		if ends != nil {
			t.Errorf("%s: %v, want no interval", name, ends)
		}
	}
}

func BenchmarkRegressionIntervals(b *testing.B) {
	c, _, d := simulated(rand.New(rand.NewPCG(1, 2)), "counts", 1_000_000, 1)
	for b.Loop() {
		for _, metric := range []string{measure.MAE, measure.RMSE, measure.R2} {
			d.Interval(metric, c)
		}
	}
}
