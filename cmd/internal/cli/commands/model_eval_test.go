package commands

import (
	"image"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"convoy/api"
	"convoy/data"
	"convoy/internal/evaluate"
	"convoy/internal/formats/picture"
	"convoy/internal/runs"
	"convoy/internal/test/skip"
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
	t.Parallel()
	for i, flags := range [][]string{
		{"--model", "lenet-relu"}, {"--model", "lenet5"}, {"--set", "input.normalize=dataset", "--set", "augment.shift=2"},
	} {
		t.Run(strings.Join(flags, " "), func(t *testing.T) {
			skip.Case(t, i == 0)
			testEvalIsTheRunsOwn(t, flags)
		})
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
			e := evaluationOf(t, file, "--threads", threads)
			if e.LossSum != row.GetLossSum() || e.Correct != int(row.GetCorrect()) || e.Examples != int(row.GetExamples()) {
				t.Errorf("%s has loss %v, %d correct of %d; the run recorded %v, %d of %d",
					file, e.LossSum, e.Correct, e.Examples, row.GetLossSum(), row.GetCorrect(), row.GetExamples())
			}
			if got, want := uint32(*e.TestTop5*float64(e.Examples)+0.5), row.GetTop5(); got != want {
				t.Errorf("%s: %d among the five greatest, the run recorded %d", file, got, want)
			}
			if i > 0 && (*e.TestAccuracy != one.TestAccuracy || e.Digest != one.Digest) {
				t.Errorf("%s: accuracy %v of %s; `train` printed %v of %s", file, *e.TestAccuracy, e.Digest, one.TestAccuracy, one.Digest)
			}
		}
	}
	if e := evaluationOf(t, dir, "--split", "train"); e.Examples != 70 || e.Split != "train" {
		t.Errorf("the training examples: %+v", e)
	}
}

// evaluationOf runs `model eval -o json`.
func evaluationOf(t *testing.T, run string, flags ...string) evaluate.EvaluationJSON {
	t.Helper()
	out := command(t, append([]string{"model", "eval", run, "-o", "json"}, flags...)...)
	return decode[evaluate.EvaluationJSON](t, out)
}
