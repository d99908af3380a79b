package prepare

import (
	"bytes"
	"context"
	"fmt"
	"image"
	"image/color"
	"image/jpeg"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/data/preprocess"
	"convoy/internal/job/card"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

// mixedPhotos returns 120 photos in two classes: JPEG and PNG, grey, transparent, long, and some too small
// to be reduced. tags.csv gives them several labels.
func mixedPhotos(t *testing.T) string {
	files, table := map[string][]byte{}, "file,labels\n"
	for i := range 120 {
		height, width := 40+i%7*9, 40+i%5*13
		switch i % 11 {
		case 0:
			height, width = 9, 12
		case 1:
			width *= 5
		}
		m, rings := image.NewNRGBA(image.Rect(0, 0, width, height)), datafiles.Rings(3, height, width)
		for at := range height * width {
			m.SetNRGBA(at%width, at/width, color.NRGBA{rings[at] + byte(i), rings[at+height*width], byte(2 * i), byte(255 - i%3*at%200)})
		}
		name, file := fmt.Sprintf("%c/%03d.png", 'a'+i%2, i), datafiles.PNG(t, m)
		if i%3 == 0 {
			var source image.Image = m
			if i%4 == 0 {
				source = &image.Gray{Pix: m.Pix[:height*width], Stride: width, Rect: m.Rect}
			}
			var b bytes.Buffer
			if err := jpeg.Encode(&b, source, nil); err != nil {
				t.Fatal(err)
			}
			name, file = strings.Replace(name, "png", "jpg", 1), b.Bytes()
		}
		files[name], table = file, table+name+","+[]string{"x", "y", "x;y"}[i%3]+"\n"
	}
	dir := datafiles.Write(t, files)
	if err := os.WriteFile(filepath.Join(dir, "..", "tags.csv"), []byte(table), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

func resolved(t *testing.T, o Opener, settings ...string) Job {
	t.Helper()
	f, err := job.ParseOverrides(append([]string{"model=resnet20", "input.resize=16", "input.fit=crop", "input.normalize=imagenet", "batch=8"}, settings...)...)
	if err != nil {
		t.Fatal(err)
	}
	j, err := o.Resolve(t.Context(), f)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(j.Close)
	return j
}

// differing counts the examples of a split whose input differs between the job's evaluation and a
// prediction from their file. It also returns the steps of the model's card.
func differing(t *testing.T, j Job, dir, split string) (n int, steps []string) {
	t.Helper()
	in, m := j.Recipe.Input, j.Set.Manifest
	mean, std, err := core.InputMoments(m, in)
	if err != nil {
		t.Fatal(err)
	}
	c := card.New(j.Recipe, 0, in, nil, mean, std)
	predicted, err := preprocess.ForFiles(c.Input, preprocess.Options{})
	names, errNames := j.Set.Files(split)
	evaluated, errEvaluated := data.NewPreparation(m, in, job.Augment{}, 0)
	if err != nil || errNames != nil || errEvaluated != nil || len(names) == 0 {
		t.Fatal(len(names), err, errNames, errEvaluated)
	}
	for i, name := range names {
		var (
			w      preprocess.Work
			fitted preprocess.Fitted
		)
		file, err := os.ReadFile(filepath.Join(dir, name))
		if err == nil {
			err = predicted.File(context.Background(), &w, &fitted, file)
		}
		if err != nil {
			t.Fatal(err)
		}
		got, want := make([]float32, evaluated.Len()), make([]float32, evaluated.Len())
		predicted.Floats(&w, want, fitted.Pixels)
		evaluated.Evaluate(j.Set.Split(split), []int{i}, got, make([]int32, 1))
		if !slices.Equal(got, want) {
			n++
		}
	}
	return n, c.Input.Steps()
}

func TestEvaluationsReadWhatPredictionsRead(t *testing.T) {
	dir, o := mixedPhotos(t), Opener{PhotoCache: t.TempDir()}
	tags := "data.labels=" + filepath.Join(dir, "..", "tags.csv")
	for _, settings := range [][]string{
		{"data.validation=0.2"},
		{"data.validation=0.2", "input.crop_pct=0.8", "input.filter=bicubic", "input.crop_rounding=down"},
		{"data.validation=0.2", "input.fit=pad", "input.resize=16x24", "input.pad=2", "data.background=black"},
		{"data.validation=0.2", "input.fit=squash", "input.order=bgr"},
		{"data.validation=0.2", "input.photos=reduced"},
		{tags}, // whose validation split is set aside after the files were read
	} {
		j := resolved(t, o, append(settings, "data.dir="+dir)...)
		for _, split := range []string{data.Val, data.Test} {
			n, steps := differing(t, j, dir, split)
			if n > 0 || slices.Contains(steps, "reduce") != slices.Contains(settings, "input.photos=reduced") {
				t.Errorf("%q: %d %s examples differ, with the steps %q", settings, n, split, steps)
			}
		}
		again, err := job.Parse(j.File.YAML(), "job.yaml")
		if err != nil {
			t.Fatal(err)
		}
		same, err := Opener{}.Resolve(t.Context(), again)
		if err != nil {
			t.Fatal(err)
		}
		if same.Recipe.Hash() != j.Recipe.Hash() {
			t.Errorf("%q: the job's own file gives\n%s\nwant\n%s", settings, same.Recipe.Canonical(), j.Recipe.Canonical())
		}
		same.Close()
	}
}

// The weights depend only on the training examples.
func TestOriginalsChangeNoTrainingExample(t *testing.T) {
	dir := mixedPhotos(t)
	now, was := resolved(t, Opener{}, "data.dir="+dir), resolved(t, Opener{}, "data.dir="+dir, "input.photos=reduced")
	heldOut := func(s data.Shard) bool { return s.Split != data.Train }
	a, b := now.Set.Manifest, was.Set.Manifest
	if !slices.Equal(slices.DeleteFunc(slices.Clone(a.Shards), heldOut), slices.DeleteFunc(slices.Clone(b.Shards), heldOut)) || !slices.Equal(a.PixelSums, b.PixelSums) {
		t.Error("the training examples differ")
	}
	if n, _ := differing(t, now, dir, data.Train); n == 0 {
		t.Error("reducing these photos changes none, so the test shows nothing")
	}
	record := strings.ReplaceAll(string(was.File.YAML()), "photos: reduced", "") // as earlier releases write it
	f, err := job.Parse([]byte(record), "job.yaml")
	if err != nil || f.ReadsOriginals() {
		t.Errorf("a record without input.photos reads originals, error %v:\n%s", err, record)
	}
}

func TestFittedPhotosAreStillDuplicates(t *testing.T) {
	files := map[string][]byte{}
	for i, name := range []string{"train/a/1", "train/a/2", "train/b/1", "train/b/2", "test/a/1", "test/b/1"} {
		height, width := 50+i%4, 60 // the test images repeat the first two
		files[name+".png"] = datafiles.PNG(t, &image.Gray{Pix: datafiles.Rings(1, height, width), Stride: width, Rect: image.Rect(0, 0, width, height)})
	}
	set := resolved(t, Opener{}, "data.dir="+datafiles.Write(t, files), "data.copies=ignore", "batch=2", "micro_batches=1").Set
	if set.Duplicates.Test != 2 || set.Manifest.Fitted == "" {
		t.Errorf("%d duplicates in a set that is fitted to %q, want 2", set.Duplicates.Test, set.Manifest.Fitted)
	}
}

func TestImportsForAJob(t *testing.T) {
	dir := mixedPhotos(t)
	own := resolved(t, Opener{}, "data.dir="+dir, "data.name=set")
	options, err := Opener{}.ForImport(t.Context(), own.File, data.Options{})
	imported := filepath.Join(t.TempDir(), "set")
	if err == nil {
		_, err = data.ImportFiles(t.Context(), "set", dir, imported, options)
	}
	if err != nil {
		t.Fatal(err)
	}
	noted := func(j Job) bool {
		return slices.ContainsFunc(j.Set.Notes, func(note string) bool { return strings.Contains(note, "data import FOLDER --job") })
	}
	if j := resolved(t, Opener{}, "data.dir="+imported); j.Recipe.Hash() != own.Recipe.Hash() || noted(j) {
		t.Errorf("the import gives another recipe than the folder, or the notes %q", j.Set.Notes)
	}
	divided := resolved(t, Opener{}, "data.dir="+imported, "data.validation=0.2")
	if n, _ := differing(t, divided, dir, data.Test); n > 0 {
		t.Errorf("%d test examples differ once a validation split is set aside", n)
	}
	other := resolved(t, Opener{}, "data.dir="+imported, "input.filter=bicubic")
	if _, steps := differing(t, other, dir, data.Test); !noted(other) || slices.Contains(steps, "reduce") {
		t.Errorf("another input has the steps %q and the notes %q", steps, other.Set.Notes)
	}
}

// Only photos are decoded as by Pillow. Other files give the same pixels either way.
func TestSmallJPEGsArePhotos(t *testing.T) {
	for _, c := range []struct {
		ending, photos string
		want           bool
	}{{"jpg", "original", true}, {"jpg", "reduced", false}, {"png", "original", false}} {
		files := map[string][]byte{}
		for i := range 20 {
			m := &image.RGBA{Pix: datafiles.Noise(4*64 + i)[i:], Stride: 4 * 8, Rect: image.Rect(0, 0, 8, 8)}
			var b bytes.Buffer
			if err := jpeg.Encode(&b, m, nil); err != nil {
				t.Fatal(err)
			}
			files[fmt.Sprintf("%d/%d.%s", i%2, i, c.ending)] = map[string][]byte{"jpg": b.Bytes(), "png": datafiles.PNG(t, m)}[c.ending]
		}
		dir := datafiles.Write(t, files)
		j := resolved(t, Opener{}, "data.dir="+dir, "input.photos="+c.photos)
		n, steps := differing(t, j, dir, data.Test)
		if j.Set.Manifest.HasPhotos() != c.want || slices.Contains(steps, "stored") == c.want || n > 0 {
			t.Errorf("%+v: the steps are %q, and %d test examples differ", c, steps, n)
		}
	}
}
