package commands

import (
	"bytes"
	"fmt"
	"image"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"convoy/api"
	"convoy/data"
	"convoy/internal/cli/commands/modelcmd"
	"convoy/internal/formats/picture"
	"convoy/internal/inspect"
	"convoy/internal/runs"
	"convoy/internal/text/layout"
)

// digit writes a digit of the built-in set as a PNG file: digit FILE.
func digit(ts *testscript.TestScript, _ bool, args []string) {
	pixels := make([]byte, 28*28)
	data.Digits().Test.Example(0, pixels)
	img := image.NewGray(image.Rect(0, 0, 28, 28))
	copy(img.Pix, pixels)
	b, err := picture.PNG(img)
	ts.Check(err)
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), b, 0o644))
}

// TestEvalIsTheRunsOwn: the evaluation of a run's last state says what the run's
// last row does, to the bit, and so does its epoch before.
func TestEvalIsTheRunsOwn(t *testing.T) {
	for _, flags := range [][]string{
		{"--model", "lenet-relu"}, {"--model", "lenet5"}, {"--set", "input.normalize=dataset", "--set", "augment.shift=2"},
	} {
		t.Run(strings.Join(flags, " "), func(t *testing.T) { testEvalIsTheRunsOwn(t, flags) })
	}
}

func testEvalIsTheRunsOwn(t *testing.T, flags []string) {
	dir := filepath.Join(t.TempDir(), "run")
	one, _ := trained(t, append(append(small(t), flags...), "--out", dir)...)
	var evaluations []*api.LedgerRow
	for row, err := range runs.Open(dir).Rows(t.Context(), 0) {
		if err != nil {
			t.Fatal(err)
		}
		if row.GetEvaluation() {
			evaluations = append(evaluations, row)
		}
	}
	checkpoints, err := filepath.Glob(filepath.Join(dir, "jobs", "*", "checkpoints", "*.safetensors"))
	if err != nil || len(checkpoints) != 2 || len(evaluations) != 2 {
		t.Fatalf("%d checkpoints, %d evaluations, %v", len(checkpoints), len(evaluations), err)
	}
	for i, file := range append(checkpoints, dir) {
		row := evaluations[min(i, 1)]
		for _, threads := range []string{"1", "3"} {
			e := evaluation(t, file, "--threads", threads)
			if e.LossSum != row.GetLossSum() || e.Correct != int(row.GetCorrect()) || e.Examples != int(row.GetExamples()) {
				t.Errorf("%s has loss %v, %d correct of %d; the run recorded %v, %d of %d",
					file, e.LossSum, e.Correct, e.Examples, row.GetLossSum(), row.GetCorrect(), row.GetExamples())
			}
			if got, want := uint32(e.Top5*float64(e.Examples)+0.5), row.GetTop5(); got != want {
				t.Errorf("%s: %d among the five greatest, the run recorded %d", file, got, want)
			}
			if i > 0 && (e.Accuracy != one.TestAccuracy || e.Digest != one.Digest) {
				t.Errorf("%s: accuracy %v of %s; `train` printed %v of %s", file, e.Accuracy, e.Digest, one.TestAccuracy, one.Digest)
			}
		}
	}
	if e := evaluation(t, dir, "--split", "train"); e.Examples != 70 || e.Split != "train" {
		t.Errorf("the training examples: %+v", e)
	}
}

// evaluation runs `model eval -o json`.
func evaluation(t *testing.T, run string, flags ...string) modelcmd.EvaluationJSON {
	t.Helper()
	out := command(t, append([]string{"model", "eval", run, "-o", "json"}, flags...)...)
	return decode[modelcmd.EvaluationJSON](t, out)
}

func TestEvaluationsFit(t *testing.T) {
	for _, classes := range []int{modelcmd.PrintedClasses, 1000} {
		r := modelcmd.Evaluated{T: &inspect.Trained{}}
		for i := range classes {
			r.Names = append(r.Names, fmt.Sprint(i, strings.Repeat("柴犬 dog", 30)))
			r.Confusion = append(r.Confusion, maps.Collect(slices.All(slices.Repeat([]int{12345}, classes))))
		}
		var out strings.Builder
		must(t, r.Print(layout.Screen{Stream: &out, Width: layout.Standard, Notes: &out}))
		tour{T: t}.fits("model eval", out.String())
	}
}

// TestPrintedEvaluation pins the tables of few and of many classes.
func TestPrintedEvaluation(t *testing.T) {
	e := inspect.Evaluation{Examples: 10, LossSum: 5, Correct: 7, Top5: 10, Confusion: inspect.Confusion{{0: 4, 2: 1}, {0: 1, 1: 3, 2: 1}, nil}}
	r := modelcmd.Evaluated{
		T: &inspect.Trained{File: "model.safetensors", Step: 12}, Data: data.Manifest{Name: "pets"}, Split: "test",
		Evaluation: e, Names: []string{"cat", "dog", "2"},
	}
	r.T.Recipe.Model = "lenet"
	var out bytes.Buffer
	if err := r.Print(&out); err != nil {
		t.Fatal(err)
	}
	const want = `model     lenet, state 12 of model.safetensors
data      pets, 10 test examples
loss      0.5000
accuracy  70.00 %

CLASS  EXAMPLES  PRECISION  RECALL
cat    5         80.00 %    80.00 %
dog    5         100.00 %   60.00 %
2      0         0.00 %     -

rows are the classes, columns the predictions
        0   1   2
0 cat   4   ·   1
1 dog   1   3   1
2       ·   ·   ·
`
	if out.String() != want {
		t.Errorf("printed\n%s\nwant\n%s", out.String(), want)
	}
	const n = 21
	r.Evaluation, r.Names = inspect.Evaluation{Examples: n, Confusion: make(inspect.Confusion, n)}, make([]string, n)
	for i := range n {
		r.Names[i] = string(rune('a' + i))
		r.Confusion[i] = map[int]int{i: 20 + i}
	}
	r.Confusion[3][4], r.Confusion[7][9] = 2, 5
	out.Reset()
	if err := r.Print(&out); err != nil {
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
