//go:build unix

package commands

import (
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"convoy/internal/evaluate/cautions"
	"convoy/internal/lists"
	"convoy/internal/test/skip"
)

// kindsIn returns the kinds of those cautions in a command's JSON that are about its model.
func kindsIn(t *testing.T, line string) []string {
	t.Helper()
	all := printedAs[struct{ Cautions []cautions.Caution }](t, line).Cautions
	return lists.Map(lists.Where(all, cautions.Caution.IsAboutModel), func(c cautions.Caution) string { return c.Kind })
}

func wantKinds(t *testing.T, line string, want ...string) {
	t.Helper()
	if got := kindsIn(t, line); !slices.Equal(got, want) {
		t.Errorf("%s has the cautions %q about its model, want %q", line, got, want)
	}
}

const onColours = " --model lenet --resize 28 --lr 0.01 --batch 8 --threads 1 --validation 0.5"

func TestEachUseOfAnUnfinishedModelSaysSo(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	addPhotos(t, "set", 0, 48, 1, "red", "green")
	_ = broken(t, "lenet", "  loss", strings.Fields("train --data set --epochs 150 --out run"+onColours)...) // it checks the exit code

	const image, unfinished = " set/red/0.png", "The training of this model is unfinished"
	for _, line := range []string{
		"model predict run" + image, "model embed run --out e.npy" + image, "model explain run --out map.png" + image, "model features run --filters --out f.png",
		"model export run --out half.onnx", "model eval run", "model compare run run --data set", "model calibrate run", "job model run --out half.safetensors",
		"model predict run/calibrated.safetensors" + image,
	} {
		says(t, 0, line, unfinished, "coordinator train --resume run")
	}
	says(t, 0, "model predict half.onnx"+image, unfinished)
	says(t, 0, "train --data set --weights run --epochs 1 --out next", "The initial weights: "+unfinished)
	says(t, 0, "train --data set --teacher run --epochs 1 --out student"+onColours, "The teacher: "+unfinished)
	wantKinds(t, "model eval next")

	says(t, 0, "train --resume run")
	says(t, 0, "model predict run"+image, "belongs to other weights", "coordinator model calibrate run")
	says(t, 0, "model predict run/calibrated.safetensors"+image, "its run has trained on since")
	wantKinds(t, "model export run/calibrated.safetensors --out stale.onnx", cautions.StaleCalibration)
	wantKinds(t, "model explain stale.onnx --overwrite --out map.png"+image, cautions.StaleCalibration)
	wantKinds(t, "model export run --out whole.onnx", cautions.StaleCalibration)
	wantKinds(t, "model explain whole.onnx --overwrite --out map.png"+image)
	wantKinds(t, "model calibrate run")
	for _, name := range []string{"run", "run --best", "run/best.safetensors", "run/calibrated.safetensors"} {
		wantKinds(t, "model eval "+name)
	}
}

func TestAnUpdateNamesTheClassesThatItLacks(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	addPhotos(t, "spring", 0, 16, 1, "red", "green", "blue")
	addPhotos(t, "autumn", 100, 116, 1, "red", "green")
	says(t, 0, "train --data spring --epochs 2 --out first"+onColours)

	const lacks = `lacks 1 of the 3 classes of the earlier one: "blue"`
	says(t, 0, "train --data autumn --weights first --epochs 1 --out second", lacks)
	says(t, 0, "train --resume first --data autumn --epochs 3 --out continued", lacks)
	says(t, 0, "train --data autumn --epochs 1 --out unrelated"+onColours)
	says(t, 0, "model export first --out served.onnx")
	wantKinds(t, "model export unrelated --overwrite --out served.onnx", cautions.LostClasses)
	for _, line := range []string{"job status second", "model eval second", "model eval continued", "model export second --out second.onnx", "model eval second.onnx --data autumn", "model compare first unrelated --data autumn"} {
		wantKinds(t, line, cautions.LostClasses)
	}
	wantKinds(t, "model compare second first --data autumn")
	wantKinds(t, "model eval unrelated")

	must(t, os.WriteFile("served.safetensors", contentOf(t, "first/model.safetensors"), 0o600))
	s := serveModel(t, "served.safetensors")
	must(t, os.WriteFile("served.safetensors", contentOf(t, "unrelated/model.safetensors"), 0o600))
	must(t, s.Process.Signal(syscall.SIGHUP))
	s.logged(t, lacks)
	s.logged(t, "replaced the model")
}

// The advice must work as it is printed, also if the update holds out too few images.
func TestAnUpdateSaysHowToRestoreItsSensitivity(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	addPhotos(t, "old", 0, 40, 1, "red", "green")
	addPhotos(t, "new", 100, 140, 1, "red", "green")
	addPhotos(t, "fresh", 200, 220, 1, "red", "green")
	says(t, 0, "train --data old --epochs 2 --out first"+onColours)
	says(t, 0, "model calibrate first --positive red --sensitivity 0.9")

	for _, c := range []struct{ run, flags, advice string }{
		{"many", "--weights first --validation 0.5", "model calibrate many --positive red --sensitivity 0.9"},
		{"few", "--weights first/calibrated.safetensors --validation 0.1", "model calibrate few --positive red --sensitivity 0.9 --data FOLDER"},
	} {
		for _, line := range []string{"train --data new --epochs 1 --out " + c.run + " " + c.flags, "model predict " + c.run + " new/red/100.png", "model compare first/calibrated.safetensors " + c.run + " --data fresh"} {
			says(t, 0, line, "for a sensitivity of 90 %", "coordinator "+c.advice+"`")
		}
		wantKinds(t, strings.Replace(c.advice, "FOLDER", "fresh", 1))
		wantKinds(t, "model eval "+c.run)
		says(t, 0, "model compare first "+c.run+" --data fresh", "old model: It is compared without a threshold", "new model: It is compared without a threshold")
	}

	says(t, 0, "train --data new --epochs 1 --out plain --weights first --validation 0.5")
	wantKinds(t, "model calibrate plain", cautions.LostThreshold)
	wantKinds(t, "model eval plain/calibrated.safetensors", cautions.LostThreshold)
	says(t, 0, "model export plain --out plain.onnx")
	says(t, 0, "model compare first/calibrated.safetensors plain.onnx --data fresh", "model calibrate RUN --positive", "RUN stands for")
	wantKinds(t, "model calibrate plain --positive red --threshold 0.5")
	wantKinds(t, "model eval plain")
}

func TestTheFilesOfASweepBelongToItsTrials(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	addPhotos(t, "spring", 0, 16, 1, "red", "green", "blue")
	addPhotos(t, "autumn", 100, 116, 1, "red", "green")
	says(t, 0, "train --data spring --epochs 2 --out first"+onColours)
	must(t, os.WriteFile("sweep.yaml", []byte("model: {weights: first}\ndata: {dir: autumn}\nepochs: 1\nsweep:\n  parameters:\n    optimizer.lr: [0.01, 0.001]\n"), 0o600))
	says(t, 0, "train --sweep sweep.yaml --threads 1 --out sweep")
	for _, name := range []string{"sweep", "sweep/model.safetensors", "sweep/trial-2"} {
		wantKinds(t, "model eval "+name, cautions.LostClasses)
		says(t, 0, "model compare sweep/trial-1 "+name, "which model is better")
	}
}
