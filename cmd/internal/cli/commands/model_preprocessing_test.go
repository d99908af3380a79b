package commands

import (
	"bytes"
	"fmt"
	"image"
	"image/color"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/test/datafiles"
	"convoy/internal/test/digitphotos"
	"convoy/internal/test/skip"
)

func saveFile(t *testing.T, path string, content []byte) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o777))
	must(t, os.WriteFile(path, content, 0o666))
}

// saveCells writes 16-bit images whose values are about a level, times a factor.
func saveCells(t *testing.T, folder string, n int, level, factor float64) {
	random := rand.New(rand.NewPCG(uint64(level), uint64(n)))
	for i := range n {
		m := image.NewGray16(image.Rect(0, 0, 28, 28))
		for at := range 28 * 28 {
			m.SetGray16(at%28, at/28, color.Gray16{Y: uint16(factor * (level + 400*random.Float64()))})
		}
		saveFile(t, fmt.Sprintf("%s/%d-%d.png", folder, n, i), datafiles.PNG(t, m))
	}
}

func TestAnImageThatTheWindowMakesBlankGetsNoAnswer(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	saveCells(t, "cells/dim", 20, 1000, 1)
	saveCells(t, "cells/bright", 20, 3000, 1)
	says(t, 0, "train --model lenet-relu --data cells --epochs 1 --threads 1 --out run")
	for folder, factor := range map[string]float64{"scaled-up": 16, "scaled-down": 1.0 / 16} {
		saveCells(t, folder+"/dim", 2, 1000, factor)
		saveCells(t, folder+"/bright", 3, 3000, 1)
		for _, line := range []string{"model predict run " + folder + " -o csv", "model embed run " + folder + "/dim --out " + folder + ".npy", "model eval run --data " + folder} {
			says(t, 2, line, "makes the image blank", "--intensity")
		}
		says(t, 0, "model eval run --skip-broken --data "+folder)
	}
	for level, code := range map[byte]int{0x00: 2, 0x08: 0, 0xff: 2} { // only 0x0808 lies within the window
		flat := &image.Gray16{Pix: bytes.Repeat([]byte{level}, 2*28*28), Stride: 2 * 28, Rect: image.Rect(0, 0, 28, 28)}
		saveFile(t, "flat/dim/flat.png", datafiles.PNG(t, flat))
		saveCells(t, "flat/bright", 3, 3000, 1)
		says(t, code, "model predict run flat")
		says(t, code, "model eval run --data flat")
	}
	says(t, 0, "model predict run scaled-up/dim --intensity 16000:54400")

	// This window has made the bright training images blank too, so the model knows them.
	says(t, 0, "train --model lenet-relu --data cells --intensity 900:1500 --epochs 1 --threads 1 --out narrow")
	says(t, 0, "model predict narrow cells/bright")
}

func TestAnEvaluationRedrawsDigitsAsAPredictionDoes(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	says(t, 0, "train --epochs 1 --out run")
	photos := digitphotos.Make(1, 2)
	for i, p := range photos {
		saveFile(t, fmt.Sprintf("photos/%d/%d.png", p.Digit, i), p.File)
	}
	_, answers, _ := ran(t, "model", "predict", "run", "photos", "-o", "csv")
	right := 0
	for line := range strings.Lines(answers) {
		if cells := strings.Split(line, ","); filepath.Base(filepath.Dir(cells[0])) == cells[1] {
			right++
		}
	}
	if 10*right < 7*len(photos) {
		t.Errorf("only %d of %d predictions are right", right, len(photos))
	}
	says(t, 0, "model eval run --data photos --background white", fmt.Sprintf("%.2f %%", 100*float64(right)/float64(len(photos))))
}
