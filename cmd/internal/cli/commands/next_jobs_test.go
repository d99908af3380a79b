package commands

import (
	"fmt"
	"image"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"convoy/internal/formats/picture"
	"convoy/internal/test/skip"
)

// amongNoise is amongFiles with the set "noise", whose two classes of colour images look the same. So every
// result on it is weak, and gets advice.
func amongNoise(t *testing.T, files ...string) {
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 60 {
		img := image.NewNRGBA(image.Rect(0, 0, 16, 16))
		for p := range img.Pix {
			img.Pix[p] = byte(random.IntN(256))
			if p%4 == 3 {
				img.Pix[p] = 255
			}
		}
		b, err := picture.PNG(img)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, fmt.Sprintf("noise/%s/%c/%d.png", []string{"train", "train", "test"}[i%3], 'a'+i%2, i), string(b))
	}
	amongFiles(t, files...)
}

// wantAdvisedJobs runs train, and compares the flags of the jobs that it advises, apart from a cross-validation.
func wantAdvisedJobs(t *testing.T, flags string, want ...string) (printed string) {
	t.Helper()
	printed = wantAll(t, 0, "train --threads 1 "+flags, "What next?")
	_, list, _ := strings.Cut(printed, "What next?")
	var got []string
	for line := range strings.Lines(list) {
		if _, advised, ok := strings.Cut(line, "coordinator train "); ok && !strings.Contains(advised, "--folds") && !strings.HasPrefix(line, "note: ") {
			got = append(got, strings.ReplaceAll(strings.TrimSpace(advised), `\`, "/"))
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("train %s advises\n%s\nwant\n%s", flags, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	return printed
}

func TestAdviceKeepsTheUsersFlags(t *testing.T) {
	amongNoise(t)
	const flags = "noise --model lenet-relu --resize 32 --seed 3 --set augment.flip=false"
	const auto = "noise --seed 3 --set augment.flip=false"
	wantAdvisedJobs(t, flags+" --out run", auto, flags+" --effort 2")
	wantAdvisedJobs(t, "--resume run", auto, flags+" --effort 2")
	const again = "noise --model lenet-relu --resize 32 --seed 4 --set augment.flip=false"
	wantAdvisedJobs(t, "--job run/job.yaml --seed 4", "noise --seed 4 --set augment.flip=false", again+" --effort 2")

	// Without the flags of a run, the keys of its job file are not known to be the user's choices.
	record, err := os.ReadFile("run/job.yaml")
	if err == nil {
		err = os.WriteFile("run/edited.yaml", append(record, "# edited\n"...), 0o666)
	}
	if err != nil {
		t.Fatal(err)
	}
	wantAdvisedJobs(t, "--job run/edited.yaml --seed 4", "./noise --seed 4")

	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir("..")
	folder := filepath.Base(here)
	moved := strings.Replace(flags, "noise", "./"+folder+"/noise", 1)
	wantAdvisedJobs(t, "--resume "+folder+"/run", "./"+folder+"/"+auto, moved+" --effort 2")
}

func TestAdviceLeavesOutWhatBelongsToAnotherNetwork(t *testing.T) {
	amongNoise(t, "own.yaml", "model: lenet5\ndata: {dir: noise}\ninput: {resize: 32}\nepochs: 1\naugment: {flip: false}\noptimizer: {lr: 0.01}\n")
	printed := wantAdvisedJobs(t, "--model lenet5 --data noise --resize 32 --lr 0.01 --epochs 1",
		"noise --model lenet5 --resize 32 --epochs 1", "noise")
	if !strings.Contains(printed, "without your epochs, input.resize, optimizer.lr,") {
		t.Errorf("the advice drops --lr without a word:\n%s", printed)
	}
	const spelled = "--set input.resize=32 --set augment.flip=false --set epochs=1 --seed 2"
	wantAdvisedJobs(t, "--job own.yaml --seed 2", "./noise --model lenet5 "+spelled, "./noise --set augment.flip=false --seed 2")
}

func TestATrialIsToldOfTheWholeJob(t *testing.T) {
	amongNoise(t)
	const flags = "noise --model lenet5 --resize 32 --batch 8"
	printed := wantAdvisedJobs(t, flags+" --max-steps 2", flags)
	if !strings.Contains(printed, "train the whole job:") || !strings.Contains(printed, "shortened it to 2 of") {
		t.Errorf("the trial's result:\n%s", printed)
	}
}

func TestFailedRunIsToldHowToLearn(t *testing.T) {
	skip.Long(t)
	amongFiles(t)
	const flags = "--model lenet --epochs 1"
	printed := wantAdvisedJobs(t, flags+" --lr 1e-6", flags)
	_, list, _ := strings.Cut(printed, "What next?")
	if !strings.HasPrefix(list, "\n  train with the defaults") || regexp.MustCompile("calibrate|export|serve").MatchString(list) {
		t.Errorf("the steps after a failed training:%s", list)
	}
}

func TestAdviceMustChangeTheJob(t *testing.T) {
	amongNoise(t)
	wantAdvisedJobs(t, "noise --model lenet-relu --resize 28 --epochs 1 --out first", "noise")
	printed := wantAdvisedJobs(t, "--data noise --weights first --freeze backbone --effort 2 --out frozen", "noise --effort 2")
	if !strings.Contains(printed, "effort 2 changes nothing here") {
		t.Errorf("an effort without an effect gets no note:\n%s", printed)
	}
	// An update inherits the frozen backbone, so no effort changes it.
	wantAdvisedJobs(t, "--data noise --weights frozen --resize 28 --set input.pad=1", "noise")
	wantAdvisedJobs(t, "noise --model lenet-relu --resize 28 --epochs 1 --teacher first", "noise --resize 28 --epochs 1 --teacher first --model mobilenet-v3-small")
}
