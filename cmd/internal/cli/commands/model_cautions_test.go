//go:build unix

package commands

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"convoy/infer"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/test/skip"
	"convoy/weights"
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
		"model eval run", "model compare run run --data set", "model calibrate run", "job model run --out half.safetensors",
		"model predict run/calibrated.safetensors" + image,
	} {
		says(t, 0, line, unfinished, "coordinator train --resume run")
	}
	for _, line := range []string{"model export run", "model export run/calibrated.safetensors", "model calibrate run"} {
		says(t, 2, line+" --out half.onnx", "unfinished", "coordinator train --resume run")
	}
	says(t, 2, "model serve run --listen 127.0.0.1:0", "unfinished", "name their checkpoint run/jobs/")
	if _, err := infer.Open("run", infer.Options{}); err == nil || !strings.Contains(err.Error(), "unfinished") {
		t.Errorf("package infer opens the unfinished run: %v", err)
	}
	if _, _, err := weights.Export("run", weights.ONNX, nil); err == nil || !strings.Contains(err.Error(), "unfinished") {
		t.Errorf("package weights exports the unfinished run: %v", err)
	}
	job, err := rundir.OnlyJob("run")
	must(t, err)
	says(t, 0, "model export "+rundir.NewestState("run", job)+" --out half.onnx", unfinished)
	says(t, 0, "model calibrate run --positive red --sensitivity 0.9")
	says(t, 0, "model predict half.onnx"+image, unfinished)
	says(t, 0, "train --data set --weights run --epochs 1 --validation 0.5 --out next", "The initial weights: "+unfinished)
	says(t, 0, "train --data set --teacher run --epochs 1 --out student"+onColours, "The teacher: "+unfinished)
	wantKinds(t, "model eval next")

	says(t, 0, "train --resume run")
	says(t, 0, "model predict run"+image, "belongs to other weights", "coordinator model calibrate run")
	says(t, 0, "model predict run/calibrated.safetensors"+image, "its run has trained on since")
	says(t, 2, "model export run/calibrated.safetensors --out stale.onnx", "its run has trained on since")
	says(t, 2, "model export run --out whole.onnx", "belongs to other weights", "name their checkpoint run/model.safetensors")
	wantKinds(t, "model export run/model.safetensors --out whole.onnx", cautions.StaleCalibration)
	wantKinds(t, "model explain whole.onnx --overwrite --out map.png"+image)
	says(t, 0, "model calibrate run", "the same aim", "red if its probability is above")
	says(t, 0, "model calibrate run --best")
	wantKinds(t, "model export run --out final.onnx")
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
	for _, update := range []string{"train --data autumn --weights first --epochs 1 --out second", "train --resume first --data autumn --epochs 3 --out continued"} {
		says(t, 2, update, lacks, "--drop-classes")
		says(t, 0, update+" --drop-classes", lacks)
	}
	says(t, 0, "train --job second/job.yaml --out repeated")
	addPhotos(t, "other", 200, 216, 1, "red", "green")
	must(t, errors.Join(os.Rename("other/red", "other/ripe"), os.Rename("other/green", "other/unripe")))
	says(t, 0, "train --data other --weights first --epochs 1 --out transferred")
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

// wantSensitivity checks that a model's file has a threshold for the class red, which was chosen for a sensitivity.
// With 0 it must have none.
func wantSensitivity(t *testing.T, file string, want float64) {
	t.Helper()
	must(t, os.WriteFile("copied.safetensors", contentOf(t, file), 0o600)) // outside its run
	m, err := scoring.Open("copied.safetensors")
	must(t, err)
	if m.WantedSensitivity() != want || strings.HasPrefix(m.Rule(), "red if") != (want != 0) {
		t.Errorf("%s answers %q for the sensitivity %v, want %v", file, m.Rule(), m.WantedSensitivity(), want)
	}
}

// trainScreening trains the run "first", with a threshold for a sensitivity of 0.9.
func trainScreening(t *testing.T) {
	t.Chdir(t.TempDir())
	addPhotos(t, "old", 0, 40, 1, "red", "green")
	addPhotos(t, "new", 100, 140, 1, "red", "green")
	says(t, 0, "train --data old --epochs 2 --out first"+onColours)
	says(t, 0, "model calibrate first --positive red --sensitivity 0.9")
}

func TestAnUpdateKeepsItsSensitivity(t *testing.T) {
	skip.Long(t)
	trainScreening(t)
	const update = "train --epochs 1 --threads 1 --data new "
	must(t, os.WriteFile("sweep.yaml", []byte("model: {weights: first}\ndata: {dir: new, validation: 0.5}\nepochs: 1\nsweep:\n  parameters:\n    optimizer.lr: [0.01, 0.001]\n"), 0o600))
	for run, line := range map[string]string{
		"second":    update + "--weights first --validation 0.5",
		"from-file": update + "--weights first/calibrated.safetensors --validation 0.5",
		"longer":    "train --resume first --epochs 3",
		"sweep":     "train --sweep sweep.yaml --threads 1",
	} {
		says(t, 0, line+" --out "+run)
		wantSensitivity(t, run+"/model.safetensors", 0.9)
		wantKinds(t, "model eval "+run)
	}
	says(t, 0, "train --resume second", "red if its probability is above")
	says(t, 0, "model eval second --split val", "threshold was chosen on")
	says(t, 0, "model calibrate second", "kept the threshold")
	wantSensitivity(t, "second/model.safetensors", 0.9)
	says(t, 0, "model calibrate second --threshold 0.5")
	wantSensitivity(t, "second/model.safetensors", 0)
	says(t, 0, update+"--weights second --out third")
	wantSensitivity(t, "third/model.safetensors", 0)

	says(t, 0, "model calibrate second --threshold 0.2")
	says(t, 0, update+"--weights second --out fixed", "red if its probability is above 20.0 %")
}

func TestAnUpdateStopsIfItCannotKeepItsSensitivity(t *testing.T) {
	skip.Long(t)
	trainScreening(t)
	addPhotos(t, "more", 200, 240, 1, "red", "green", "blue")
	const update, drop = "train --epochs 1 --threads 1 --weights first ", "--set decision.probability=0.5"
	for flags, cause := range map[string]string{
		"--data new --validation 0.1":                  `with 9 of "red"`,
		"--data more":                                  "only a single-label model of two classes",
		"--data new --validation 0.5 --positive green": "positive class is",
	} {
		says(t, 2, update+flags+" --out refused", cause, drop)
		if rundir.Exists("refused/model.safetensors") {
			t.Fatalf("%s has trained", flags)
		}
	}
	says(t, 0, update+"--data more --out three "+drop)
	wantKinds(t, "model eval three")
	says(t, 0, update+"--data new --validation 0.5 --out lower --set decision.sensitivity=0.8")
	wantSensitivity(t, "lower/model.safetensors", 0.8)
	says(t, 0, "model compare first three --data more", "The new one has no threshold")
}

func TestAnUpdateOnAClusterKeepsItsSensitivity(t *testing.T) {
	skip.Long(t)
	address, natsURL := served(t)
	startWorker(t, address, natsURL)
	trainScreening(t)
	const settings = " --data new --weights first --validation 0.5 --epochs 1 --set name=update"
	at := " --addr " + address
	says(t, 0, "job submit --out remote.safetensors"+settings+at)
	says(t, 0, "train --out local"+settings)
	if !bytes.Equal(contentOf(t, "remote.safetensors"), contentOf(t, "local/model.safetensors")) {
		t.Error("the cluster's model is not that of train")
	}
	wantSensitivity(t, "remote.safetensors", 0.9)
	says(t, 0, "model export update --out exported.safetensors"+at)
	wantSensitivity(t, "exported.safetensors", 0.9)
	says(t, 0, "job report update --out report.html"+at)
	if !bytes.Contains(contentOf(t, "report.html"), []byte("chosen for a sensitivity of 90 %")) {
		t.Error("the job's report has no threshold")
	}
}

func TestAReloadSaysWhetherTheModelHasChanged(t *testing.T) {
	skip.Long(t)
	trainScreening(t)
	s := serveModel(t, "first")
	reload := func(want string) {
		t.Helper()
		must(t, s.Process.Signal(syscall.SIGHUP))
		if line := s.logged(t, `"path":"first"`); !strings.Contains(line, want) {
			t.Errorf("the log has %s, want %q", line, want)
		}
	}
	reload("the model is unchanged")
	says(t, 0, "model calibrate first --threshold 0.01")
	reload("replaced the model")
	must(t, os.Remove("first/result.json"))
	reload("kept the previous model")
}

func TestTheFilesOfASweepBelongToItsTrials(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	addPhotos(t, "spring", 0, 16, 1, "red", "green", "blue")
	addPhotos(t, "autumn", 100, 116, 1, "red", "green")
	says(t, 0, "train --data spring --epochs 2 --out first"+onColours)
	must(t, os.WriteFile("sweep.yaml", []byte("model: {weights: first, drop_classes: true}\ndata: {dir: autumn}\nepochs: 1\nsweep:\n  parameters:\n    optimizer.lr: [0.01, 0.001]\n"), 0o600))
	says(t, 0, "train --sweep sweep.yaml --threads 1 --out sweep")
	for _, name := range []string{"sweep", "sweep/model.safetensors", "sweep/trial-2"} {
		wantKinds(t, "model eval "+name, cautions.LostClasses)
		says(t, 0, "model compare sweep/trial-1 "+name, "which model is better")
	}
}
