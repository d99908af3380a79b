package commands

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"convoy/internal/evaluate/cautions"
	"convoy/internal/runs"
	"convoy/internal/test/skip"
)

func TestTrainedImagesDoNotTestLaterRuns(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	photos := func(dir string, from, to int) {
		for i := from; i < to; i++ {
			glowing(t, fmt.Sprintf("%s/%d/%d.png", dir, i%2, 999-i), 0, 16, uint64(i))
		}
	}
	run := func(flags, wantLeaks string) string {
		t.Helper()
		result, _ := trained(t, strings.Fields("train --threads 1 -o json "+flags)...)
		var leaks string
		for _, c := range result.Cautions {
			if c.IsLeak() {
				leaks += c.Kind
			}
		}
		if leaks != wantLeaks {
			t.Errorf("%s: cautions %q, want %q", flags, leaks, wantLeaks)
		}
		return result.Digest
	}
	const fresh = "--lr 0.01 --batch 16 --epochs 1 --data "
	photos("p", 0, 60)
	run(fresh+"p --model lenet-relu --out one", "")
	photos("p", 60, 64)
	says(t, 0, "model eval one --data p", "10 of 64 examples", "54 trained or validated the model")
	two := run(fresh+"p --weights one/model.safetensors --out two", "")
	says(t, 0, "model eval two --data p", "p is the data set that the network was trained on")
	// If a test image of two had trained one, their training images together would be more.
	photos("all", 0, 66)
	says(t, 0, "model eval two --data all", "8 of 66 examples", "58 trained or validated the model")
	further := run("--resume one --epochs 2 --data-dir p --out further", "")
	says(t, 0, "model eval further --data all", "8 of 66 examples", "58 trained or validated the model")

	if err := errors.Join(os.Rename("one/model.safetensors", "alone.safetensors"), os.RemoveAll("one")); err != nil {
		t.Fatal(err)
	}
	if run("--job two/job.yaml", "") != two || run("--job further/job.yaml", "") != further {
		t.Error("a job file gives another digest without the earlier run")
	}
	run("--resume two --epochs 2", "")
	run(fresh+"p --weights alone.safetensors", "unknown_training")
	photos("own/train", 100, 120)
	photos("own/test", 0, 20)
	says(t, 0, "train --threads 1 "+fresh+"own --weights ./two --out partly", "the test figures leave out 19 of the 20 test images, which have trained the initial weights", "and 1 test example")
	run("--resume partly --epochs 2", "")
	says(t, 2, "model eval partly --data own/train", "no image is left", "20 trained or validated the model")
}

// A teacher with folds has trained on every image, so none of them can test it or its student.
func TestAStudentOfATeacherThatHasSeenAllImagesHasNoTestFigure(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	addPhotos(t, "set", 0, 30, 1, "red", "green")
	addPhotos(t, "new", 30, 35, 1, "red", "green")
	trainQuickly(t, "--data set --folds 2 --out teacher")
	const student = "train --threads 1 --batch 8 --epochs 2 --model lenet-relu --data set --teacher teacher "
	says(t, 2, student+"--folds 2", "a teacher was trained on 60 of the 60 images")
	for run, flags := range map[string]string{"plain": "", "validated": "--validation 0.4"} {
		result := printedAs[runs.Result](t, student+"--out "+run+" "+flags)
		seenLeftOut := func(c cautions.Caution) bool { return c.Kind == cautions.SeenLeftOut }
		if result.TestExamples != 0 || result.TrainExamples+result.ValidationExamples != 60 || !slices.ContainsFunc(result.Cautions, seenLeftOut) {
			t.Errorf("%s: %+v", run, result)
		}
		if status := command(t, "job", "status", run); strings.Contains(status, "test accuracy") {
			t.Errorf("%s has a test figure:\n%s", run, status)
		}
		if again := printedAs[runs.Result](t, "train --job "+run+"/job.yaml --workers 2"); again.Digest != result.Digest {
			t.Errorf("%s: its job file gives another digest", run)
		}
		says(t, 0, "train --resume "+run+" --epochs 3", "cross-validated accuracy")
		says(t, 0, "job verify "+run)
		says(t, 0, "job report "+run+" -o "+run+".html")
		says(t, 2, "model eval "+run, "has no test examples")
		says(t, 2, "model eval "+run+" --data set", "seen")
		says(t, 0, "model eval "+run+" --data new", "all 10 examples")
	}
	says(t, 0, "model calibrate validated", "validation")
}
