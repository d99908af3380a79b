package commands

import (
	"bytes"
	"os"
	"regexp"
	"strings"
	"testing"

	"convoy/internal/evaluate/runmodel"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/test/skip"
)

var quotedCommand = regexp.MustCompile("`[^`]*coordinator ([^`]+)`")

// adviceIn returns the commands that a message names, with the folder "new" for FOLDER.
func adviceIn(t *testing.T, message string, want int) (lines []string) {
	t.Helper()
	for _, match := range quotedCommand.FindAllStringSubmatch(message, -1) {
		lines = append(lines, strings.Replace(match[1], "FOLDER", "new", 1))
	}
	if len(lines) != want {
		t.Fatalf("want %d commands in:\n%s", want, message)
	}
	return lines
}

func wantCalibrated(t *testing.T, file string) {
	t.Helper()
	if network, err := scoring.Open(file); err != nil || network.Calibration().Temperature == 0 {
		t.Fatalf("%s is not calibrated: %v", file, err)
	}
}

// amongFoldSets makes the folders "set" and "new", which share no image, and a job file with folds.
func amongFoldSets(t *testing.T) {
	t.Chdir(t.TempDir())
	writeShades(t, "new", 24)
	writeShades(t, "set", 12)
	for _, class := range []string{"dark", "light"} {
		old, err := os.ReadDir("set/" + class)
		must(t, err)
		for _, file := range old {
			must(t, os.Remove("new/"+class+"/"+file.Name()))
		}
	}
	must(t, os.WriteFile("job.yaml", []byte(smallNetwork+"name: cv\ndata: {dir: set, folds: 2}\nepochs: 2\nbatch: 4"), 0o644))
}

func TestAdviceAfterFoldsCalibrates(t *testing.T) {
	skip.Long(t)
	amongFoldSets(t)
	wantAll(t, 0, "train --job job.yaml --threads 1 --out cv", "calibrated")
	written, err := os.ReadFile("cv/calibrated.safetensors")
	must(t, err)

	must(t, os.Remove("cv/calibrated.safetensors"))
	wantCalibrated(t, "cv")
	wantAll(t, 2, "model calibrate cv --accept 0.9", "leave out --accept")
	wantAll(t, 0, adviceIn(t, wantAll(t, 2, "model predict cv/calibrated.safetensors new", "does not exist"), 1)[0], "24 held-out images")
	if again, err := os.ReadFile("cv/calibrated.safetensors"); err != nil || !bytes.Equal(again, written) {
		t.Errorf("the file is not that of the run: %v", err)
	}

	command(t, "train", "--resume", "cv", "--epochs", "3", "--threads", "1", "--out", "longer")
	advice := adviceIn(t, wantAll(t, 2, "model calibrate longer", "continues another"), 2)
	for line, code := range map[string]int{"model calibrate longer --data set": 2, "model predict longer/calibrated.safetensors new": 2, "model predict longer new --sort-into sorted": 0} {
		if got := adviceIn(t, wantAll(t, code, line, ""), 2); got[0] != advice[0] || got[1] != advice[1] {
			t.Errorf("%s advises %q, want %q", line, got, advice)
		}
	}
	wantAll(t, 0, advice[0], "fitted on")
	wantCalibrated(t, "longer/calibrated.safetensors")
	wantAll(t, 0, advice[1]+" --threads 1 --out again", "")
	wantCalibrated(t, "again/calibrated.safetensors")

	must(t, runmodel.CopyWithCard("alone.safetensors", "cv/model.safetensors", nil, 0o600))
	wantAll(t, 2, "model calibrate alone.safetensors --data new -o other.safetensors", "or add --accept 1")
	wantAll(t, 2, "model calibrate alone.safetensors --data set -o other.safetensors", "--data FOLDER --accept 1")
	wantAll(t, 0, adviceIn(t, wantAll(t, 2, "model calibrate alone.safetensors -o other.safetensors", ""), 1)[0], "fitted on")
	wantCalibrated(t, "alone-calibrated.safetensors")
}

func TestAdviceAfterInterruptedFoldsCalibrates(t *testing.T) {
	amongFoldSets(t)
	command(t, "train", "--job", "job.yaml", "--threads", "1", "--out", "cv")
	for _, name := range []string{"result.json", "held-out.json", "calibrated.safetensors"} { // the last files that it writes
		must(t, os.Remove("cv/"+name))
	}
	wantAll(t, 0, adviceIn(t, wantAll(t, 2, "model calibrate cv", "train --resume cv"), 1)[0], "")
	wantCalibrated(t, "cv/calibrated.safetensors")
}

func TestAdviceForAClustersFoldsCalibrates(t *testing.T) {
	skip.Long(t)
	address, natsURL := served(t)
	startWorker(t, address, natsURL)
	amongFoldSets(t)
	at := " --addr " + address
	wantAll(t, 0, "job submit job.yaml --watch"+at, "")
	wantAll(t, 0, "model calibrate cv -o folds.safetensors"+at, "24 held-out images")
	wantCalibrated(t, "folds.safetensors")
	wantAll(t, 0, "model calibrate cv --positive dark --sensitivity 0.9 -o folds.safetensors"+at, "of 12 dark images")
	wantAll(t, 0, "model calibrate cv -o folds.safetensors"+at, "kept the threshold")
	wantAll(t, 0, "model calibrate cv --positive dark --threshold 0.2 -o given.safetensors"+at, "kept the calibration of cv")
	wantAll(t, 0, "model predict cv new -o csv"+at, "unfamiliar,distance")
}

func TestNextStepsReviewAndCompare(t *testing.T) {
	skip.Long(t)
	amongFoldSets(t)
	must(t, os.Rename("set/dark/0.pgm", "set/light/wrong.pgm"))
	wantAll(t, 0, "train --job job.yaml --epochs 6 --threads 1 --out cv", "job web cv")
	if printed := wantAll(t, 0, "train --weights cv --data set --epochs 1 --threads 1 --out same", "What next?"); strings.Contains(printed, "model compare") {
		t.Errorf("a comparison is offered without an unseen image:\n%s", printed)
	}
	steps := suggested(wantAll(t, 0, "train --weights cv --data new --epochs 1 --threads 1 --out further", "model compare"))
	wantAll(t, 0, steps[0], "gained")
}
