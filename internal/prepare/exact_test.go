package prepare

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"image"
	"image/color"
	"image/jpeg"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/numeric/rng"
	"convoy/internal/test/datafiles"
	"convoy/internal/text"
	"convoy/job"
)

// A script describes an examples file with noise, which no lossy step keeps. Its first two images are equal.
type script struct {
	train, test                   [2]int // height and width
	trained                       int    // the number of training examples; 4 test examples follow
	inexact, grey, paths, several bool
}

func (s script) image(i int) (m *image.NRGBA, planes []byte) {
	size := s.train
	if i >= s.trained {
		size = s.test
	}
	n, random := size[0]*size[1], rng.At(1, rng.Digits, uint64(max(i, 1)), 0)
	m, planes = image.NewNRGBA(image.Rect(0, 0, size[1], size[0])), make([]byte, 3*n)
	for at := range planes {
		planes[at] = byte(random.Uint32())
	}
	for at := range n {
		m.SetNRGBA(at%size[1], at/size[1], color.NRGBA{planes[at], planes[n+at], planes[2*n+at], 255})
	}
	return m, planes
}

// write returns the file's path. Each image also lies beside it, under its example's name.
func (s script) write(t *testing.T) string {
	dir := t.TempDir()
	save := func(name string, content []byte) string {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	content := []byte("Convoy examples\n")
	index := fmt.Appendf(nil, `{"count": %d, "classes": 2, "rgb": %t, "exact": %t}`+"\n", s.trained+4, !s.grey, !s.inexact)
	for i := range s.trained + 4 {
		m, _ := s.image(i)
		name, file, split, path := fmt.Sprint("item", i), datafiles.PNG(t, m), data.Train, ""
		save(name, file)
		if i >= s.trained {
			split = data.Test
		} else if s.paths {
			var b bytes.Buffer
			if err := jpeg.Encode(&b, m, nil); err != nil {
				t.Fatal(err)
			}
			path, file = save(name, b.Bytes()), nil
		}
		labels := cmp.Or(text.If(s.several && i%3 == 0, "0, 1"), fmt.Sprint(1-i%2))
		index = fmt.Appendf(index, `{"name": %q, "split": %q, "labels": [%s], "path": %q, "offset": %d, "size": %d}`+"\n", name, split, labels, path, len(content), len(file))
		content = append(content, file...)
	}
	return save("script.convoy-examples", binary.LittleEndian.AppendUint64(append(content, index...), uint64(len(content))))
}

func TestExactSets(t *testing.T) {
	small, large := [2]int{20, 27}, [2]int{130, 150}
	for _, c := range []struct {
		script
		photos bool
		golden string
	}{
		{script{train: large, test: large, trained: 4}, false, "45a3115062a2"},
		{script{train: large, test: small, trained: 4}, true, "a09f0ddce34b"},
		{script{train: large, test: small, trained: 4, paths: true}, true, ""}, // image/jpeg may change
		{script{train: large, test: small, trained: 4, paths: true, grey: true}, true, ""},
		{script{train: small, test: small, trained: 100, several: true}, false, "9a9b19db3545"},
	} {
		path := c.write(t)
		j := resolved(t, Opener{}, "data.dir="+path, "input.crop_pct=0.8", "data.side=40")
		m := j.Set.Manifest
		if m.HasPhotos() != c.photos || m.Train != c.trained || (m.Channels == 1) != c.grey || !strings.HasPrefix(j.Recipe.Data.Manifest, c.golden) {
			t.Errorf("%+v gives %+v: digest %.12s, want %s", c.script, j.Recipe.Data, j.Recipe.Data.Manifest, c.golden)
		}
		for i := range m.Train {
			var stored core.Photo
			core.ReadImage(j.Set, j.Set.Train, i, &stored)
			if c.paths && stored.Height != 40 {
				t.Errorf("%+v: photo %d has %d rows, want data.side", c.script, i, stored.Height)
			}
			if _, want := c.image(i); !bytes.Equal(stored.Pixels, want) && !c.paths {
				t.Errorf("%+v: image %d has changed", c.script, i)
			}
		}
		n, steps := differing(t, j, filepath.Dir(path), data.Test)
		if n > 0 || strings.Join(steps, " ") != "orient background channels fit normalize" || j.Recipe.Data.IsDigitSet() {
			t.Errorf("%+v: %d predictions differ, with the steps %q", c.script, n, steps)
		}
		checkRecognised(t, j, path)
	}
}

// checkRecognised reads a job's files as an evaluation does.
func checkRecognised(t *testing.T, j Job, path string) {
	t.Helper()
	again, err := Opener{}.ForRecipe(t.Context(), job.Source{Dir: path}, j.Recipe)
	if err != nil {
		t.Fatal(err)
	}
	if err := again.Close(); err != nil || !scoring.SameSet(again.Manifest, j.Recipe.Data) {
		t.Errorf("an evaluation reads %+v, want %+v (%v)", again.Manifest.ForRecipe(), j.Recipe.Data, err)
	}
}

func TestOtherPhotosAreEvaluatedAsPredicted(t *testing.T) {
	dir := mixedPhotos(t)
	for _, inexact := range []bool{true, false} {
		j := resolved(t, Opener{}, "data.dir="+script{train: [2]int{12, 12}, test: [2]int{12, 12}, trained: 4, inexact: inexact}.write(t))
		var err error
		if j.Set, err = (Opener{}).ForRecipe(t.Context(), job.Source{Dir: dir}, j.Recipe); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(j.Close)
		j.Recipe.Input = scoring.AsPredicted(j.Recipe.Input, j.Recipe.Data)
		if n, steps := differing(t, j, dir, data.Test); n > 0 || slices.Contains(steps, "stored") != inexact {
			t.Errorf("%d photos differ, with the steps %q", n, steps)
		}
	}
}

func TestSequentialSamplingKeepsTheOrder(t *testing.T) {
	path := script{train: [2]int{16, 16}, test: [2]int{16, 16}, trained: 4, inexact: true}.write(t)
	for sampling, want := range map[string]string{"uniform": "item1 item3 item0 item2", "sequential": "item0 item1 item2 item3"} {
		j := resolved(t, Opener{}, "data.dir="+path, "sampling="+sampling)
		if names, err := j.Set.Files(data.Train); err != nil || strings.Join(names, " ") != want {
			t.Errorf("sampling %s has %q (%v), want %s", sampling, names, err, want)
		}
		checkRecognised(t, j, path)
	}
}

func TestExpectedItems(t *testing.T) {
	s := script{train: [2]int{6, 8}, test: [2]int{6, 8}, trained: 12}
	path := s.write(t)
	table := filepath.Join(datafiles.Write(t, map[string][]byte{"changes.csv": []byte("file,label,exclude\nitem2,0,\nitem3,,yes\n")}), "changes.csv")
	const logit = "model.layers=[{type: flatten}, {type: linear, out: 1}]"
	for _, c := range []struct {
		settings []string
		change   func(*Expected)
		want     string
	}{
		{settings: []string{"data.validation=0.5"}},
		{settings: []string{"data.corrections=" + table}},
		{settings: []string{logit}},
		{change: func(e *Expected) { e.Values, e.Label = nil, []float64{0, 1} }},
		{settings: []string{logit, "positive=0"}, want: "item0 has the label [1] in the script, but the network would learn [0]"},
		{settings: []string{"input.resize=9"}, want: "item0 has the shape 3×6×8 in the script, but the network would get 3×9×9"},
		{settings: []string{"input.order=bgr"}, want: "item0 has the value"},
		{change: func(e *Expected) { binary.LittleEndian.PutUint32(e.Values[4*(48+16+3):], math.MaxUint32) }, want: "item4 has the value NaN at [1, 2, 3]"},
		{change: func(e *Expected) { e.Label[0] = 0 }, want: "item4 has the label [0]"},
		{change: func(e *Expected) { e.Name = "other" }, want: "other is not among"},
	} {
		items := make([]Expected, s.trained)
		for i := range items {
			items[i] = Expected{Name: fmt.Sprint("item", i), Split: data.Train, Shape: [3]int{3, 6, 8}, Tolerance: 1e-6, Label: []float64{float64(1 - i%2)}}
			_, pixels := s.image(i)
			for _, v := range pixels {
				items[i].Values = binary.LittleEndian.AppendUint32(items[i].Values, math.Float32bits(float32(v)/255))
			}
		}
		if c.change != nil {
			c.change(&items[4])
		}
		f, err := job.ParseOverrides(append([]string{"model.layers=[{type: flatten}, {type: linear, out: 2}]", "data.dir=" + path}, c.settings...)...)
		if err != nil {
			t.Fatal(err)
		}
		j, err := Opener{}.Job(Expecting(t.Context(), items), f)
		j.Close()
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%q: %v, want %q", c.settings, err, c.want)
		}
	}
}
