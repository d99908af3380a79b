package commands

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/test/skip"
	"convoy/job"
)

func TestACalibratedFileReadsLikeItsRun(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	addPhotos(t, "set", 0, 12, 1, "red", "green")
	table := "file,label\n"
	for i := range 12 {
		table += fmt.Sprintf("red/%d.png,warm\ngreen/%[1]d.png,cold\n", i)
	}
	must(t, os.WriteFile("names.csv", []byte(table), 0o666))
	trainQuickly(t, "--data set --labels names.csv --folds 2 --out run")
	if e := evaluationOf(t, "run/calibrated.safetensors", "--data", "set"); e.Examples != 24 || e.Classes[0].Name != "cold" {
		t.Errorf("%+v", e)
	}
	trainQuickly(t, "--data set --weights run/calibrated.safetensors --out update")
	if !bytes.Contains(contentOf(t, "update/"+rundir.JobFile), []byte("names.csv")) {
		t.Error("the update has lost the table")
	}
}

func TestExcludedPhotosAreNotNew(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	addPhotos(t, "set", 0, 60, 1, "red", "green")
	table := "file,label,exclude\n"
	for i := range 20 {
		table += fmt.Sprintf("red/%d.png,,yes\ngreen/%[1]d.png,,yes\n", i)
	}
	must(t, os.WriteFile("set/convoy-corrections.csv", []byte(table), 0o666))
	trainQuickly(t, "--data set --folds 2 --out first")

	addPhotos(t, "set", 60, 66, 1, "red", "green")
	update, _ := trained(t, strings.Fields("train --threads 1 -o json --epochs 1 --data set --weights first --out update")...)
	if d := decode[job.Recipe](t, string(update.Recipe)).Data; d.Train != 88 || d.Test != 4 || slices.ContainsFunc(update.Cautions, cautions.Caution.IsLeak) {
		t.Errorf("want a third of the 12 new photos in the test: %+v, %+v", d, update.Cautions)
	}
	if update.TestSource != "set aside for an update" {
		t.Errorf("the test is %q, although it has no share of each class", update.TestSource)
	}
	if again, _ := trained(t, strings.Fields("train --threads 1 -o json --job update/job.yaml --out again")...); again.Digest != update.Digest {
		t.Errorf("the job file gives %s, want %s", again.Digest, update.Digest)
	}
}

func TestAStudentsUnlabelledPhotosAreNotHeldOutLater(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	addPhotos(t, "set", 0, 30, 1, "red", "green")
	addPhotos(t, "pile", 30, 60, 1, "red", "green")
	trainQuickly(t, "--data set --out teacher")
	trainQuickly(t, "--data set --teacher teacher --unlabelled-data pile --out student")

	addPhotos(t, "set", 30, 60, 1, "red", "green")
	update, _ := trained(t, strings.Fields("train --threads 1 -o json --epochs 1 --data set --weights student --out update")...)
	if d := decode[job.Recipe](t, string(update.Recipe)).Data; d.Test != 6 || slices.ContainsFunc(update.Cautions, cautions.Caution.IsLeak) {
		t.Errorf("want only the student's 6 test images: %+v, %+v", d, update.Cautions)
	}
	if again, _ := trained(t, strings.Fields("train --threads 1 -o json --job update/job.yaml --out again")...); again.Digest != update.Digest {
		t.Errorf("the job file gives %s, want %s", again.Digest, update.Digest)
	}

	none, _ := trained(t, strings.Fields("train --threads 1 -o json --epochs 1 --model lenet-relu --data set --teacher update --unlabelled-data pile --out none")...)
	if !slices.ContainsFunc(none.Cautions, func(c cautions.Caution) bool { return c.Kind == "no_unlabelled_added" }) {
		t.Errorf("all unlabelled images are labelled by now: %+v", none.Cautions)
	}
}

func TestABlankCellStopsTheUpdateOfARegression(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	table := "file,count\n"
	for i := range 30 {
		table += fmt.Sprintf("red/%d.png,%d\n", i, i%3) // they could be classes
	}
	for _, dir := range []string{"set", "other"} {
		addPhotos(t, dir, 0, 31, 1, "red")
		must(t, os.WriteFile(dir+"/counts.csv", []byte(table), 0o666))
	}
	trainQuickly(t, "--data set --target-column count --out first")
	for _, dir := range []string{"set", "other"} {
		for cell, want := range map[string]string{"": "--blank skip", "<5": "row 32"} {
			must(t, os.WriteFile(dir+"/counts.csv", []byte(table+"red/30.png,"+cell+"\n"), 0o666))
			says(t, 2, "train --epochs 1 --weights first --data "+dir, want)
		}
	}
}

func TestAnUpdateContinuesTheProject(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	type run struct {
		job.Recipe
		digest string
		test   []string
		leaks  bool
	}
	train := func(out, flags string) (r run) {
		t.Helper()
		result, _ := trained(t, strings.Fields("train --threads 1 -o json --out "+out+" "+flags)...)
		r = run{Recipe: decode[job.Recipe](t, string(result.Recipe)), digest: result.Digest, leaks: slices.ContainsFunc(result.Cautions, cautions.Caution.IsLeak)}
		set, err := runs.SetOf(t.Context(), runs.Open(out).Reader(), r.Data)
		must(t, err)
		if r.Data.Test > 0 {
			r.test, err = set.Files(data.Test)
			must(t, err)
		}
		return r
	}
	const update = "--data set --epochs 1 --weights "
	addPhotos(t, "set", 0, 60, 1, "red", "green")
	train("first", "--model lenet-relu --data set --epochs 1 --folds 2 --resize 28 --set augment.rotate=10 --class-weights balanced")

	addPhotos(t, "set", 60, 61, 1, "red")
	if r := train("one", update+"first"); r.leaks || r.test != nil { // it trains, and no other image is unseen
		t.Errorf("one new photo: %+v", r)
	}

	addPhotos(t, "set", 60, 66, 1, "red", "green")
	second := train("second", update+"first")
	if second.leaks || len(second.test) != 4 || second.Input.Height != 28 || second.Augment.Rotate != 10 || !second.ClassWeights.Balanced {
		t.Errorf("twelve new photos: %+v", second)
	}
	if student := train("student", "--model lenet-relu --data set --epochs 1 --resize 28 --teacher first"); student.leaks || len(student.test) != 4 || train("again", "--job student/job.yaml").digest != student.digest {
		t.Errorf("a student: %+v", student)
	}

	// An earlier release has recorded no rule.
	filled := train("filled", update+"first --set data.held_out=filled")
	path := "filled/" + rundir.JobFile
	must(t, os.WriteFile(path, bytes.Replace(contentOf(t, path), []byte("  held_out: filled\n"), nil, 1), 0o666))
	for name, want := range map[string]run{"second": second, "filled": filled} {
		if got := train(name+"-again", fmt.Sprintf("--job %s/job.yaml", name)); got.digest != want.digest {
			t.Errorf("the job file of %s gives %+v", name, got)
		}
		if got := train(name+"-longer", "--epochs 2 --resume "+name); !slices.Equal(got.test, want.test) {
			t.Errorf("%s continues with the test %q", name, got.test)
		}
		says(t, 0, "model eval --data set "+name, "set is the data set that the network was trained on")
	}
	if len(filled.test) != 12 || len(train("from-file", "--job first/job.yaml --folds 0 --weights first").test) != 4 {
		t.Errorf("the earlier rule holds out %q, or applies to other weights", filled.test)
	}

	addPhotos(t, "set", 0, 9, 1, "blue")
	third := train("third", update+"second --class-weights none")
	added := lists.Where(third.test, func(file string) bool { return !slices.Contains(second.test, file) })
	if third.leaks || len(third.test) != 7 || len(added) != 3 || third.Augment.Rotate != 10 || !third.ClassWeights.IsZero() {
		t.Errorf("a new class: %+v", third)
	}

	must(t, os.WriteFile("set/convoy-corrections.csv", []byte("file,label\nred/1.png,green\n"+second.test[0]+",blue\n"), 0o666))
	if r := train("corrected", update+"second"); !slices.Equal(slices.Sorted(slices.Values(r.test)), slices.Sorted(slices.Values(third.test))) ||
		train("corrected-again", "--job corrected/job.yaml").digest != r.digest {
		t.Errorf("with corrections: %+v", r)
	}

	for i := range 10 {
		glowing(t, fmt.Sprintf("other/%c/%d.png", 'a'+i%2, i), 3+3*(i%2), 16, uint64(500+i))
	}
	if r := train("transfer", "--data other --epochs 1 --weights first"); r.Input.Height != 28 || r.Augment != (job.Augment{}) || !r.ClassWeights.IsZero() {
		t.Errorf("another task: %+v", r)
	}
}
