//go:build released

package released

import (
	"fmt"
	"image"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"convoy/internal/test/datafiles"
	"convoy/internal/test/testenv"
)

// The tests of this file open what is stored since release 6.

// moduleJob has the names, types and attributes of layers that imported PyTorch modules need.
const moduleJob = `model:
  layers:
    - {type: pad, left: 1, top: -1, mode: reflect}
    - {type: conv, name: stem, out: 4, kernel: [1, 3], stride: [2, 2], dilation: [1, 2]}
    - {type: maxpool, kernel: 3, stride: 2, ceil_mode: true}
    - {type: concat, name: mix, layers: [{type: slice, end: 2}, {type: conv, name: /side, out: 2, kernel: 1}]}
    - {type: channel_shuffle, groups: 2}
    - {type: gate, layers: [{type: adaptive_maxpool, size: 1}, {type: offset, value: 0.5}, {type: sigmoid}]}
    - {type: channel_dropout, rate: 0.1}
    - {type: adaptive_avgpool, size: [2, 3]}
    - {type: flatten}
    - {type: linear, name: fc, out: 2}
batch: 8
epochs: 2
`

// flawedPhotos writes a set with a truncated file and a table of corrections into dir/flawed.
func flawedPhotos(t *testing.T, dir string) {
	t.Helper()
	for i := range 40 {
		write(t, dir, fmt.Sprintf("flawed/c%d/%d.ppm", i%2, i), mosaic(100+i))
	}
	write(t, dir, "flawed/c1/truncated.ppm", mosaic(0)[:100])
	write(t, dir, "flawed/convoy-corrections.csv", "file,label,exclude\nc0/0.ppm,c1,\nc1/1.ppm,c1,yes\n")
}

// deepPhotos writes images with three bands of 16 bits into dir/deep.
func deepPhotos(t *testing.T, dir string) {
	t.Helper()
	for i := range 20 {
		img := image.NewNRGBA64(image.Rect(0, 0, 8, 8))
		copy(img.Pix, datafiles.Noise(len(img.Pix) * (i + 1))[len(img.Pix)*i:])
		for alpha := 6; alpha < len(img.Pix); alpha += 8 {
			copy(img.Pix[alpha:], "\xff\xff")
		}
		write(t, dir, fmt.Sprintf("deep/c%d/%d.png", i%2, i), string(datafiles.PNG(t, img)))
	}
}

// TestStoredCorrectionsAndModules opens runs of a module's layers with corrections, skipped files, a
// window for each band, and a rule for inverted files.
func TestStoredCorrectionsAndModules(t *testing.T) { since(t, 6, testStoredCorrectionsAndModules) }

func testStoredCorrectionsAndModules(t *testing.T, old *release) {
	dir := t.TempDir()
	command := commandIn(t, dir)
	runs := recall(t, old, dir, func(old *built) []storedRun {
		flawedPhotos(t, dir)
		deepPhotos(t, dir)
		scans(t, dir)
		write(t, dir, "job.yaml", moduleJob)
		command(old.programs, "data import flawed --skip-broken --out set")
		const flags = "--job job.yaml --data "
		return []storedRun{
			storeRun(t, old, dir, "corrected", "flawed/c0", flags+"flawed --skip-broken"),
			storeRun(t, old, dir, "imported", "flawed/c0", flags+"set"),
			storeRun(t, old, dir, "windows", "deep", flags+"deep --intensity 0:65535,100:60000,200:50000"),
			storeRun(t, old, dir, "inverted", "scans", flags+"scans --labels study.xlsx --sheet findings --intensity 0:4095,inverted=4095"),
		}
	})
	command(testenv.BuildPrograms(t), "data verify set")
	for _, run := range runs {
		run.check(t, dir)
	}
	must(t, os.Remove(filepath.Join(dir, "flawed", "convoy-corrections.csv")))
	runs[0].check(t, dir) // the run has its own record of the corrections
}

// TestInterruptedPrediction repeats a prediction that the release began. Whether or not this checkout
// uses the release's parts, it must write the same table and remove them.
func TestInterruptedPrediction(t *testing.T) { since(t, 6, testInterruptedPrediction) }

func testInterruptedPrediction(t *testing.T, old *release) {
	dir := t.TempDir()
	command, parts := commandIn(t, dir), filepath.Join(dir, ".resumed.csv.parts")
	const predict = "model predict run many --threads 1 -o "
	want := recall(t, old, dir, func(old *built) string {
		noisyPhotos(t, dir, 20)
		for i := range 2000 {
			write(t, dir, fmt.Sprintf("many/%d.ppm", i), mosaic(i%7))
		}
		write(t, dir, "job.yaml", moduleJob)
		command(old.programs, train+"--job job.yaml --data noise --out run")
		p := (&cluster{dir: dir}).process(t, old.programs, "coordinator", strings.Fields(predict+"resumed.csv")...)
		endAt(t, p, syscall.SIGINT, filepath.Join(parts, "*", "*.part"))
		command(old.programs, predict+"whole.csv")
		return fileSum(t, filepath.Join(dir, "whole.csv"))
	})
	command(testenv.BuildPrograms(t), predict+"resumed.csv")
	if got := fileSum(t, filepath.Join(dir, "resumed.csv")); got != want {
		t.Errorf("the table has SHA-256 %s, the release writes %s", got, want)
	}
	if _, err := os.Stat(parts); !os.IsNotExist(err) {
		t.Errorf("the parts are still there: %v", err)
	}
}
