package commands

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"convoy/cmd/internal/cli/commands/modelcmd"
)

// trainBrightness trains a small network into the folder run. Its targets light and dark are the brightness of
// the images of writeLevels, and its opposite. The folder odd has two images that are brighter than all of those.
func trainBrightness(t *testing.T, flags string) {
	writeLevels(t, "light,dark", func(level, _ int) string { return fmt.Sprintf("%d,%d", level, 199-level) })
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
