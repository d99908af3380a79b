package scoring_test

import (
	"errors"
	"fmt"
	"image"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"convoy/internal/evaluate/crossval"
	"convoy/internal/formats/picture"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
)

func example(file string, label int32, logits ...float32) crossval.Example {
	return crossval.Example{File: file, Labels: []int32{label}, Logits: logits}
}

// pets has right predictions, and then the given ones.
func pets(right int, more ...crossval.Example) crossval.Predictions {
	p := crossval.Predictions{Classes: []string{"cat", "dog", "=fox"}}
	for i := range right {
		logits := make([]float32, 3)
		logits[i%3] = 6
		p.Examples = append(p.Examples, example(fmt.Sprint(i, ".png"), int32(i%3), logits...))
	}
	p.Examples = append(p.Examples, more...)
	return p
}

func TestCheck(t *testing.T) {
	if err := pets(3).Check(); err != nil {
		t.Error(err)
	}
	for want, p := range map[string]crossval.Predictions{
		"0 examples":     pets(0),
		"2 logits":       pets(1, example("", 0, 1, 2)),
		"not finite":     pets(1, example("", 0, 1, 2, float32(math.NaN()))),
		"0 labels":       pets(1, crossval.Example{Logits: []float32{1, 2, 3}}),
		"none of the 3 ": pets(1, example("", 3, 1, 2, 3)),
	} {
		if err := p.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

func TestPooled(t *testing.T) {
	r := pets(9, example("", 0, 0, 1, 0)).Pooled()
	if r.Examples != 10 || r.Correct != 9 || r.Accuracy != 0.9 || r.Low >= 0.9 || r.High <= 0.9 {
		t.Errorf("%+v", r)
	}
	if want := (measure.Value{Name: measure.BalancedAccuracy, Value: 2.75 / 3}); r.Values()[0] != want {
		t.Errorf("%v, want %v", r.Values()[0], want)
	}
}

func TestTheIntervalAllowsForOverlappingFolds(t *testing.T) {
	p := pets(81, slices.Repeat([]crossval.Example{example("", 0, 0, 1, 0)}, 9)...)
	for i := range p.Examples {
		p.Examples[i].Fold = i % 5
	}
	low, high := measure.Wilson(0.9, 90/2.25)
	if r := p.Pooled(); math.Abs(r.Low-low)+math.Abs(r.High-high) > 1e-9 {
		t.Errorf("%+v, want %v to %v", r, low, high)
	}
}

// Each group is easy or hard as a whole, as a patient's images are. Their mean accuracy is 80 %.
func TestTheIntervalHoldsWithGroups(t *testing.T) {
	const sets, size = 200, 30
	random := rand.New(rand.NewPCG(1, 2))
	for _, groups := range []int{5, 20} {
		held := 0
		for range sets {
			p := pets(0)
			for g := range groups {
				accuracy := 1 - math.Pow(random.Float64(), 4)
				for range size {
					e := crossval.Example{Group: fmt.Sprint(g), Fold: g % 5, Labels: []int32{0}, Logits: []float32{1, 0, 0}}
					if random.Float64() > accuracy {
						e.Labels[0] = 1
					}
					p.Examples = append(p.Examples, e)
				}
			}
			if r := p.Pooled(); r.Low <= 0.8 && 0.8 <= r.High {
				held++
			}
		}
		if held < sets*90/100 {
			t.Errorf("%d groups: %d of %d intervals hold the accuracy", groups, held, sets)
		}
	}
}

func TestAPerfectResultCountsGroups(t *testing.T) {
	p := pets(300)
	alone := p.Pooled()
	for i := range p.Examples {
		p.Examples[i].Group = fmt.Sprint(i % 10)
	}
	if r := p.Pooled(); alone.Low < 0.95 || r.Low > 0.7 || r.High < 0.999 {
		t.Errorf("%+v alone, and %+v in ten groups", alone, r)
	}
}

func listed(suspects []crossval.Suspect) (rows []string) {
	for _, s := range suspects {
		rows = append(rows, fmt.Sprint(s.File, s.Label, s.Suggested))
	}
	return rows
}

func TestSuspects(t *testing.T) {
	if got := pets(30).Suspects(); got != nil {
		t.Errorf("a clean set has the suspects %v", got)
	}
	got := listed(pets(30, example("likely", 0, 0, 5, 0), example("hard", 0, 3, 3.1, 0), example("sure", 1, 0, 0, 9)).Suspects())
	if want := []string{"sure[dog] [=fox]", "likely[cat] [dog]"}; !reflect.DeepEqual(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestMultiLabel(t *testing.T) {
	p := crossval.Predictions{Classes: []string{"sea", "ship"}, Decoder: target.Decoder{Kind: target.Several}}
	for range 30 {
		p.Examples = append(p.Examples, crossval.Example{Labels: []int32{0}, Logits: []float32{6, -6}})
	}
	p.Examples = append(p.Examples,
		crossval.Example{File: "missing", Labels: []int32{0}, Logits: []float32{6, 5}},
		crossval.Example{File: "extra", Labels: []int32{1}, Logits: []float32{-6, -8}})
	if got, want := listed(p.Suspects()), []string{"extra[ship] []", "missing[sea] [sea ship]"}; !reflect.DeepEqual(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	if r := p.Pooled(); r.Correct != 30 || r.Values()[0].Name != measure.MeanAP {
		t.Errorf("%+v", r)
	}
}

func grey(examples []int, _ int) (images []image.Image, _ error) {
	for range examples {
		images = append(images, image.NewGray(image.Rect(0, 0, 8, 8)))
	}
	return images, nil
}

func TestWriteSuspects(t *testing.T) {
	const heading = "file,label,suggested,score\n"
	for want, suspects := range map[string][]crossval.Suspect{
		heading: nil,
		heading + "\"./=a,b.png\",cat,'=fox,0.5000\n": {{File: "=a,b.png", Label: []string{"cat"}, Suggested: []string{"=fox"}, Score: 0.5}},
	} {
		dir := t.TempDir()
		if err := pets(3).WriteSuspects(dir, suspects, grey); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(filepath.Join(dir, crossval.SuspectsTable)); err != nil || string(got) != want {
			t.Errorf("%q, %v; want %q", got, err, want)
		}
		if png, err := os.ReadFile(filepath.Join(dir, crossval.SuspectsPicture)); err != nil || !picture.Drew(strings.NewReader(string(png))) {
			t.Errorf("no picture: %v", err)
		}
	}
}

func TestNothingIsWrittenWithoutTheImages(t *testing.T) {
	dir, lost := t.TempDir(), errors.New("lost")
	err := pets(3).WriteSuspects(dir, []crossval.Suspect{{}}, func([]int, int) ([]image.Image, error) { return nil, lost })
	if files, _ := os.ReadDir(dir); !errors.Is(err, lost) || len(files) > 0 {
		t.Errorf("error %v, files %v", err, files)
	}
}

func TestWriteLabels(t *testing.T) {
	all := []crossval.Labelled{{File: "a.png", Split: "train", Label: []string{"cat"}}, {File: "b.png", Split: "train", Label: []string{"cat", "dog"}}, {File: "c.png", Split: "train", Label: nil}, {File: "d.png", Split: "test", Label: []string{"dog"}}}
	for separator, cells := range map[string]string{"": "cat|dog", "space": "cat dog", ",": `"cat,dog"`, "none": "cat,train\nb.png,dog"} {
		dir := t.TempDir()
		// The second table, as from a resumed run, must not replace the first.
		if err := errors.Join(crossval.WriteLabels(dir, all, separator), crossval.WriteLabels(dir, nil, separator)); err != nil {
			t.Fatal(err)
		}
		want := "file,label,split\na.png,cat,train\nb.png," + cells + ",train\nc.png,,train\nd.png,dog,test\n"
		if got, err := os.ReadFile(filepath.Join(dir, crossval.LabelTable)); err != nil || string(got) != want {
			t.Errorf("separator %q: %q, %v; want %q", separator, got, err, want)
		}
	}
}
