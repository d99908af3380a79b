package commands

import (
	"fmt"
	"image"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/formats/picture"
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
		if _, advised, ok := strings.Cut(line, "coordinator train "); ok && !strings.Contains(advised, "--folds") {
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
	const flags = "--data noise --resize 32 --seed 3 --set augment.flip=false"
	wantAdvisedJobs(t, flags+" --out run", flags+" --effort 2", flags+" --pretrained")
	wantAdvisedJobs(t, "--resume run", flags+" --effort 2", flags+" --pretrained")
	const again = "--data noise --resize 32 --seed 4 --set augment.flip=false"
	wantAdvisedJobs(t, "--job run/job.yaml --seed 4", again+" --effort 2", again+" --pretrained")

	// Without the flags of a run, the keys of its job file are not known to be the user's choices.
	record, err := os.ReadFile("run/job.yaml")
	if err == nil {
		err = os.WriteFile("run/edited.yaml", append(record, "# edited\n"...), 0o666)
	}
	if err != nil {
		t.Fatal(err)
	}
	wantAdvisedJobs(t, "--job run/edited.yaml --seed 4", "--data ./noise --seed 4 --pretrained")

	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir("..")
	folder := filepath.Base(here)
	moved := strings.Replace(flags, "noise", "./"+folder+"/noise", 1)
	wantAdvisedJobs(t, "--resume "+folder+"/run", moved+" --effort 2", moved+" --pretrained")
}

func TestAdviceLeavesOutWhatBelongsToAnotherNetwork(t *testing.T) {
	amongNoise(t, "own.yaml", "model: lenet5\ndata: {dir: noise}\ninput: {resize: 32}\nepochs: 1\naugment: {flip: false}\noptimizer: {lr: 0.01}\n")
	printed := wantAdvisedJobs(t, "--model lenet5 --data noise --resize 32 --lr 0.01 --epochs 1", "--data noise --resize 32 --epochs 1 --pretrained")
	if !strings.Contains(printed, "without your model, optimizer.lr,") {
		t.Errorf("the advice drops --lr without a word:\n%s", printed)
	}
	wantAdvisedJobs(t, "--job own.yaml --seed 2", "--data ./noise --set input.resize=32 --set augment.flip=false --set epochs=1 --seed 2 --pretrained")
}

func TestAdviceMustChangeTheJob(t *testing.T) {
	amongNoise(t)
	wantAdvisedJobs(t, "--data noise --resize 28 --epochs 1 --out first", "--data noise --resize 28 --epochs 1 --pretrained")
	const other = " --model dinov2-small --pretrained"
	printed := wantAdvisedJobs(t, "--data noise --weights first --freeze backbone --effort 2 --out frozen", "--data noise --effort 2"+other)
	if !strings.Contains(printed, "effort 2 changes nothing here") {
		t.Errorf("an effort without an effect gets no note:\n%s", printed)
	}
	// An update inherits the frozen backbone, and DINOv2 cannot take images of this size.
	wantAdvisedJobs(t, "--data noise --weights frozen --resize 28 --set input.pad=1", "--data noise"+other)
	wantAdvisedJobs(t, "--data noise --resize 28 --epochs 1 --teacher first", "--data noise --resize 28 --epochs 1 --teacher first --pretrained")
}
