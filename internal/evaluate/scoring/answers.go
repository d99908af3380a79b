package scoring

import (
	"cmp"
	"context"
	"slices"

	"convoy/internal/data/core"
	"convoy/internal/notice"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/measure"
	"convoy/internal/system/failure"
	"convoy/kernels"
)

// An Answer is what a network says about one example.
type Answer struct {
	Label   int32   // the example's, in its data set
	Classes []int32 // those that the network predicts
	Right   bool    // they are exactly the example's classes
}

// Answers are those of a network for some examples of a data set.
type Answers struct {
	List []Answer
	// Result counts them by the network's classes. It has no average precision.
	Result measure.Result
	Notes  notice.List // for the user, such as how the classes were matched

	classes []int32 // the network's for each class of the set; may be unknown
}

// Knows reports whether the network has a class of the data set.
func (a Answers) Knows(class int) bool { return a.classes[class] != unknown }

// InSet returns the class of the data set for one of the network's, or -1 if the set lacks it.
func (a Answers) InSet(class int) int { return slices.Index(a.classes, int32(class)) }

// Predicts reports whether the answer for example i includes a class of the data set.
func (a Answers) Predicts(i int, class int32) bool {
	return slices.Contains(a.List[i].Classes, a.classes[class])
}

// PredictedAs counts the answers that include a class of the data set.
func (a Answers) PredictedAs(class int) int {
	if !a.Knows(class) {
		return 0
	}
	return a.Result.ByClass[a.classes[class]].Predicted
}

// Answer classifies examples of a set, as Evaluate does. But it leaves none out: an example of a class
// that the network lacks gets a wrong answer. Of o it reads Only, AtOnce, HeldOut and Progress.
func (t *Network) Answer(ctx context.Context, pool *kernels.Pool, set *core.Set, o EvalOptions) (Answers, error) {
	m := core.AmendedManifest(set)
	if err := cmp.Or(t.converts(m), t.Suits(m)); err != nil {
		return Answers{}, failure.Usage(err)
	}
	table, err := core.TargetsOf(ctx, set)
	if err != nil {
		return Answers{}, err
	}
	found, err := t.match(m)
	if err != nil && t.KnowsNames() { // it has none of the classes
		found.classes = slices.Repeat([]int32{unknown}, m.Classes)
	} else if err != nil {
		return Answers{}, failure.Usage(err)
	}
	a := Answers{classes: found.classes, Result: measure.Result{ByClass: make([]measure.Class, t.Net.Classes())}}
	if found.byPosition || found.byValue {
		a.Notes = t.matchNotes(m, labelling{match: found})[:1]
	}
	unchanged := labelling{labels: sameLabels(table), read: make([]int, table.Len())}
	var scores []float32
	pass, classes := t.inference(t.Net, pool), t.Net.Classes()
	examples := selection{set: set}.of(o.Only)
	err = t.blocks(ctx, pool, examples, unchanged, o, func(b block) error {
		scores = floats.Grown(scores, len(b.labels)*classes)
		b.score(pass, examples, o.HeldOut, scores)
		for k, label := range b.labels {
			predicted, truth := t.Decoder().Decode(scores[k*classes:][:classes]).Classes, a.translated(m.ClassesOf(int(label)))
			a.List = append(a.List, Answer{label, predicted, slices.Equal(predicted, truth)})
			countAnswer(a.Result.ByClass, slices.DeleteFunc(truth, func(class int32) bool { return class == unknown }), predicted)
		}
		return nil
	})
	return a, err
}

// translated returns the network's classes for some of the data set, in ascending order.
func (a Answers) translated(classes []int32) (own []int32) {
	for _, class := range classes {
		own = append(own, a.classes[class])
	}
	slices.Sort(own)
	return slices.Compact(own)
}
