//go:build released

package released

import (
	"fmt"
	"image"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/cluster/failpoint"
	"convoy/internal/test/binaries"
	"convoy/internal/test/datafiles"
)

// photos writes two classes of images of different sizes into dir/photos, and a multi-label
// table of them into dir/tags.csv.
func photos(t *testing.T, dir string) {
	t.Helper()
	table := "file,labels\n"
	for i := range 40 {
		img := image.NewGray(image.Rect(0, 0, 40+i, 48))
		copy(img.Pix, datafiles.Noise(len(img.Pix)))
		name := fmt.Sprintf("%s/%d.png", []string{"cat", "dog"}[i%2], i)
		must(t, os.MkdirAll(filepath.Join(dir, "photos", filepath.Dir(name)), 0o700))
		write(t, dir, filepath.Join("photos", name), string(datafiles.PNG(t, img)))
		table += name + "," + []string{"wet", "wet;young", "young;asleep"}[i%3] + "\n"
	}
	write(t, dir, "tags.csv", table)
}

// crash runs a command of the release, which dies as soon as it has written its first checkpoint.
func crash(t *testing.T, old *release, dir string, args ...string) {
	t.Helper()
	point := string(failpoint.AfterRename)
	s := ask(t, "", "env", dir, append([]string{failpoint.Variable + "=" + point, filepath.Join(old.programs, "coordinator")}, args...)...)
	if s.code == 0 || !strings.Contains(s.stderr, point) {
		t.Fatalf("%v did not crash: %+v", args, s)
	}
}

// TestStoredPhotoRuns opens what releases store since format 3: sets of compressed photos, and
// runs with fine-tuning stages, multi-label data or local SGD. Format 4 adds runs with a recorded
// reading or integer products, and calibrated models.
func TestStoredPhotoRuns(t *testing.T) { since(t, 3, testStoredPhotoRuns) }

func testStoredPhotoRuns(t *testing.T, old *release) {
	now, dir := binaries.Build(t), t.TempDir()
	command := func(bin, line string) string {
		t.Helper()
		return succeed(t, bin, "coordinator", dir, strings.Fields(line)...)
	}
	samePredictions := func(model string) {
		predict := "model predict " + model + " photos -o csv"
		if got, want := command(now, predict), command(old.programs, predict); got != want {
			t.Errorf("%s gives\n%s\nand the release\n%s", predict, got, want)
		}
	}
	photos(t, dir)
	command(old.programs, "data import photos --resize 32 --keep-aspect --out set")
	command(now, "data verify set")
	for _, run := range []struct {
		format      int
		name, flags string
	}{
		{3, "imported", "--model resnet20 --data photos --data-dir set"},
		{3, "tuned", "--model resnet20 --data photos --weights imported"},
		{3, "multi-label", "--data photos --labels tags.csv"},
		{3, "local", "--data photos --local-steps 2"},
		{4, "reading", "--data photos --label-pattern ^(.) --exclude 1.png --group-pattern ([0-9])[.]png"},
		{4, "integer", "--model resnet20 --data photos --set precision=int16"},
	} {
		if run.format > old.format {
			continue
		}
		train := "train --no-progress -o json "
		flags := run.flags + " --resize 32 --fit crop --batch 8 --micro-batches 2 --epochs 4 --out " + run.name
		want := parse(t, command(old.programs, train+flags))
		crash(t, old, dir, strings.Fields(train+flags+"-crashed")...)
		for _, again := range []string{flags + "-new", "--resume " + run.name + "-crashed", "--job " + run.name + "/job.yaml"} {
			if got := parse(t, command(now, train+again)); got != want || got.Digest == "" {
				t.Errorf("%s gives %+v, the release %+v", again, got, want)
			}
		}
		command(now, "job verify "+run.name)
		samePredictions(run.name + "/model.safetensors")
	}
	if old.format >= 4 {
		command(old.programs, "model calibrate imported --data photos")
		samePredictions("imported/calibrated.safetensors")
	}
}
