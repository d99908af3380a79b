package commands

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/evaluate"
	"convoy/internal/runs"
	"convoy/internal/test/skip"
)

// writeMeasured writes n images, two for each patient, with a table of their brightness in two units. With swapped, the
// table has those columns in the other order. Image 5 has a wrong size.
func writeMeasured(t *testing.T, dir string, n int, swapped bool) {
	random := rand.New(rand.NewPCG(uint64(n), 0))
	row := map[bool]string{false: "%v,%v,%v\n", true: "%v,%[3]v,%[2]v\n"}[swapped]
	table := fmt.Sprintf(row, "file", "size", "=<year>")
	must(t, os.MkdirAll(dir, 0o755))
	for i := range n {
		name, pixels, grey := fmt.Sprintf("p%d_%d.pgm", n+i/2, i%2), make([]byte, 8*8), random.IntN(200)
		for p := range pixels {
			pixels[p] = byte(grey + random.IntN(50))
		}
		must(t, os.WriteFile(filepath.Join(dir, name), append([]byte("P5 8 8 255\n"), pixels...), 0o644))
		table += fmt.Sprintf(row, name, fmt.Sprint(cmp.Or(map[int]int{5: -400}[i], grey), "e-8"), 1995+grey/20)
	}
	must(t, os.WriteFile(filepath.Join(dir, "labels.csv"), []byte(table), 0o644))
}

func printedAs[T any](t *testing.T, line string) T {
	t.Helper()
	code, stdout, stderr := ran(t, strings.Fields(line+" -o json")...)
	if code != 0 {
		t.Fatalf("%s exits with %d:\n%s", line, code, stderr)
	}
	return decode[T](t, stdout)
}

func TestEvaluateNumbers(t *testing.T) {
	t.Chdir(t.TempDir())
	writeMeasured(t, "own", 80, false)
	writeMeasured(t, "new", 30, true)
	must(t, os.WriteFile("job.yaml", []byte("model: {layers: [{type: gap}, {type: linear, out: 2}]}\nbatch: 8\n"), 0o644))
	const training, patients = "train --job job.yaml --data own --threads 1 --epochs 8 --set input.normalize=dataset --target-column ", " --group-pattern (p[0-9]+)_"
	run := printedAs[runs.Result](t, training+"size,=<year> --lr 0.5 --out good")
	own := printedAs[evaluate.EvaluationJSON](t, "model eval good")
	if !maps.Equal(own.TestMetrics, run.TestMetrics) || !slices.Equal(own.TestTargets, run.TestTargets) || *own.TestLoss != run.TestLoss || own.TestAccuracy != nil {
		t.Errorf("evaluated %+v, recorded %+v", own, run)
	}

	says(t, 0, "model export good --out alone.safetensors")
	other := printedAs[evaluate.EvaluationJSON](t, "model eval alone.safetensors --data new --plot plot.svg --mistakes-picture worst.png"+patients)
	year, worst := other.Targets[1], other.Worst[0]
	if year.R2 < 0.8 || year.MAEInterval[0] >= year.MAE || worst.File != "p32_1.pgm" || worst.Values[0].Truth != -4e-6 || other.Groups.Groups != 15 {
		t.Errorf("other images: %+v", other.RegressionJSON)
	}
	if turned := printedAs[evaluate.EvaluationJSON](t, "model eval good --data new --target-column =<year>,size"); !slices.Equal(turned.Worst[0].Values, worst.Values) {
		t.Errorf("columns in another order give %+v, want %+v", turned.Worst[0].Values, worst.Values)
	}
	if plot, err := os.ReadFile("plot.svg"); err != nil || !bytes.Contains(plot, []byte("=&lt;year&gt;")) || !bytes.Contains(plot, []byte(">-2e-06<")) {
		t.Errorf("the plot lacks a name or a tick: %v", err)
	}
	says(t, 2, "model eval good --data new --group-pattern _([0-9])", "no image is left", "30 had a group in common with a training image")
	says(t, 0, "model eval alone.safetensors --data new --group-pattern _([0-9])", "no intervals, because they need 10 groups", "2 whole groups")
	says(t, 2, "model eval good --data new --target-column size", `lacks the network's target "=<year>"`)
	says(t, 2, "model eval good --data digits", "has classes, but the network is a regression model")
	says(t, 2, "model eval good --roc roc.png", "--roc does not work with regression", "come from --plot and")
	says(t, 2, "model eval good --confusion matrix.png", "a regression model has no confusion matrix", "come from --plot and")

	says(t, 0, training+"=<year>,size --lr 0.00001 --out bad")
	compared := printedAs[evaluate.ModelComparisonJSON](t, "model compare bad good --data new --picture changes.png"+patients)
	if compared.Verdict != "better" || compared.Interval[1] >= 0 || compared.Groups != 15 || !slices.Equal(compared.New.TestTargets, other.TestTargets) ||
		math.Abs(compared.Targets[1].Difference-(year.MAE-compared.Old.TestTargets[1].MAE)) > 1e-5 {
		t.Errorf("the comparison: %+v", compared)
	}
	says(t, 0, "model compare good bad --data new", "The new model is worse")
	says(t, 0, "model compare good good --data new", "both have the same errors")

	pooled := printedAs[runs.Result](t, training+"size,=<year> --lr 0.5 --folds 2 --out cv"+patients).CrossValidation
	if again := printedAs[evaluate.EvaluationJSON](t, "model eval cv"); !maps.Equal(again.PooledMetrics, pooled.Metrics) || pooled.Targets[1].R2 < 0.8 || len(pooled.Intervals["r2"]) != 2 {
		t.Errorf("the folds have %+v, and evaluated %v", pooled, again.PooledMetrics)
	}
	if suspects, err := os.ReadFile(pooled.SuspectsFile); err != nil || !bytes.HasPrefix(suspects, []byte("file,target,label,suggested,score\np82_1.pgm,size,-4e-06,")) {
		t.Errorf("the suspects are %s: %v", suspects, err)
	}
}

func TestFoldsOfNumbersOnACluster(t *testing.T) {
	skip.Long(t)
	address, natsURL := served(t)
	startWorker(t, address, natsURL)
	t.Chdir(t.TempDir())
	writeMeasured(t, "own", 30, false)
	must(t, os.WriteFile("job.yaml", []byte("name: cv\nmodel: {layers: [{type: gap}, {type: linear, out: 1}]}\nbatch: 8\nepochs: 2\n"), 0o644))
	const settings = "job.yaml --data own --target-column size --folds 2"
	local := printedAs[runs.Result](t, "train --out local --job "+settings).CrossValidation
	says(t, 0, "job submit "+settings+" --watch --addr "+address, "pooled MAE")
	remote := printedAs[evaluate.EvaluationJSON](t, "model eval cv --addr "+address)
	if !maps.Equal(remote.PooledMetrics, local.Metrics) || !slices.Equal(remote.Targets[0].MAEInterval, local.Intervals["mae"]) {
		t.Errorf("the cluster has %+v, and the run %+v", remote.Targets, local)
	}
}
