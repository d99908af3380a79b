//go:build long

package modelcmd

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
	"convoy/internal/text/layout"
)

func resultOf(c scoring.Confusion) measure.Result {
	r := measure.Result{Form: measure.Form{Classes: len(c)}, ByClass: make([]measure.Class, len(c))}
	for class, row := range c {
		r.ByClass[class].Correct = row[class]
		for predicted, n := range row {
			r.ByClass[class].Examples += n
			r.ByClass[predicted].Predicted += n
		}
	}
	return r
}

func evaluatedBy(t *scoring.Network) evaluated {
	return evaluated{Evaluation: &evaluate.Evaluation{Metrics: evaluate.Metrics{Network: t}, Set: &data.Set{}}}
}

func TestEvaluationsFit(t *testing.T) {
	for _, classes := range []int{printedClasses, 1000} {
		r := evaluatedBy(&scoring.Network{})
		r.wide = true
		r.Mistakes = []scoring.Mistake{{File: strings.Repeat("柴犬/dog", 5), Labels: []int32{0}, Class: 1}}
		for i := range classes {
			r.Names = append(r.Names, fmt.Sprint(i, strings.Repeat("柴犬 dog", 30)))
			r.Confusion = append(r.Confusion, maps.Collect(slices.All(slices.Repeat([]int{12345}, classes))))
		}
		r.Result = resultOf(r.Confusion)
		widest := &scoring.Estimate{Value: 1, Interval: []float64{1, 1}}
		r.ByImage.ByClass = slices.Repeat([]scoring.Rates{{Sensitivity: widest, Specificity: widest, AUC: widest}}, classes)
		var out strings.Builder
		if err := r.print(layout.Screen{Stream: &out, Width: layout.Standard, Notes: &out}); err != nil {
			t.Fatal(err)
		}
		if text := out.String(); !strings.Contains(text, "SENSITIVITY") || strings.Contains(text, "RECALL") {
			t.Errorf("%d classes: want the sensitivity in place of the recall:\n%s", classes, text)
		}
		for line := range strings.SplitSeq(out.String(), "\n") {
			if layout.Width(line) > layout.Standard {
				t.Errorf("%d classes: a line of %d columns:\n%s", classes, layout.Width(line), line)
			}
		}
	}
}

func TestChangesAreOneLine(t *testing.T) {
	r := evaluatedBy(&scoring.Network{})
	r.Precision, r.Examples, r.Changed = "int16", 10, new(3)
	for several, want := range map[bool]string{
		false: "int16 instead of fp32 changes 3 of 10 answers",
		true:  "int16 instead of fp32 changes the labels of 3 of 10 examples",
	} {
		r.Network.Recipe.Data.Target = string(map[bool]target.Kind{true: target.Several}[several])
		if got := r.figureRows()[2][1]; got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// TestPrintedEvaluation pins the tables of few and of many classes.
func TestPrintedEvaluation(t *testing.T) {
	e := scoring.Evaluation{Examples: 10, LossSum: 5, Correct: 7, Top5: 10, Confusion: scoring.Confusion{{0: 4, 2: 1}, {0: 1, 1: 3, 2: 1}, nil}}
	r := evaluatedBy(&scoring.Network{File: "model.safetensors", Step: 12})
	r.Set.Manifest, r.Split = data.Manifest{Name: "pets", Train: 90}, "test"
	r.Metrics.Evaluation, r.Names = e, []string{"cat", "dog", "2"}
	r.Network.Recipe.Model, r.Result = "lenet", resultOf(r.Confusion)
	r.Mistakes = []scoring.Mistake{
		{File: "dog/\x1b.png", Labels: []int32{1}, Class: 0, Probability: 0.99, Margin: 4.6},
		{Position: scoring.Position{Split: "test", Index: 7}, Labels: []int32{0}, Class: 2, Probability: 0.5, Margin: 0.25},
	}
	var out bytes.Buffer
	if err := r.print(&out); err != nil {
		t.Fatal(err)
	}
	const want = `model              lenet, state 12 of model.safetensors
data               pets, 10 test examples
loss               0.5000
accuracy           70.00 %
balanced accuracy  70.00 %
macro F1           51.67 %

CLASS  EXAMPLES  PRECISION  RECALL
cat    5         80.00 %    80.00 %
dog    5         100.00 %   60.00 %
2      0         0.00 %     -

rows are the classes, columns the predictions
        0   1   2
0 cat   4   ·   1
1 dog   1   3   1
2       ·   ·   ·

the most confident mistakes, by logit margin; check whether their labels are right
EXAMPLE         CLASS  PREDICTED  PROBABILITY  MARGIN
dog/\x1b.png    dog    cat        99.00 %      4.60
test example 7  cat    2          50.00 %      0.25

-o wide shows more figures
`
	if out.String() != want {
		t.Errorf("printed\n%s\nwant\n%s", out.String(), want)
	}
	const n = 21
	r.Metrics.Evaluation, r.Names = scoring.Evaluation{Examples: n, Confusion: make(scoring.Confusion, n)}, make([]string, n)
	for i := range n {
		r.Names[i] = string(rune('a' + i))
		r.Confusion[i] = map[int]int{i: 20 + i}
	}
	r.Confusion[3][4], r.Confusion[7][9] = 2, 5
	r.Result = resultOf(r.Confusion)
	out.Reset()
	if err := r.print(&out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"the 10 of 21 classes with the lowest recall\n", "\nh      32        100.00 %   84.38 %\nd      25        100.00 %   92.00 %\n",
		"the most frequent confusions\nCLASS  PREDICTED  EXAMPLES\nh      j          5\nd      e          2\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("printed\n%s\nwant in it\n%s", out.String(), want)
		}
	}
}
