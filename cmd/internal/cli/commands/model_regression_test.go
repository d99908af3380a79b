package commands

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"convoy/cmd/internal/cli/commands/modelcmd"
	"convoy/infer"
	"convoy/internal/test/skip"
)

func lightAndDark(level, _ int) string { return fmt.Sprintf("%d,%d", level, 199-level) }

// trainBrightness trains a small network into the folder run. Its targets light and dark are the brightness of
// the images of writeLevels, and its opposite. The folder odd has two images that are brighter than all of those.
func trainBrightness(t *testing.T, flags string) {
	writeLevels(t, "light,dark", lightAndDark)
	const job = "model: {layers: [{type: conv, out: 4, kernel: 3}, {type: gap}, {type: linear, out: 2}]}"
	must(t, os.WriteFile("job.yaml", []byte(job), 0o644))
	must(t, os.Mkdir("odd", 0o755))
	for name, pixel := range map[string]string{"bright": "\xfa", "white": "\xff"} {
		must(t, os.WriteFile("odd/"+name+".pgm", []byte("P5 28 28 255\n"+strings.Repeat(pixel, 28*28)), 0o644))
	}
	wantAll(t, 0, "train --job job.yaml --data set --target-column light,dark --optimizer adam --lr 0.03 --batch 8 --epochs 6 --threads 1 --out run "+flags, "")
}

func TestValuesOutsideTheTrainingRangeAreMarked(t *testing.T) {
	trainBrightness(t, "")
	const mark = "outside the"
	if printed := wantAll(t, 0, "model predict run set", "200 images"); strings.Contains(printed, mark) {
		t.Errorf("ordinary images are marked:\n%s", printed)
	}
	const warning = `warning: in 2 of 202 images, the predicted "light" lies clearly outside the range of the training values, `
	for _, output := range []string{"text", "csv", "values.csv"} { // a file's results pass through its parts
		printed := wantAll(t, 0, "model predict run odd set -o "+output, warning, "odd/white.pgm gets 2", "for 1 other target")
		if n := strings.Count(printed, "clearly outside"); n != 1 {
			t.Errorf("-o %s prints %d warnings", output, n)
		}
	}
	wantAll(t, 0, "model predict run odd/white.pgm", "dark  ← outside the training range", "warning: the predicted")
	wantAll(t, 0, "model explain run odd/white.pgm -o map.png", "light  ← outside the training range")

	wantAll(t, 0, "model export run -o model.onnx", "")
	wantAll(t, 0, "model export run -o model.safetensors", "")
	must(t, os.Rename("run", "moved"))
	must(t, os.Link("moved/model.safetensors", "checkpoint.safetensors"))
	predict := func(model string) []modelcmd.PredictionJSON {
		return decode[[]modelcmd.PredictionJSON](t, command(t, "model", "predict", model, "odd/white.pgm", "-o", "json"))
	}
	unmarked := predict("checkpoint.safetensors")[0].Values[1] // outside its run, a checkpoint has no ranges
	for _, model := range []string{"moved", "model.onnx", "model.safetensors"} {
		if v := predict(model)[0].Values[1]; !v.OutOfRange || unmarked.OutOfRange || v.Value != unmarked.Value || v.Value >= 0 {
			t.Errorf("%s predicts %+v, and the checkpoint %+v", model, v, unmarked)
		}
	}
	wantServed(t, "model.safetensors", "/predict", "odd/white.pgm", `"out_of_range":true`)
}

func TestACalibratedRegressionMarksUnfamiliarImages(t *testing.T) {
	const file = "run/calibrated.safetensors"
	writeLevels(t, "light,dark", lightAndDark)
	if printed := wantAll(t, 0, "train --model lenet-relu --data set --target-column light,dark --threads 1 --out run", ""); !strings.Contains(printed, "  mark out-of-distribution images:") {
		t.Errorf("the run does not advise a calibration:\n%s", printed)
	}
	must(t, os.WriteFile("halves.pgm", []byte("P5 28 28 255\n"+strings.Repeat("\x00", 14*28)+strings.Repeat("\xff", 14*28)), 0o644))
	for _, flag := range []string{"--threshold 0.2", "--sensitivity 0.9", "--positive light", "--accept 1"} {
		wantAll(t, 2, "model calibrate run "+flag, strings.Fields(flag)[0], "regression")
	}
	wantAll(t, 2, "model predict "+file+" halves.pgm", "calibrate the run with", "model calibrate run`")
	plain, unfamiliar := predictLevels(t, "run"), 0
	if printed := wantAll(t, 0, "model calibrate run", "accepted", "95 %", "predict the values of"); strings.Contains(printed, "temperature") {
		t.Errorf("a regression model has a temperature:\n%s", printed)
	}
	wantAll(t, 0, "model eval "+file, "MAE")

	for i, p := range predictLevels(t, "run") {
		if !slices.Equal(p.Values, plain[i].Values) || plain[i].Unfamiliar != nil {
			t.Fatalf("the calibration changes %+v into %+v", plain[i], p)
		}
		if *p.Unfamiliar {
			unfamiliar++
		}
	}
	if unfamiliar > 20 {
		t.Errorf("%d of 200 ordinary images are unfamiliar", unfamiliar)
	}
	wantAll(t, 0, "model predict "+file+" halves.pgm", "unfamiliar, so its values may be meaningless")
	wantAll(t, 0, "model predict "+file+" halves.pgm set", ", but unfamiliar", fmt.Sprint("include ", unfamiliar+1, " unfamiliar image"))
	wantAll(t, 0, "model predict "+file+" halves.pgm -o csv", "predicted_dark,error,unfamiliar,distance\n", ",,true,")
	wantAll(t, 0, "model explain "+file+" halves.pgm -o map.png", "unfamiliar")
	wantServed(t, file, "/predict", "halves.pgm", `],"unfamiliar":true,"distance":`)
	m, err := infer.Open(file, infer.Options{})
	must(t, err)
	if d := m.Describe(); len(d.Ranges) != 2 || d.Temperature != 0 {
		t.Errorf("the calibrated model is %+v", d)
	}
	wantAll(t, 0, "model export "+file+" -o model.onnx", "the graph marks no unfamiliar images")
}

func TestARegressionWithFoldsNeedsNewImagesForACalibration(t *testing.T) {
	skip.Long(t)
	trainBrightness(t, "--folds 2")
	wantAll(t, 2, "model calibrate run", "folds calibrate only classifiers", "model calibrate run --data FOLDER")
	must(t, os.Link("run/model.safetensors", "checkpoint.safetensors"))
	wantAll(t, 2, "model calibrate checkpoint.safetensors -o copy.safetensors", "model calibrate RUN --data FOLDER")
}

func TestAClustersJobKnowsItsTrainingRange(t *testing.T) {
	skip.Long(t)
	address, natsURL := served(t)
	startWorker(t, address, natsURL)
	writeLevels(t, "light,dark", lightAndDark)
	must(t, os.WriteFile("job.yaml", []byte("name: remote\nmodel: lenet-relu\ndata: {dir: set, target_column: light}\nepochs: 1\n"), 0o644))
	command(t, "job", "submit", "job.yaml", "--addr", address, "--watch")
	wantAll(t, 0, "model calibrate remote -o calibrated.safetensors --addr "+address, "accepted")
	wantAll(t, 0, "model export remote -o model.safetensors --addr "+address, "")
	for _, file := range []string{"calibrated.safetensors", "model.safetensors"} {
		m, err := infer.Open(file, infer.Options{})
		must(t, err)
		if ranges := m.Describe().Ranges; len(ranges) != 1 || ranges[0][1] < 190 {
			t.Errorf("%s has the ranges %v", file, ranges)
		}
	}
}
