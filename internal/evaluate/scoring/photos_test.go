package scoring

import (
	"context"
	"fmt"
	"image/color"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"convoy/data"
	"convoy/digest"
	"convoy/infer"
	"convoy/internal/data/imagefile"
	"convoy/internal/test/datafiles"
)

// TestPhotoIsTheExample: the file of a test photo that needs no reduction gives the very input
// that the evaluation and the page's samples see.
func TestPhotoIsTheExample(t *testing.T) {
	names := []string{"a/wide.jpg", "a/zebra.png", "b/small.jpg", "b/tall.png"}
	files := map[string][]byte{}
	for i, size := range [][2]int{{40, 28}, {70, 20}, {20, 17}, {25, 50}} {
		file, err := os.ReadFile(save(t, filepath.Base(names[i]), size[0], size[1], func(x, y int) color.Color {
			return color.NRGBA{byte(x * x), byte(3 * y), byte(x * y), byte(255 - i%2*y)}
		}))
		if err != nil {
			t.Fatal(err)
		}
		files["train/"+names[i]], files["test/"+names[i]] = file, file
	}
	dir := datafiles.Write(t, files)
	set, err := data.OpenWith(t.Context(), "photos", dir, data.Options{FitHeight: 28, FitWidth: 28, KeepAspect: true, Background: "black"})
	if err != nil {
		t.Fatal(err)
	}
	shards := set.Manifest.Shards
	examples, err := ChooseExamples(t.Context(), set.Manifest, func(_ context.Context, sha digest.Sum) ([]byte, error) {
		return set.Shard(shards[slices.IndexFunc(shards, func(s data.Shard) bool { return s.Digest() == sha })])
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, overrides := range [][]string{nil, {"input.fit=crop", "input.crop_pct=0.9", "input.filter=bicubic"}, {"input.fit=pad", "input.order=bgr"}} {
		t.Run(fmt.Sprint(overrides), func(t *testing.T) {
			tr := mustOpen(t, write(t, "lenet-relu", set.Manifest, overrides...))
			want, size := batchOf(t, tr, set, len(names)).Images, tr.Net.Input().Len()
			samples, err := tr.Samples(pool(t, 1), examples)
			if err != nil {
				t.Fatal(err)
			}
			for i, name := range names {
				p, err := prepared(t, tr, filepath.Join(dir, "test", name), infer.Options{})
				if err != nil || !slices.Equal(p.Input, want[i*size:][:size]) || !slices.Equal(p.Input, samples[i].Input) {
					t.Errorf("%s is not the example: %v", name, err)
				}
			}
		})
	}
}

// As in a prediction, an image is first squashed to the size of the training images, unless those were exact.
func TestFitTakesSetsOfOtherSizes(t *testing.T) {
	for _, exact := range []bool{false, true} {
		set, m := colourful(t), colourful(t).Manifest
		m.Exact = exact
		var sums [2]float64
		for i := range sums {
			e, err := mustOpen(t, write(t, "lenet-relu", m, "input.resize=28", "input.fit=crop")).Evaluate(t.Context(), pool(t, 1), set, EvalOptions{})
			if err != nil {
				t.Fatal(err)
			}
			sums[i], m.Height = e.LossSum, 40
		}
		if (sums[0] == sums[1]) != exact {
			t.Errorf("exact %t: loss %v for a network of the set's size, %v for one of another", exact, sums[0], sums[1])
		}
	}
}

func TestChosenBackground(t *testing.T) {
	path := save(t, "clear.png", 32, 32, func(x, _ int) color.Color { return color.NRGBA{A: byte(x / 31 * 255)} })
	tr := mustOpen(t, write(t, "lenet-relu", colourful(t).Manifest, "input.normalize=unit"))
	for on, want := range map[imagefile.Background]float32{imagefile.None: 1, imagefile.White: 1, imagefile.Black: 0} {
		p, err := prepared(t, tr, path, infer.Options{Background: string(on)})
		if err != nil {
			t.Fatal(err)
		}
		if p.Input[0] != want {
			t.Errorf("on %q a transparent pixel is %v, want %v", on, p.Input[0], want)
		}
	}
}
