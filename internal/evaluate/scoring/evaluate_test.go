package scoring

import (
	"cmp"
	"context"
	"fmt"
	"image/color"
	"iter"
	"reflect"
	"slices"
	"testing"

	"convoy/api"
	"convoy/infer"
	"convoy/internal/data/core"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
	"convoy/job"
)

// tallied counts examples with these labels and scores.
func tallied(form measure.Form, sets [][]int32, most int, thresholds []float32, labels []int32, scores ...[]float32) Evaluation {
	set := &core.Set{Manifest: core.Manifest{Train: 1, Test: len(labels) - 1}}
	examples, _ := selectionOf(set, All, 0) // it is not empty
	d := target.Decoder{Kind: target.OfForm(form), Thresholds: thresholds}
	c := newTally(d, labelling{truth: target.Table{Kind: d.Kind, Outputs: form.Classes, Sets: sets}}, examples, most)
	for i, label := range labels {
		c.add(i, label, 0, scores[i])
	}
	return c.finish(false)
}

func described(mistakes []Mistake) (list []string) {
	for _, m := range mistakes {
		list = append(list, fmt.Sprintf("%v %v %d %v %.2f", m.Position, m.Labels, m.Class, m.Missed, m.Probability))
	}
	return list
}

func TestTally(t *testing.T) {
	e := tallied(measure.Form{Classes: 7}, [][]int32{{0}, {1}, {2}}, 2, nil, []int32{2, 1, 0, 0, 0},
		[]float32{1, 3, 3, 0, 0, 0, 0},  // the first of equals answers
		[]float32{1, 3, 3, 0, 0, 0, 0},  // likewise, and is right
		[]float32{1, 3, 3, 2, 5, 2, 0},  // five are greater
		[]float32{1, 3, 3, 2, 5, 0, 0},  // four are
		[]float32{-9, 1, 1, 1, 1, 1, 1}, // the label is ruled out, but the answer is not confident
	)
	if got := fmt.Sprint(e.Correct, e.Top5, e.Confusion.Matrix(3)); got != "1 3 [[3 2 0] [0 0 0] [0 0 0]]" {
		t.Errorf("correct, top 5 and the matrix in groups of three classes: %s", got)
	}
	scores := e.Scores()
	if s := scores[1]; !reflect.DeepEqual(s, ClassScore{Class: 1, Examples: 1, Predicted: 3, Correct: 1, Precision: new(1.0 / 3), Recall: new(1.0)}) || scores[6].Recall != nil {
		t.Errorf("class 1 has %+v, and one without examples %+v", s, scores[6])
	}
	if got, want := described(e.Mistakes), []string{"{test 2} [0] 4 false 0.74", "{test 1} [0] 4 false 0.72"}; !slices.Equal(got, want) {
		t.Errorf("mistakes %q, want %q", got, want)
	}
}

// TestMarginsOrderAsProbabilities includes two answers whose order depends on the temperature, and two whose
// probabilities round to 1.
func TestMarginsOrderAsProbabilities(t *testing.T) {
	for _, d := range []target.Decoder{{Kind: target.One}, {Kind: target.One, Temperature: 4}} {
		var mistakes []Mistake
		for _, scores := range [][]float32{{-50, 1, 0.9}, {0, 3, 0}, {-50, 2, 0}, {0, 900, 0}, {0, 901, 0}} {
			mistakes = append(mistakes, wrongClass(d, 0, 1, scores))
		}
		ranked := (&ranking{most: len(mistakes), list: mistakes}).first()
		byProbability := func(a, b Mistake) int { return cmp.Compare(b.Probability, a.Probability) }
		if !slices.IsSortedFunc(ranked, byProbability) || ranked[0].Margin <= ranked[1].Margin {
			t.Errorf("temperature %v: %+v", d.Temperature, ranked)
		}
	}
}

func TestTallyOfSeveralLabels(t *testing.T) {
	e := tallied(measure.Form{Classes: 2, Layout: measure.Scores}, [][]int32{{}, {0, 1}}, 9, []float32{0, -3}, []int32{1, 0, 1},
		[]float32{2, -2}, // right only at the thresholds
		[]float32{1, -1},
		[]float32{-1.5, 4},
	)
	want := []string{"{test 0} [] 1 false 0.27", "{test 1} [0 1] 0 true 0.18", "{test 0} [] 0 false 0.73"}
	if got := described(e.Mistakes); !slices.Equal(got, want) || e.Correct != 0 || e.Confusion != nil {
		t.Errorf("%d correct; mistakes %q, want %q", e.Correct, got, want)
	}
}

// relabelled is some classes of colours in another order, in grey, and twice as large.
type relabelled struct{ colours }

func (r relabelled) Example(i int, pixels []byte) int {
	for k := range pixels {
		pixels[k] = byte(11 * i)
	}
	return i % 3
}

// flat is the examples of relabelled that the network knows, as it was trained on them.
type flat struct{ colours }

func (flat) Example(i int, pixels []byte) int {
	return []int{7, 2}[relabelled{}.Example(i/2*3+i%2, pixels)]
}

// TestOtherSet: another set gives the figures of the same images and classes in the network's form.
func TestOtherSet(t *testing.T) {
	own := colourful(t).Manifest
	tr := mustOpen(t, write(t, "lenet-relu", own))
	if err := tr.SetManifest(own); err != nil {
		t.Fatal(err)
	}
	evaluate := func(m core.Manifest, s core.Split) Evaluation {
		set, err := core.Import(m, s, s)
		if err != nil {
			t.Fatal(err)
		}
		e, err := tr.Evaluate(t.Context(), pool(t, 2), set, EvalOptions{Mistakes: 3})
		if err != nil {
			t.Fatal(err)
		}
		return e
	}
	want := evaluate(core.Manifest{Name: "same", Classes: 10, ClassNames: own.ClassNames, Channels: 3, Height: 32, Width: 32}, flat{8})
	got := evaluate(core.Manifest{Name: "other", Classes: 3, ClassNames: []string{"Colour H", "colour c", "new"}, Channels: 1, Height: 64, Width: 50}, relabelled{12})
	if got.LossSum != want.LossSum || !reflect.DeepEqual(got.Result, want.Result) || got.LeftOut != 4 || len(got.Notes) != 1 || len(got.Mistakes) != 3 {
		t.Fatalf("got %+v\nwant %+v", got, want)
	}
	for i, m := range want.Mistakes {
		if m.Index = m.Index/2*3 + m.Index%2; !reflect.DeepEqual(got.Mistakes[i], m) {
			t.Errorf("mistake %+v, want %+v", got.Mistakes[i], m)
		}
	}
}

func TestThresholdsAreThoseOfTheState(t *testing.T) {
	for step, want := range map[int][]float32{3: {3, 3}, 4: {3, 3}, 5: nil, 8: {7, 7}} {
		tr := &Network{Step: step, Recipe: job.Recipe{Data: job.Data{Val: 1, Target: job.TargetSeveral}}, outputs: outputs{names: []string{"a", "b"}}}
		tr.Digest[0] = byte(step - step/4) // every fourth step evaluates, and changes no state
		err := tr.ReadThresholds(t.Context(), func(_ context.Context, from uint64) iter.Seq2[*api.LedgerRow, error] {
			return func(yield func(*api.LedgerRow, error) bool) {
				for s := from; s < 12; s++ {
					row := &api.LedgerRow{Step: s, Validation: s%4 == 3, StateDigest: make([]byte, 32), Measured: &api.Measured{Thresholds: []float32{float32(s), float32(s)}}}
					if row.StateDigest[0] = byte(s - s/4); !yield(row, nil) {
						return
					}
				}
			}
		})
		if err != nil || !slices.Equal(tr.thresholds, want) {
			t.Errorf("state %d has thresholds %v, want %v; %v", step, tr.thresholds, want, err)
		}
	}
}

// With a plateau schedule, the state after a validation has another digest than the one that was validated.
func TestThresholdsAfterAValidationThatChangedTheDigest(t *testing.T) {
	tr := &Network{Step: 4, Recipe: job.Recipe{Data: job.Data{Val: 1, Target: job.TargetSeveral}}, outputs: outputs{names: []string{"a"}}}
	err := tr.ReadThresholds(t.Context(), func(context.Context, uint64) iter.Seq2[*api.LedgerRow, error] {
		return func(yield func(*api.LedgerRow, error) bool) {
			if yield(&api.LedgerRow{Step: 3, Validation: true, StateDigest: []byte{1}, Measured: &api.Measured{Thresholds: []float32{3}}}, nil) {
				yield(&api.LedgerRow{Step: 4, StateDigest: tr.Digest[:]}, nil)
			}
		}
	})
	if err != nil || !slices.Equal(tr.thresholds, []float32{3}) {
		t.Errorf("thresholds %v, %v", tr.thresholds, err)
	}
}

func TestLabelsAreNeverCutOff(t *testing.T) {
	m, scores := core.Manifest{Name: "four", Train: 64, Test: 1, Classes: 4, Channels: 1, Height: 28, Width: 28}, []float32{0, 2, 1, -4}
	tr := mustOpen(t, write(t, "lenet-relu", m, "input.normalize=unit"))
	tr.Recipe.Data.Target, tr.outputs = job.TargetSeveral, outputs{names: []string{"a", "b", "c", "d"}, thresholds: []float32{0, 3, 0, -5}}
	image, err := prepared(t, tr, save(t, "a.png", 1, 1, func(int, int) color.Color { return color.Black }), infer.Options{})
	if err != nil {
		t.Fatal(err)
	}
	image.Scores = scores
	list := image.Answer.Leading(1)
	var got []string
	for _, p := range list {
		got = append(got, fmt.Sprintf("%s %.2f %v", p.Name, p.Probability, p.Label))
	}
	if want := []string{"b 0.88 false", "c 0.73 true", "d 0.02 true"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	if s := graderOf(tr.Kind()).sample(tr, target.Value{Classes: []int32{2, 3}}, scores); s.Answer.Name != "c, d" || !s.Right {
		t.Errorf("the answer is %+v", s)
	}
}

func TestTwoClassesObeyTheirThreshold(t *testing.T) {
	e := tallied(target.One.Form(2), nil, 5, []float32{0, -2}, []int32{1, 1, 0}, []float32{1, 0}, []float32{0.5, 0}, []float32{1.5, 0})
	if got := fmt.Sprint(e.Correct, e.Confusion.Matrix(1), e.Mistakes[0].Class, e.Mistakes[0].Margin); got != "2 [[0 1] [0 2]] 1 0.5" {
		t.Errorf("correct answers, matrix, and the mistake's class and margin: %s", got)
	}
	means := [][]float64{{0.87, 0.89}, {0.13, 0.11}} // the threshold is a probability of 0.119
	if got := fmt.Sprint(e.groupAnswers(2, func(class int) []float64 { return means[class] })); got != "[[1] [0]]" {
		t.Errorf("the groups get %s", got)
	}
}
