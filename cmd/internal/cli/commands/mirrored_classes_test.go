package commands

import (
	"fmt"
	"image"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/formats/picture"
)

// writeArrowheads writes 20 noisy images, each with an arrowhead at a random place. It points left for the side −1,
// right for 1, and either way for 0.
func writeArrowheads(t *testing.T, dir string, side int) {
	t.Helper()
	random := rand.New(rand.NewPCG(uint64(len(dir)), uint64(side+1)))
	if err := os.MkdirAll(dir, 0o777); err != nil {
		t.Fatal(err)
	}
	for i := range 20 {
		img := image.NewGray(image.Rect(0, 0, 32, 32))
		for p := range img.Pix {
			img.Pix[p] = byte(random.IntN(60))
		}
		x, y, way := 8+random.IntN(16), 8+random.IntN(16), side
		if side == 0 {
			way = 2*(i%2) - 1
		}
		for d := range 7 {
			img.Pix[32*(y-d)+x+way*(3-d)], img.Pix[32*(y+d)+x+way*(3-d)] = 255, 255
		}
		b, err := picture.PNG(img)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, fmt.Sprint(i, ".png")), b, 0o666)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestPretrainedDoesNotMirrorLeftIntoRight(t *testing.T) {
	withPinnedLeNet(t)
	writeArrowheads(t, "arrows/left", -1)
	writeArrowheads(t, "arrows/right", 1)
	writeArrowheads(t, "signs/left", -1)
	writeArrowheads(t, "signs/either", 0)
	const dry = "train --dry-run --model lenet-bn --pretrained --resize 32 --data "
	if printed := wantAll(t, 0, dry+"arrows", `classes "left" and "right" look like each other's mirror images`); strings.Contains(printed, "flip: true") {
		t.Errorf("left and right arrows are flipped:\n%s", printed)
	}
	wantAll(t, 0, dry+"signs", "flip: true") // a direction alone does no harm

	wantAll(t, 0, "train --threads 1 --model lenet-bn --pretrained --resize 32 --epochs 1 --data signs --out signs-run", "digest")
	writeArrowheads(t, "signs/right", 1)
	if printed := wantAll(t, 0, "train --dry-run --weights signs-run --data signs", `not mirrored, because classes "left" and "right"`); strings.Contains(printed, "flip: true") {
		t.Errorf("the update flips left and right arrows:\n%s", printed)
	}
}
