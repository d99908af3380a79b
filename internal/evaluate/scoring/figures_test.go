package scoring

import (
	"image/color"
	"os"
	"path/filepath"
	"testing"

	"convoy/infer"
	"convoy/internal/data/core"
	"convoy/internal/formats/rundir"
	"convoy/internal/test/digitphotos"
)

// some is a split of the first examples of another, each as change leaves it.
type some struct {
	core.Split
	n      int
	change func(pixels []byte)
}

func (s some) Len() int { return s.n }

func (s some) Example(i int, pixels []byte) int {
	label := s.Split.Example(i, pixels)
	s.change(pixels)
	return label
}

// TestFigures: the examples in a run's folder tell whether the figure of an image is looked
// for, and how large it is shown.
func TestFigures(t *testing.T) {
	for name, c := range map[string]struct {
		change func([]byte)
		want   bool
	}{
		"digits": {func([]byte) {}, true},
		"dark on light": {func(p []byte) {
			for i := range p {
				p[i] = 255 - p[i]
			}
		}, false},
		"objects that fill their pictures": {func(p []byte) { clear(p); p[14], p[28*27+14], p[28*14+14] = 255, 255, 255 }, false},
	} {
		t.Run(name, func(t *testing.T) {
			about := core.Manifest{Name: "own", Classes: 10, Channels: 1, Height: 28, Width: 28}
			set, err := core.ImportInShards(about, some{core.Digits().Train, 900, c.change}, some{core.Digits().Test, 600, c.change}, 200_000)
			if err != nil {
				t.Fatal(err)
			}
			dir, _ := runOn(t, set)
			if _, found := mustOpen(t, dir).figures(); found != c.want {
				t.Errorf("figures are looked for: %v, want %v", found, c.want)
			}
			if !c.want {
				return
			}
			shards, err := os.ReadDir(filepath.Join(dir, rundir.Data, "shards"))
			if err != nil || len(shards) < 5 {
				t.Fatalf("%d shards, %v", len(shards), err)
			}
			for _, s := range shards {
				if err := os.RemoveAll(filepath.Join(dir, rundir.Data, "shards", s.Name())); err != nil {
					t.Fatal(err)
				}
			}
			if _, found := mustOpen(t, dir).figures(); found {
				t.Error("figures are looked for without examples")
			}
		})
	}
}

// TestChanges: what was done to an image is named.
func TestChanges(t *testing.T) {
	grey := mustOpen(t, write(t, "lenet-relu", core.Digits().Manifest))
	rgb := mustOpen(t, write(t, "lenet-relu", colourful(t).Manifest))
	bar := func(ink, ground color.NRGBA) string {
		return save(t, "bar.png", 100, 80, func(x, y int) color.Color {
			if x >= 20 && x < 30 && y >= 10 && y < 50 {
				return ink
			}
			return ground
		})
	}
	black, white, none := color.NRGBA{A: 255}, color.NRGBA{255, 255, 255, 255}, color.NRGBA{}
	var turned string
	for _, p := range digitphotos.Make(1, 1) {
		if p.Kind == "phone printed" {
			turned = filepath.Join(t.TempDir(), "turned.jpg")
			if err := os.WriteFile(turned, p.File, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, c := range []struct {
		t    *Network
		path string
		o    infer.Options
		want string
	}{
		{grey, bar(black, white), infer.Options{}, "figure of 10×40 cut out and centred, dark turned to light"},
		{grey, bar(white, black), infer.Options{}, "figure of 10×40 cut out and centred"},
		{grey, bar(black, none), infer.Options{}, "put on white, figure of 10×40 cut out and centred, dark turned to light"},
		{grey, bar(white, none), infer.Options{}, "put on black, figure of 10×40 cut out and centred"},
		{grey, bar(black, white), infer.Options{AsIs: true}, ""},
		{grey, bar(white, white), infer.Options{}, ""},
		{rgb, bar(black, white), infer.Options{}, ""},
		{rgb, bar(black, none), infer.Options{}, "put on white"},
		{rgb, turned, infer.Options{}, "turned upright"},
	} {
		p, err := prepared(t, c.t, c.path, c.o)
		if err != nil {
			t.Fatal(err)
		}
		if got := p.Changes.String(); got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}
