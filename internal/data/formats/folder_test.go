package formats_test

import (
	"bytes"
	"context"
	"fmt"
	"image/color"
	"path/filepath"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/test/datafiles"
)

func TestFolder(t *testing.T) {
	for _, test := range []string{"test", "val", "valid", "validation", "Test", "testing", "held-out"} {
		files := map[string][]byte{}
		for name, b := range datafiles.TwoClasses(t) {
			if rest, found := bytes.CutPrefix([]byte(name), []byte("test/")); found {
				name = test + "/" + string(rest)
			}
			files[name] = b
		}
		set, err := data.Open("animals", datafiles.Write(t, files))
		if err != nil {
			t.Fatal(err)
		}
		m := set.Manifest
		if fmt.Sprint(m.ClassNames) != "[cat dog]" || m.Channels != 1 || m.Height != 2 || m.Width != 3 || m.Validation != nil {
			t.Errorf("manifest %+v", m)
		}
		wantExamples(t, set.Train, 6, [][2]int{{0, 0}, {1, 0}, {2, 0}, {3, 1}})
		wantExamples(t, set.Test, 6, [][2]int{{4, 0}, {5, 1}})
		const want = "2c6d8784"
		if got := m.Digest().String()[:8]; got != want {
			t.Errorf("digest %s, want %s: it names the content, whatever the folder is called", got, want)
		}
	}
}

// wantExamples compares the first pixel and the label of each example.
func wantExamples(t *testing.T, s core.Split, size int, want [][2]int) {
	t.Helper()
	if s.Len() != len(want) {
		t.Fatalf("%d examples, want %d", s.Len(), len(want))
	}
	pixels := make([]byte, size)
	for i, w := range want {
		if label := s.Example(i, pixels); label != w[1] || int(pixels[size-1]) != w[0] {
			t.Errorf("example %d is of class %d with pixel %d, want %d and %d", i, label, pixels[size-1], w[1], w[0])
		}
	}
}

func TestFolderErrors(t *testing.T) {
	for name, c := range map[string]struct {
		change func(f map[string][]byte)
		o      data.Options
		want   []string
	}{
		"sizes": {
			change: func(f map[string][]byte) { f["test/dog/z.png"] = datafiles.Grey(t, 3, 2, 0) },
			want:   []string{"7 images", "6 are 2×3 (train/cat/B.PNG), 1 is 3×2 (test/dog/z.png)", "--resize"},
		},
		"broken": {
			change: func(f map[string][]byte) { f["train/dog/a.png"] = f["train/dog/a.png"][:40] },
			want:   []string{"train/dog/a.png (this PNG file ends too early", "no training image of class dog"},
		},
		"class without a whole image": {
			change: func(f map[string][]byte) { f["train/dog/a.png"] = nil },
			o:      data.Options{SkipBroken: true},
			want:   []string{"no training image of class dog"},
		},
		"nothing whole": {
			change: func(f map[string][]byte) {
				for name := range f {
					f[name] = []byte("text")
				}
			},
			o:    data.Options{SkipBroken: true},
			want: []string{"no image can be read, such as train/cat/B.PNG (this is a text file"},
		},
		"classes differ": {
			change: func(f map[string][]byte) {
				f["test/bird/a.png"] = datafiles.Grey(t, 2, 3, 0)
				delete(f, "test/dog/a.png")
			},
			want: []string{"only the training examples have dog; only test has bird", "the same name"},
		},
		"no folders": {change: func(f map[string][]byte) { clear(f); f["a.png"] = nil }, want: []string{"1 image and no folders of classes", "a folder of its own"}},
		"no images":  {change: func(f map[string][]byte) { clear(f); f["a.txt"] = nil }, want: []string{"holds no set", "IDX", "data_batch_1.bin", "folders of classes"}},
		"own val": {
			change: func(f map[string][]byte) { f["val/dog/a.png"] = f["test/dog/a.png"] },
			o:      data.Options{Validation: 1000}, want: []string{"already has a validation split"},
		},
		"transparent": {
			change: func(f map[string][]byte) { f["test/dog/z.png"] = datafiles.Colour(t, color.NRGBA{A: 9}) },
			o:      data.Options{Height: 2, Width: 3},
			want:   []string{"1 image in", "test/dog/z.png", "--background white"},
		},
		"format":           {o: data.Options{Format: "tar"}, want: []string{`format "tar"`, "auto, idx"}},
		"wrong format":     {o: data.Options{Format: data.FormatCIFAR10}, want: []string{"data_batch_1.bin is missing"}},
		"resize":           {o: data.Options{Height: 3}, want: []string{"resize to 3×0"}},
		"resize too large": {o: data.Options{Height: 1 << 15, Width: 2}, want: []string{"resize to 32768×2"}},
		"validation":       {o: data.Options{Validation: 10_000}, want: []string{"less than all"}},
		"coarse":           {o: data.Options{Coarse: true}, want: []string{"coarse classes are CIFAR-100's"}},
	} {
		t.Run(name, func(t *testing.T) {
			files := datafiles.TwoClasses(t)
			if c.change != nil {
				c.change(files)
			}
			_, err := data.OpenWith(context.Background(), "animals", datafiles.Write(t, files), c.o)
			datafiles.CheckError(t, err, append(c.want, `data set "animals"`))
		})
	}
}

// TestFolderOptions brings grey and RGB images of two sizes to one kind, and
// leaves out what is broken.
func TestFolderOptions(t *testing.T) {
	files := datafiles.TwoClasses(t)
	files["train/dog/b.png"] = datafiles.Colour(t, color.NRGBA{10, 20, 30, 255})
	files["train/dog/c.png"] = []byte("text")
	files["train/dog/labels.csv"] = []byte("text")
	to := filepath.Join(t.TempDir(), "set")
	s, err := data.ImportFiles(t.Context(), "animals", datafiles.Write(t, files), to, data.Options{RGB: true, Height: 4, Width: 4, SkipBroken: true})
	if err != nil {
		t.Fatal(err)
	}
	if len(s.Skipped) != 1 || !strings.HasPrefix(s.Skipped[0], "train/dog/c.png (this is a text file") {
		t.Errorf("left out %q", s.Skipped)
	}
	set, err := data.Open("animals", to)
	if err != nil {
		t.Fatal(err)
	}
	if m := set.Manifest; m.Channels != 3 || m.Height != 4 || m.Width != 4 {
		t.Errorf("manifest %+v", m)
	}
	wantExamples(t, set.Train, 48, [][2]int{{0, 0}, {1, 0}, {2, 0}, {3, 1}, {30, 1}})
}
