//go:build released

package released

import (
	"fmt"
	"image"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/lists"
	"convoy/internal/system/failpoint"
	"convoy/internal/test/binaries"
	"convoy/internal/test/datafiles"
	"convoy/internal/text"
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
// runs with fine-tuning stages, multi-label data or local SGD.
func TestStoredPhotoRuns(t *testing.T) { since(t, 3, testStoredPhotoRuns) }

func testStoredPhotoRuns(t *testing.T, old *release) {
	now, dir := binaries.Build(t), t.TempDir()
	command := func(bin, line string) string {
		t.Helper()
		return succeed(t, bin, "coordinator", dir, strings.Fields(line)...)
	}
	photos(t, dir)
	command(old.programs, "data import photos --resize 32 --keep-aspect --out set")
	command(now, "data verify set")
	for _, run := range []struct{ name, flags string }{
		{"imported", "--model resnet20 --data photos --data-dir set"},
		{"tuned", "--model resnet20 --data photos --weights imported"},
		{"multi-label", "--data photos --labels tags.csv"},
		{"local", "--data photos --local-steps 2"},
	} {
		train := "train --no-progress -o json "
		flags := run.flags + " --resize 32 --fit crop --batch 8 --micro-batches 2 --epochs 4 --out " + run.name
		want := parse(t, command(old.programs, train+flags))
		crash(t, old, dir, strings.Fields(train+flags+"-crashed")...)
		// The same command tests on the original photos. Before format 5, that is another recipe for the same weights.
		if got := parse(t, command(now, train+flags+"-new")); got.Digest != want.Digest {
			t.Errorf("%s gives %+v, the release %+v", flags, got, want)
		}
		same := flags + "-same" + text.If(old.format < 5, " --set input.photos=reduced")
		for _, again := range []string{same, "--resume " + run.name + "-crashed", "--job " + run.name + "/job.yaml"} {
			if got := parse(t, command(now, train+again)); got != want || got.Digest == "" {
				t.Errorf("%s gives %+v, the release %+v", again, got, want)
			}
		}
		command(now, "job verify "+run.name)
		predict := "model predict " + run.name + "/model.safetensors photos -o csv"
		if got, want := command(now, predict), command(old.programs, predict); got != want {
			t.Errorf("%s gives\n%s\nand the release\n%s", predict, got, want)
		}
	}
}

// integerJob has a convolution that int16 computes, and says how to read the files.
const integerJob = `model:
  layers: [{type: conv, out: 32, kernel: 3, stride: 4}, {type: relu}, {type: conv, out: 32, kernel: 1}, {type: gap}, {type: linear, out: 2}]
data: {name: noise, label_pattern: '^c(.)/', exclude: '0*', group_pattern: '/(..)'}
precision: int16
batch: 64
epochs: 2
`

// TestStoredPacksAndCalibration opens what releases store since format 4: a set in packs, a run with
// a reading and integer products, and a calibrated model.
func TestStoredPacksAndCalibration(t *testing.T) { since(t, 4, testStoredPacksAndCalibration) }

func testStoredPacksAndCalibration(t *testing.T, old *release) {
	now, dir := binaries.Build(t), t.TempDir()
	command := func(bin, line string) string {
		t.Helper()
		return succeed(t, bin, "coordinator", dir, strings.Fields(line)...)
	}
	must(t, os.Symlink(datafiles.Write(t, datafiles.NoisyPhotos(300)), filepath.Join(dir, "noise")))
	command(old.programs, "data import noise --out set")
	_, err := os.Stat(filepath.Join(dir, "set", "packs"))
	must(t, err)
	command(now, "data verify set")

	write(t, dir, "job.yaml", integerJob)
	const train = "train --no-progress -o json --job "
	want := parse(t, command(old.programs, train+"job.yaml --out run"))
	for _, file := range []string{"job.yaml", "run/job.yaml"} {
		if got := parse(t, command(now, train+file)); got != want || got.Digest == "" {
			t.Errorf("%s gives %+v, the release %+v", file, got, want)
		}
	}
	command(old.programs, "model calibrate run")
	const predict = "model predict run/calibrated.safetensors noise/c0 -o csv"
	if got, want := command(now, predict), command(old.programs, predict); got != want {
		t.Errorf("%s gives\n%s\nand the release\n%s", predict, got, want)
	}
}

// scans writes DICOM files with 12 bits into dir/scans, whose labels are in a workbook's second sheet.
func scans(t *testing.T, dir string) {
	t.Helper()
	files, rows := map[string][]byte{}, "file,label\n"
	for i := range 40 {
		noise, name := datafiles.Noise(16 * 16 * (i + 1))[16*16*i:], fmt.Sprintf("%d.dcm", i)
		files[name] = datafiles.NewDICOM(16, 16, lists.Map(noise, func(b byte) int { return 13 * int(b) })...).File()
		rows += name + "," + []string{"benign", "malignant"}[i%2] + "\n"
	}
	files["study.xlsx"] = datafiles.Workbook(t,
		datafiles.Tab{Name: "about", XML: datafiles.SheetData("site,year\n")}, datafiles.Tab{Name: "findings", XML: datafiles.SheetData(rows)})
	must(t, os.Symlink(datafiles.Write(t, files), filepath.Join(dir, "scans")))
}

// TestStoredWindowsAndStudents opens what releases store since format 5: runs in mixed precision, with
// an intensity window, a workbook or bands, and with a teacher.
func TestStoredWindowsAndStudents(t *testing.T) { since(t, 5, testStoredWindowsAndStudents) }

func testStoredWindowsAndStudents(t *testing.T, old *release) {
	now, dir := binaries.Build(t), t.TempDir()
	command := func(bin, line string) string {
		t.Helper()
		return succeed(t, bin, "coordinator", dir, strings.Fields(line)...)
	}
	photos(t, dir)
	noisyPhotos(t, dir)
	scans(t, dir)
	write(t, dir, "job.yaml", `model:
  layers: [{type: conv, out: 64, kernel: 8, stride: 8}, {type: relu}, {type: conv, out: 64, kernel: 1}, {type: gap}, {type: linear, out: 2}]
batch: 8
epochs: 2
`)
	for _, run := range []struct{ name, data, flags string }{
		{"mixed", "noise", "--precision mixed"},
		{"bands", "noise", "--bands 3,1"},
		{"window", "scans", "--labels study.xlsx --sheet findings"},
		{"student", "noise", "--teacher mixed --unlabelled-data photos --resize 32 --fit crop"},
	} {
		const train = "train --no-progress -o json "
		flags := "--job job.yaml --data " + run.data + " " + run.flags + " --out " + run.name
		want := parse(t, command(old.programs, train+flags))
		crash(t, old, dir, strings.Fields(train+flags+"-crashed")...)
		for _, again := range []string{"--resume " + run.name + "-crashed", "--job " + run.name + "/job.yaml"} {
			if got := parse(t, command(now, train+again)); got != want || got.Digest == "" {
				t.Errorf("%s gives %+v, the release %+v", again, got, want)
			}
		}
		command(now, "job verify "+run.name)
		predict := "model predict " + run.name + "/model.safetensors " + run.data + " -o csv"
		if got, want := command(now, predict), command(old.programs, predict); got != want {
			t.Errorf("%s gives\n%s\nand the release\n%s", predict, got, want)
		}
	}
}
