package commands

import (
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"convoy/internal/evaluate"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/test/skip"
)

// colourBits are the classes of these tests, as glowing takes them.
var colourBits = map[string]int{"red": 1, "green": 2, "blue": 4}

// addPhotos writes photos from..to of each class. Each run of perGroup is of one patient, whom its name gives.
func addPhotos(t *testing.T, dir string, from, to, perGroup int, classes ...string) {
	t.Helper()
	for _, class := range classes {
		for i := from; i < to; i++ {
			name := fmt.Sprintf("%d.png", i)
			if perGroup > 1 {
				name = fmt.Sprintf("%s%d_%d.png", class, i/perGroup, i%perGroup)
			}
			glowing(t, dir+"/"+class+"/"+name, colourBits[class], 16, uint64(i))
		}
	}
}

func trainQuickly(t *testing.T, flags string) {
	t.Helper()
	if !strings.Contains(flags, "--weights") && !strings.Contains(flags, "--job") {
		flags = "--model lenet-relu " + flags
	}
	trained(t, strings.Fields("train"+quickly+" --optimizer adamw --lr 0.003 --epochs 6 "+flags)...)
}

func comparison(t *testing.T, line string) evaluate.ModelComparisonJSON {
	t.Helper()
	return decode[evaluate.ModelComparisonJSON](t, command(t, strings.Fields("model compare -o json "+line)...))
}

// The old model lacks a class. On the classes that it knows it is as good as the new one.
func TestCompareAfterANewClass(t *testing.T) {
	t.Chdir(t.TempDir())
	addPhotos(t, "set", 0, 20, 1, "red", "green")
	trainQuickly(t, "--data set --out old")
	addPhotos(t, "set", 0, 20, 1, "blue")
	trainQuickly(t, "--data set --resize 20 --out new")
	addPhotos(t, "fresh", 100, 108, 1, "red", "green", "blue")

	j := comparison(t, "old new --data fresh --picture changes.png")
	if j.Examples != 24 || j.Old.Correct != 16 || j.New.Correct != 24 || j.Gained != 8 || j.Lost != 0 || math.Abs(j.P-2.0/256) > 1e-12 || j.Verdict != "better" ||
		!slices.Equal(j.Old.Unknown, []string{"blue"}) || j.GainedImages[0].File != "blue/100.png" || j.Classes[0].Gained != 8 || j.Interval[0] <= 0 {
		t.Errorf("on new photos: %+v", j)
	}
	if !strings.HasPrefix(string(contentOf(t, "changes.png")), "\x89PNG") {
		t.Error("the picture is not a PNG file")
	}
	says(t, 0, "model compare new old --data fresh", "66.67 %, 16 of 24 right: old", "0 images gained, 8 lost", "The new model is worse", "McNemar")
	if j := comparison(t, "old old --data fresh"); j.Old.Correct != 16 || j.Examples != 24 || j.Verdict != "unclear" {
		t.Errorf("a class that both lack: %+v", j)
	}
	if err := os.Rename("fresh/blue", "set/blue/later"); err != nil {
		t.Fatal(err)
	}
	if j := comparison(t, "old new --data set"); j.Trained < 54 || j.Trained+j.Examples != 68 || j.Gained != 10 {
		t.Errorf("on the grown folder: %+v", j)
	}
	addPhotos(t, "only", 100, 108, 1, "blue")
	says(t, 0, "model compare old new --data only", "0 of 8 right: old", "The new model is better", "new model: The figures cover only 1 of the 3 classes")
	says(t, 2, "model compare old old --data only", `neither model knows a class of these images. They have "blue"`)
	says(t, 2, "model compare old new", "name the images with --data")
}

// Four red photos lie among the green ones. After the first run they move, one photo goes and two arrive.
func TestCompareByHeldOutAnswers(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	addPhotos(t, "set", 0, 30, 1, "red", "green")
	for i := range 4 {
		must(t, os.Rename(fmt.Sprintf("set/red/%d.png", i), fmt.Sprintf("set/green/wrong%d.png", i)))
	}
	trainQuickly(t, "--data set --folds 2 --out old")
	trainQuickly(t, "--data set --out split")
	pooled := evaluationOf(t, "old")
	if j := comparison(t, "old old"); j.Examples != 60 || j.Old.Correct != pooled.Correct || pooled.Correct != 56 || j.Old.ByFolds != 60 || len(j.Cautions) > 0 {
		t.Errorf("with itself: %+v", j)
	}
	if j := comparison(t, "split old"); j.Examples != 6 || j.Old.Correct != evaluationOf(t, "split").Correct || j.Old.Folds != 0 || j.New.ByFolds != 6 {
		t.Errorf("with a test split: %+v", j)
	}

	for i := range 4 {
		must(t, os.Rename(fmt.Sprintf("set/green/wrong%d.png", i), fmt.Sprintf("set/red/moved%d.png", i)))
	}
	must(t, os.Remove("set/green/7.png"))
	addPhotos(t, "set", 30, 31, 1, "red", "green")
	trainQuickly(t, "--data set --folds 3 --out new")
	for _, line := range []string{"old new", "old/calibrated.safetensors new --data set --picture changes.png"} {
		j := comparison(t, line)
		kinds := lists.Map(j.Cautions, func(c cautions.Caution) string { return c.Kind })
		if j.Examples != 61 || j.Old.Correct != 61 || j.New.Correct != evaluationOf(t, "new").Correct || j.Old.ByFolds != 59 || j.New.ByFolds != 61 ||
			!slices.Equal(kinds, []string{"changed_labels", "removed_images", "unequal_folds"}) || !strings.Contains(j.Cautions[0].Text, "old model: Since its run, 4 labels changed, and 4 of") {
			t.Errorf("%s: %+v", line, j)
		}
	}
	addPhotos(t, "set", 31, 32, 1, "red", "green")
	if j := comparison(t, "old new --data set"); j.Examples != 2 || j.New.Folds != 0 {
		t.Errorf("with images that neither has seen: %+v", j)
	}
	must(t, os.Remove("new/"+rundir.HeldOut))
	says(t, 2, "model compare old new", rundir.HeldOut)
}

func TestCompareRespectsGroups(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	const pattern = ` --group-pattern /([a-z]+\d+)_`
	addPhotos(t, "set", 0, 24, 4, "red", "green")
	trainQuickly(t, "--data set --folds 2 --out old"+pattern)
	addPhotos(t, "set", 0, 24, 4, "blue")
	trainQuickly(t, "--data set --folds 2 --out new")
	says(t, 0, "model compare old new --data set", "old: held out by 2 folds, and 24 by its final model", "18, by `--group-pattern")

	addPhotos(t, "fresh", 100, 116, 4, "red", "green", "blue")
	glowing(t, "fresh/red/red0_9.png", 1, 16, 999) // of a patient in the training set
	if j := comparison(t, "old new --data fresh"); j.Examples != 48 || j.Related != 1 || j.Groups != 12 || j.Gained != 16 || math.Abs(j.P-2.0/16) > 1e-12 || j.Verdict != "unclear" || j.Suspected {
		t.Errorf("with the old run's groups: %+v", j)
	}
	if j := comparison(t, "old new --data fresh --group-column none"); j.Groups != 49 || j.Verdict != "better" {
		t.Errorf("without groups: %+v", j)
	}
	command(t, "job", "model", "old", "-o", "old.safetensors")
	if j := comparison(t, "old.safetensors new --data fresh"); j.Suspected || j.Groups != 13 || j.Verdict != "unclear" {
		t.Errorf("with detected groups: %+v", j)
	}
	addPhotos(t, "set", 100, 116, 4, "red", "green", "blue")
	glowing(t, "set/red/red0_9.png", 1, 16, 999)
	says(t, 0, "model compare new new --data set", "48 of 121 images", "1 had a group in common with a training image")

	for i := range 8 {
		glowing(t, fmt.Sprintf("copies/blue/%d.png", i), 4, 16, uint64(200+i%2))
	}
	says(t, 0, "model compare old new --data copies --group-column none", "8 images gained", "2, because the copies of an image count as one", "p = 0.5")
}

func TestCompareLeavesOutWhatTaughtAStudent(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	addPhotos(t, "first", 0, 10, 1, "red", "green")
	addPhotos(t, "second", 10, 30, 1, "red", "green")
	addPhotos(t, "unlabelled", 30, 35, 1, "red", "green")
	addPhotos(t, "all", 0, 40, 1, "red", "green")
	trainQuickly(t, "--data first --out teacher")
	trainQuickly(t, "--data second --validation 0.1 --teacher teacher --unlabelled-data unlabelled --out student")
	// Left are the teacher's 2 test images, the student's 4, and 10 new ones.
	if j := comparison(t, "student student --data all"); j.Examples != 16 || j.Trained != 64 {
		t.Errorf("%+v", j)
	}
	command(t, "job", "model", "teacher", "-o", "alone.safetensors")
	says(t, 0, "model compare alone.safetensors teacher --data all", "old model: It is not known whether the evaluated images have trained")
}

func TestCompareSeveralLabels(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	write := func(dir string, from, to, kinds int) {
		table := "file,labels\n"
		for i := from; i < to; i++ {
			bits := 1 + i%kinds
			glowing(t, fmt.Sprintf("%s/%d.png", dir, i), bits, 16, uint64(i))
			labels := slices.DeleteFunc([]string{"red", "green", "blue"}, func(class string) bool { return bits&colourBits[class] == 0 })
			table += fmt.Sprintf("%d.png,%s\n", i, strings.Join(labels, "|"))
		}
		must(t, os.WriteFile(dir+"/labels.csv", []byte(table), 0o644))
	}
	write("two", 0, 60, 3)
	write("three", 100, 191, 7)
	write("fresh", 200, 228, 7)
	trainQuickly(t, "--data two --epochs 15 --out old")
	trainQuickly(t, "--data three --epochs 15 --out new")
	j, e := comparison(t, "old new --data fresh"), evaluationOf(t, "new", "--data", "fresh")
	if blue := j.Classes[0]; j.Old.Correct != 12 || j.New.Correct != e.Correct || j.Verdict != "better" || math.Abs(j.Difference-(float64(e.Correct)/float64(e.Examples)-12.0/28)) > 1e-12 ||
		blue.Name != "blue" || blue.Examples != 16 || blue.OldCorrect != 0 || blue.Gained != e.Classes[0].Correct || blue.NewFalse != e.Classes[0].Predicted-blue.Gained {
		t.Errorf("%+v", j)
	}
}
