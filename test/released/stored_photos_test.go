//go:build released

package released

import (
	"fmt"
	"image"
	"image/color"
	"image/png"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/lists"
	"convoy/internal/system/failpoint"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/testenv"
)

// photos writes two classes of images of different sizes into dir/photos, and a multi-label
// table of them into dir/tags.csv.
func photos(t *testing.T, dir string) {
	t.Helper()
	table := "file,labels\n"
	for i := range 40 {
		img := image.NewGray(image.Rect(0, 0, 40+i, 48))
		greys := datafiles.Noise(32 * (i + 1))[32*i:]
		for at := range img.Pix {
			x, y := at%img.Stride, at/img.Stride
			img.Pix[at] = greys[y/30*16+x/5] // tiles keep the recording small
		}
		name := fmt.Sprintf("%s/%d.png", []string{"cat", "dog"}[i%2], i)
		write(t, dir, filepath.Join("photos", name), string(datafiles.PNG(t, img)))
		table += name + "," + []string{"wet", "wet;young", "young;asleep"}[i%3] + "\n"
	}
	write(t, dir, "tags.csv", table)
}

// mosaic returns a colour image of 64×64 pixels. It has 16 random tiles, so its recording is small.
func mosaic(seed int) string {
	colours := datafiles.Noise(48 * (seed + 1))[48*seed:]
	file := []byte("P6 64 64 255\n")
	for y := range 64 {
		for x := range 64 {
			file = append(file, colours[3*(y/32*8+x/8):][:3]...)
		}
	}
	return string(file)
}

// noisyPhotos puts two classes of images into dir/noise. 60 are enough for a calibration.
func noisyPhotos(t *testing.T, dir string, images int) {
	t.Helper()
	for i := range images {
		write(t, dir, fmt.Sprintf("noise/c%d/%02x%x.ppm", i%2, i%251, i), mosaic(i))
	}
}

// crash runs a command of the release, which dies as soon as it has written its first checkpoint.
func crash(t *testing.T, old *built, dir string, args ...string) {
	t.Helper()
	point := string(failpoint.AfterRename)
	s := askWith(t, []string{failpoint.Variable + "=" + point}, old.programs, "coordinator", dir, args...)
	if s.code == 0 || !strings.Contains(s.stderr, point) {
		t.Fatalf("%v did not crash: %+v", args, s)
	}
}

// checkOutput compares the output of this checkout's command with the release's.
func checkOutput(t *testing.T, dir, line, want string) {
	t.Helper()
	if got := commandIn(t, dir)(testenv.BuildPrograms(t), line); got != want || got == "" {
		t.Errorf("%s gives\n%s\nand the release\n%s", line, got, want)
	}
}

// A storedRun is a run that a release has finished in the folder Name. Its twin in Name-crashed has crashed.
type storedRun struct {
	Name        string
	Predict     string // a command
	Result      result
	Predictions string
}

// storeRun lets the release train with some flags, and predict a folder of images.
func storeRun(t *testing.T, old *built, dir, name, images, flags string) storedRun {
	t.Helper()
	command := commandIn(t, dir)
	r := storedRun{Name: name, Predict: "model predict " + name + "/model.safetensors " + images + " -o csv"}
	r.Result = parse(t, command(old.programs, train+flags+" --out "+name))
	r.Predictions = command(old.programs, r.Predict)
	crash(t, old, dir, strings.Fields(train+flags+" --out "+name+"-crashed")...)
	return r
}

// check resumes, repeats, verifies and uses the run.
func (r storedRun) check(t *testing.T, dir string) {
	t.Helper()
	now, command := testenv.BuildPrograms(t), commandIn(t, dir)
	for _, again := range []string{"--resume " + r.Name + "-crashed", "--job " + r.Name + "/job.yaml"} {
		if got := parse(t, command(now, train+again)); got != r.Result || got.Digest == "" {
			t.Errorf("%s gives %+v, the release %+v", again, got, r.Result)
		}
	}
	command(now, "job verify "+r.Name)
	checkOutput(t, dir, r.Predict, r.Predictions)
}

// photoNetwork lacks its number of classes.
const photoNetwork = `model:
  layers: [{type: conv, out: 4, kernel: 3, stride: 2}, {type: batchnorm}, {type: relu}, {type: gap}, {type: linear, out: %d}]
`

// TestStoredPhotoRuns opens what is stored since release 3: sets of compressed photos, and
// runs with fine-tuning stages, multi-label data or local SGD.
func TestStoredPhotoRuns(t *testing.T) {
	since(t, 3, func(t *testing.T, old *release) {
		testStoredPhotoRuns(t, old, photoNetworks{"--job two.yaml", "--job three.yaml", "--job two.yaml"})
	})
}

// photoNetworks has the flags that choose the network of each run.
type photoNetworks struct{ tuned, multiLabel, local string }

func testStoredPhotoRuns(t *testing.T, old *release, networks photoNetworks) {
	now, dir := testenv.BuildPrograms(t), t.TempDir()
	command := commandIn(t, dir)
	runs := recall(t, old, dir, func(old *built) []storedRun {
		photos(t, dir)
		write(t, dir, "two.yaml", fmt.Sprintf(photoNetwork, 2))
		write(t, dir, "three.yaml", fmt.Sprintf(photoNetwork, 3))
		command(old.programs, "data import photos --resize 32 --keep-aspect --out set")
		const flags = " --data photos --resize 32 --fit crop --batch 8 --micro-batches 2 --epochs 4 "
		return []storedRun{
			storeRun(t, old, dir, "imported", "photos", networks.tuned+flags+"--data-dir set"),
			storeRun(t, old, dir, "tuned", "photos", networks.tuned+flags+"--weights imported"),
			storeRun(t, old, dir, "multi-label", "photos", networks.multiLabel+flags+"--labels tags.csv"),
			storeRun(t, old, dir, "local", "photos", networks.local+flags+"--local-steps 2"),
		}
	})
	command(now, "data verify set")
	for _, run := range runs {
		run.check(t, dir)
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

// TestStoredPacksAndCalibration opens what is stored since release 4: a set in packs, a run with
// a reading and integer products, and a calibrated model.
func TestStoredPacksAndCalibration(t *testing.T) { since(t, 4, testStoredPacksAndCalibration) }

func testStoredPacksAndCalibration(t *testing.T, old *release) {
	now, dir := testenv.BuildPrograms(t), t.TempDir()
	command := commandIn(t, dir)
	const predict = "model predict run/calibrated.safetensors noise/c0 -o csv"
	type results struct {
		Run         result
		Predictions string
	}
	want := recall(t, old, dir, func(old *built) results {
		noisyPhotos(t, dir, 300)
		command(old.programs, "data import noise --out set")
		write(t, dir, "job.yaml", integerJob)
		run := parse(t, command(old.programs, train+"--job job.yaml --out run"))
		command(old.programs, "model calibrate run")
		return results{run, command(old.programs, predict)}
	})
	_, err := os.Stat(filepath.Join(dir, "set", "packs"))
	must(t, err)
	command(now, "data verify set")
	for _, file := range []string{"job.yaml", "run/job.yaml"} {
		if got := parse(t, command(now, train+"--job "+file)); got != want.Run || got.Digest == "" {
			t.Errorf("%s gives %+v, the release %+v", file, got, want.Run)
		}
	}
	checkOutput(t, dir, predict, want.Predictions)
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
	must(t, os.Rename(datafiles.Write(t, files), filepath.Join(dir, "scans")))
}

// TestStoredWindowsAndStudents opens what is stored since release 5: runs in mixed precision, with
// an intensity window, a workbook or bands, and with a teacher.
func TestStoredWindowsAndStudents(t *testing.T) { since(t, 5, testStoredWindowsAndStudents) }

func testStoredWindowsAndStudents(t *testing.T, old *release) {
	dir := t.TempDir()
	runs := recall(t, old, dir, func(old *built) []storedRun {
		photos(t, dir)
		noisyPhotos(t, dir, 60)
		scans(t, dir)
		write(t, dir, "wide.yaml", `model:
  layers: [{type: conv, out: 64, kernel: 1, stride: 8}, {type: relu}, {type: conv, out: 64, kernel: 1}, {type: gap}, {type: linear, out: 2}]
`)
		write(t, dir, "job.yaml", fmt.Sprintf(photoNetwork, 2))
		const flags = "--batch 8 --micro-batches 2 --epochs 2 --job "
		return []storedRun{
			storeRun(t, old, dir, "mixed", "noise", flags+"wide.yaml --data noise --precision mixed"),
			storeRun(t, old, dir, "bands", "noise", flags+"job.yaml --data noise --bands 3,1"),
			storeRun(t, old, dir, "window", "scans", flags+"job.yaml --data scans --labels study.xlsx --sheet findings"),
			storeRun(t, old, dir, "student", "noise", flags+"job.yaml --data noise --teacher mixed --unlabelled-data photos --resize 32 --fit crop"),
		}
	})
	for _, run := range runs {
		run.check(t, dir)
	}
}

// picture draws a seven.
func picture(t *testing.T, path string) {
	t.Helper()
	img := image.NewGray(image.Rect(0, 0, 28, 28))
	for i := range 18 {
		img.SetGray(5+i, 5, color.Gray{255})
		img.SetGray(5+i, 6, color.Gray{255})
		img.SetGray(22-i/2, 5+i, color.Gray{255})
		img.SetGray(21-i/2, 5+i, color.Gray{255})
	}
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := png.Encode(f, img); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
}
