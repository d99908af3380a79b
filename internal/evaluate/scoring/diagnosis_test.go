package scoring

import (
	"math"
	"math/rand/v2"
	"testing"

	"convoy/internal/numeric/measure"
	"convoy/internal/target"
)

// evaluationOf returns one with these labels, and a column of probabilities for each class.
func evaluationOf(several bool, labels [][]int32, columns ...[]float64) Evaluation {
	e := Evaluation{Outcomes: &Outcomes{answers: answers{labels: labels}, columns: columns}}
	e.Result = measure.Result{Form: map[bool]target.Kind{true: target.Several}[several].Form(len(columns)), ByClass: make([]measure.Class, len(columns)), Thresholds: make([]float32, len(columns))}
	e.decoder.Kind = target.OfForm(e.Result.Form)
	for i, answer := range e.groupAnswers(len(labels), func(class int) []float64 { return columns[class] }) {
		countAnswer(e.Result.ByClass, labels[i], answer)
		e.Outcomes.predicted = append(e.Outcomes.predicted, answer)
	}
	return e
}

func checkRates(t *testing.T, name string, r Rates, want ...float64) {
	t.Helper()
	for i, e := range []*Estimate{r.Sensitivity, r.Specificity, r.AUC} {
		if (e == nil) != math.IsNaN(want[i]) || e != nil && math.Abs(e.Value-want[i]) > 1e-12 {
			t.Errorf("%s: rate %d is %+v, want %v", name, i, e, want[i])
		}
	}
}

func TestDiagnosisSkipsAbsentClasses(t *testing.T) {
	e := evaluationOf(false, [][]int32{{0}, {0}, {0}, {1}, {1}}, []float64{.8, .5, .2, .5, .1}, []float64{.1, .3, .3, .4, .8}, []float64{.1, .2, .5, .1, .1})
	d := e.Diagnose(independent(e))
	checkRates(t, "class 0", d.ByClass[0], 2./3, 1./2, 4.5/6)
	checkRates(t, "class 1", d.ByClass[1], 1./2, 1, 1)
	checkRates(t, "the absent class", d.ByClass[2], math.NaN(), 4./5, math.NaN())
	checkRates(t, "the means", d.Overall, 7./12, 3./4, 10.5/12)
	if r := e.Diagnose(nil).ByClass[0]; d.ByClass[0].AUC.Interval == nil || r.AUC.Interval != nil || r.Sensitivity.Interval != nil {
		t.Error("only independent examples should have intervals")
	}
	e.Outcomes.columns = newOutcomes(100_000, 1000).columns
	checkRates(t, "too many probabilities", e.Diagnose(independent(e)).Overall, 7./12, 3./4, math.NaN())
}

func TestWholeGroups(t *testing.T) {
	// One confident image outweighs two doubtful ones in the first group. The last group is mixed.
	labels, members := [][]int32{{1}, {1}, {1}, {0}, {0}, {0}, {0}, {1}}, [][]int{{0, 1, 2}, {3, 4}, {5}, {6, 7}}
	first, second := []float64{.6, .6, .1, .9, .3, .2, .9, .1}, []float64{.4, .4, .9, .1, .7, .8, .1, .9}
	w := evaluationOf(false, labels, first, second).WholeGroups(members, 1)
	if w.Groups != 3 || w.Mixed != 1 || w.Correct != 2 || !w.Binary {
		t.Errorf("%+v", w)
	}
	checkRates(t, "groups", w.Overall, 1, 1./2, 1./2)

	w = evaluationOf(true, [][]int32{{0, 1}, {0, 1}, {}, {}}, []float64{.9, .4, .2, .6}, []float64{.6, .6, .9, .2}).WholeGroups([][]int{{0, 1}, {2, 3}}, 1)
	if w.Groups != 2 || w.Correct != 1 || w.Binary {
		t.Errorf("multi-label: %+v", w)
	}
	checkRates(t, "multi-label groups", w.ByClass[1], 1, 0, 1)
	if w := evaluationOf(false, labels, first, second).WholeGroups(members[3:], 1); w.Accuracy != nil || w.Overall.AUC != nil {
		t.Errorf("only mixed groups: %+v", w)
	}
}

func BenchmarkDiagnoseImageNet(b *testing.B) {
	const n, classes = 50_000, 1000
	o, random := newOutcomes(n, classes), rand.New(rand.NewPCG(1, 2))
	for i := range n {
		o.labels = append(o.labels, []int32{int32(i % classes)})
		for class := range o.columns {
			o.columns[class] = append(o.columns[class], random.Float64())
		}
	}
	e := evaluationOf(false, o.labels, o.columns...)
	for b.Loop() {
		e.Diagnose(independent(e))
	}
}

func independent(e Evaluation) *measure.SampleDesign {
	return new(measure.IndependentDesign(len(e.Outcomes.labels)))
}

// Ten patients have five images each, and the model is right or wrong for all images of a patient. The interval of
// the sensitivity must then be about that of the patients, and far wider than that of fifty images.
func TestRatesAllowForGroups(t *testing.T) {
	var labels [][]int32
	var healthy, ill []float64
	for i := range 100 {
		p := map[bool]float64{true: 0.9, false: 0.1}[i >= 65]
		labels, healthy, ill = append(labels, []int32{int32(i / 50)}), append(healthy, 1-p), append(ill, p)
	}
	e := evaluationOf(false, labels, healthy, ill)
	grouped := e.Diagnose(new(measure.GroupedDesign(100, func(i int) int { return i / 5 }))).Overall
	low, high := measure.Wilson(0.7, 10)
	if got := grouped.Sensitivity; got.Value != 0.7 || got.Interval[0] > low || got.Interval[1] < high || got.Interval[0] < low-0.1 {
		t.Errorf("the sensitivity is %+v, want an interval a little wider than %.3f to %.3f", got, low, high)
	}
	if low, _ := measure.Wilson(1, 10); grouped.Specificity.Interval[0] != low || grouped.AUC.Interval != nil {
		t.Errorf("the specificity is %+v and the AUC %+v, want the lower end %v and no interval", grouped.Specificity, grouped.AUC, low)
	}
}
