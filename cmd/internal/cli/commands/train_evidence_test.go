package commands

import (
	"fmt"
	"image"
	"image/color"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"convoy/cmd/internal/cli/inputs"
	"convoy/internal/formats/picture"
	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/test/skip"
	"convoy/job"
)

// These tests check that the defaults of fine-tuning keep what tells the classes apart.

// markedImages returns the files of a set with two classes, with some training images and 8 test images. mark
// returns the brightness that a pixel of the second class has besides the noise.
func markedImages(t *testing.T, name string, training, width, height int, mark func(x, y int) int) (files []string) {
	for i := range training + 8 {
		random, img := rand.New(rand.NewPCG(uint64(i), 3)), image.NewNRGBA(image.Rect(0, 0, width, height))
		var blocks [8][8]int
		for b := range 64 {
			blocks[b/8][b%8] = 60 + random.IntN(60)
		}
		for y := range height {
			for x := range width {
				v := uint8(blocks[8*y/height][8*x/width] + i%2*mark(x, y))
				img.SetNRGBA(x, y, color.NRGBA{R: v, G: v, B: 90, A: 255})
			}
		}
		b, err := picture.PNG(img)
		if err != nil {
			t.Fatal(err)
		}
		split := map[bool]string{true: "train", false: "test"}[i < training]
		files = append(files, fmt.Sprintf("%s/%s/%c/%d.png", name, split, 'a'+i%2, i), string(b))
	}
	return files
}

func unmarked(int, int) int { return 0 }

// settingsOf returns the values of some keys in a dry run.
func settingsOf(dry inputs.DryRunJSON, keys string) string {
	return strings.Join(lists.Map(strings.Fields(keys), func(key string) string {
		return lists.Find(dry.Values, func(v job.Value) bool { return v.Key == key }).Value
	}), " ")
}

func TestPretrainedNetworksSeeWholeImages(t *testing.T) {
	withTinyBackbones(t)
	amongTints(t, 4)
	const named = "tints --model mobilenet-v3-large --resize 28"
	for flags, want := range map[string]string{
		"tints":                             "squash 0 0",
		named:                               "squash 0 0",
		named + " --fit squash":             "squash 0 0",
		named + " --effort 1":               "squash 0 0", // too few images to validate random crops
		named + " --fit crop":               "crop 0.875 0",
		named + " --set input.crop_pct=0.9": "squash 0.9 0",
	} {
		if got := settingsOf(dryRunOf(t, flags), "input.fit input.crop_pct augment.resized_crop"); got != want {
			t.Errorf("%s: fit, crop_pct and resized_crop are %q, want %q", flags, got, want)
		}
	}
}

func TestAutoTriesLargerInputsIfItLearnsLittle(t *testing.T) {
	skip.Long(t)
	withTinyBackbones(t)
	bright := func(int, int) int { return 120 }
	amongFiles(t, slices.Concat(markedImages(t, "hard", 40, 300, 300, unmarked), markedImages(t, "small", 40, 120, 120, unmarked),
		markedImages(t, "easy", 40, 300, 300, bright), markedImages(t, "few", 6, 180, 180, bright))...)
	for flags, want := range map[string]string{
		"hard": "140 128 0 224 224, too small", "hard --resize 56": "56 56 0, too small", "small": "126 128 0", "easy": "140 128 0", "few": "182 192 0",
	} {
		c := dryRunOf(t, flags).ModelChoice
		got := strings.Trim(fmt.Sprint(lists.Map(c.Candidates, func(k runs.CandidateJSON) int { return k.Height })), "[]")
		if c.InputMayBeTooSmall {
			got += ", too small"
		}
		if got != want {
			t.Errorf("%s: the inputs are %s, want %s", flags, got, want)
		}
	}
	wantAll(t, 0, "train hard --model mobilenet-v3-large --resize 28 --epochs 1", "reduced to 28×28 pixels", "--resize 56")
}

func TestUpdateDropsACropThatHidesTheEvidence(t *testing.T) {
	skip.Long(t)
	withTinyBackbones(t)
	atTheEnd := func(x, _ int) int { return 130 * max(0, 1-x/12) }
	everywhere := func(int, int) int { return 120 }
	amongFiles(t, slices.Concat(markedImages(t, "earlier", 8, 80, 32, everywhere), markedImages(t, "ends", 60, 84, 32, atTheEnd), markedImages(t, "middles", 60, 84, 32, everywhere))...)
	command(t, strings.Fields("train earlier --model dinov2-small --resize 28 --fit crop --out run")...)
	for flags, want := range map[string]string{"ends": "squash", "middles": "crop", "ends --fit crop": "crop"} {
		if got := settingsOf(dryRunOf(t, flags+" --weights run"), "input.fit"); got != want {
			t.Errorf("%s: the update has the fit %s, want %s", flags, got, want)
		}
	}
	wantAll(t, 0, "train ends --weights run", `have chosen "frozen backbone, whole images"`)
}
