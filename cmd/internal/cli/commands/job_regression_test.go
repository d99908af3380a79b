package commands

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"convoy/internal/runs"
)

// writeGreyLevels writes the set "levels", whose targets follow from the brightness of its images, and a job
// file that learns the first of them.
func writeGreyLevels(t *testing.T) {
	must(t, os.Mkdir("levels", 0o755))
	table := "file,level,<b>metres\n"
	for i := range 100 {
		name := fmt.Sprintf("%d.pgm", i)
		pixels := make([]byte, 16)
		for p := range pixels {
			pixels[p] = byte(2*i + (i+1)*(p+3)*p%37)
		}
		must(t, os.WriteFile(filepath.Join("levels", name), append([]byte("P5 4 4 255\n"), pixels...), 0o644))
		table += fmt.Sprintf("%s,%d,%de-8\n", name, 2000+i, i)
	}
	must(t, os.WriteFile("levels/labels.csv", []byte(table), 0o644))
	must(t, os.WriteFile("one.yaml", []byte(levelsJob(1, "level")), 0o644))
}

func levelsJob(outputs int, columns string) string {
	return fmt.Sprintf("model: {layers: [{type: flatten}, {type: linear, out: %d}]}\ndata: {dir: levels, target_column: %q}\nepochs: 4\nbatch: 8\noptimizer: {lr: 0.03}\n", outputs, columns)
}

// ofClassifiers matches what no report of a regression may show.
var ofClassifiers = regexp.MustCompile(`(?i)accuracy": ?\d|accuracy[^"_]|top-[15]|\b0\.00 %|\d classes`)

func TestReportsOfRegression(t *testing.T) {
	t.Chdir(t.TempDir())
	writeGreyLevels(t)
	must(t, os.WriteFile("two.yaml", []byte(levelsJob(2, "level,<b>metres")), 0o644))
	for _, c := range [][]string{
		{"train --job one.yaml --out runs/one", "1 target,", "test MAE", "test RMSE", "test R²", "constant guess", "--plot"},
		{"train --job two.yaml --validation 0.2 --out runs/two", "validation R²", "mean of 2 targets", "<b>metres"},
		{"train --job one.yaml --folds 2 --out runs/folds", "pooled MAE", "95 % confidence"},
		{"train --resume runs/two -o json", `"train_accuracy": null`, "test_baselines", "validation_targets"},
		{"train --resume runs/folds -o json", "pooled_intervals"},
		{"job status runs/two", "test R²", "<b>metres"},
		{"job history runs/one", "RMSE"},
		{"job history runs/folds", "TRAIN LOSS"},
		{"job ledger runs/one", "MAE"},
		{"job logs runs/one", "test MAE"},
		{"job verify runs/two", "steps"},
		{"job list runs", "TEST SCORE", "R² 0."},
		{"job list runs --where test_mae<20 --where r2>-1", "runs/one", "runs/two"},
		{"job list runs --where accuracy<0.5", "no job"},
		{"job compare runs -o compare.svg", "pooled MAE", "interval"},
		{"job compare runs -o json", "pooled_targets"},
		{"job plot runs/one runs/two -o plot.svg", "R² 0."},
		{"job report runs/two -o report.html"},
		{"bench infer --job one.yaml --seconds 0.01", "1 target"},
		{"bench step --job one.yaml --seconds 0.01", "images/s"},
		{"bench scaling runs/one --to-accuracy 0.2 --calculate --link-rate 1gbit --workers 1 --seconds 1", "reaches 0.2000 R²"},
	} {
		if out := wantAll(t, 0, c[0], c[1:]...); ofClassifiers.MatchString(out) {
			t.Errorf("%s shows %q:\n%s", c[0], ofClassifiers.FindString(out), out)
		}
	}
	for file, want := range map[string]string{"plot.svg": "test MAE", "compare.svg": "test R²<", "report.html": "metres\">&lt;b&gt;metres"} {
		if content := string(contentOf(t, file)); !strings.Contains(content, want) || ofClassifiers.MatchString(content) {
			t.Errorf("%s lacks %q, or shows %q", file, want, ofClassifiers.FindString(content))
		}
	}
}

func TestASweepKeepsTheLowestError(t *testing.T) {
	t.Chdir(t.TempDir())
	writeGreyLevels(t)
	must(t, os.WriteFile("sweep.yaml", []byte(levelsJob(1, "level")+"sweep: {method: halving, parameters: {optimizer.lr: [0.000001, 0.03, 0.00001]}}\n"), 0o644))
	for _, line := range []string{"train --sweep sweep.yaml --out sweep", "job sweep status sweep"} {
		s := decode[runs.SweepJSON](t, command(t, strings.Fields(line+" -o json")...))
		if w := s.Winner; s.Metric != "mae" || w == nil || w.Trial != 2 || w.TestAccuracy != nil || w.TestMetrics["mae"] >= w.TestBaselines["mae"] || s.Trials[0].Outcome != "stopped" {
			t.Errorf("%s: %+v", line, s)
		}
	}
}
