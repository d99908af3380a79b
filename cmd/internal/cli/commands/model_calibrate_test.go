package commands

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/evaluate"
	"convoy/internal/test/skip"
)

// suggested returns the arguments of the model commands in a list "What next?".
func suggested(printed string) (lines []string) {
	_, list, _ := strings.Cut(printed, "What next?")
	for line := range strings.Lines(list) {
		if _, args, ok := strings.Cut(line, "coordinator model "); ok {
			lines = append(lines, "model "+strings.TrimSpace(args))
		}
	}
	return lines
}

func TestSuggestedCommandsUseTheCalibration(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	writeShades(t, "set", 120)
	// With early stopping, cross-validation is not suggested in place of the calibration.
	steps, ran := suggested(wantAll(t, 0, "train --model lenet-relu --data set --epochs 1 --set early_stop.patience=1 --threads 1 --out run", "What next?")), 0
	for ; ran < len(steps); ran++ {
		line := strings.Replace(steps[ran], "IMAGE", "set/dark/0.pgm", 1)
		if model, serves := strings.CutPrefix(line, "model serve "); serves { // it finds its model as predict does
			line = "model predict " + model + " set/dark/0.pgm"
		}
		printed := wantAll(t, 0, line, "")
		if strings.HasPrefix(line, "model export ") && !strings.Contains(line, "--with-preprocessing") {
			t.Errorf("%s loses the mark of unfamiliar images", line)
		}
		if strings.HasPrefix(line, "model calibrate ") {
			steps = append(steps, suggested(printed)...)
		}
	}
	if ran != 7 {
		t.Errorf("want 3 commands after the training and 4 after the calibration, got %q", steps)
	}
	if e := decode[evaluate.EvaluationJSON](t, command(t, "model", "eval", "run.onnx", "--data", "set", "-o", "json")); e.Temperature == 0 {
		t.Error("the suggested export has no temperature")
	}
}

// writeShades writes n dark and n light images.
func writeShades(t *testing.T, dir string, n int) {
	for class, low := range map[string]int{"dark": 0, "light": 150} {
		must(t, os.MkdirAll(filepath.Join(dir, class), 0o755))
		for i := range n {
			file := []byte("P5 28 28 255\n")
			for k := range 28 * 28 {
				file = append(file, byte(low+(k*(i+1)+k*k*(i/50))%101))
			}
			must(t, os.WriteFile(filepath.Join(dir, class, fmt.Sprint(i, ".pgm")), file, 0o644))
		}
	}
}

func TestAClustersJobHasNoCalibratedFile(t *testing.T) {
	address, natsURL := served(t)
	startWorker(t, address, natsURL)
	t.Chdir(t.TempDir())
	writeShades(t, "set", 120)
	must(t, os.WriteFile("job.yaml", []byte("name: remote\nmodel: lenet-relu\ndata: {dir: set}\nepochs: 1\n"), 0o644))
	command(t, "job", "submit", "job.yaml", "--addr", address, "--watch")
	wantAll(t, 0, "model calibrate remote -o calibrated.safetensors --addr "+address, "remote keeps its model as it was", "model serve calibrated.safetensors")
	if e := evaluationOf(t, "remote", "--addr", address); e.CalibratedFile != "" || e.Temperature != 0 {
		t.Errorf("the job has the temperature %v and the file %q", e.Temperature, e.CalibratedFile)
	}
}
