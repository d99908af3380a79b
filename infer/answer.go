package infer

import (
	"cmp"
	"slices"

	"convoy/internal/target"
)

// An Answer is the result for one image. The caller owns its Scores.
type Answer struct {
	Image ImageInfo
	// Scores has the network's output for each class, the logits. They are not divided by a
	// calibrated model's temperature. A regression model's are standardised: see Values.
	Scores []float32
	// Unfamiliar is true if the image is far from the training images, and so probably of none of the
	// classes, or without meaningful Values: its Distance is above Description.MaxDistance. If that is 0,
	// both are zero.
	Unfamiliar bool
	Distance   float32

	outputs *outputs
}

// A Class is one class in an Answer.
type Class struct {
	Index       int // in Answer.Scores
	Name        string
	Score       float32
	Probability float64
	// In a model with Description.Thresholds, a class is a Label of the image if its probability is
	// above Threshold. Otherwise both are zero.
	Label     bool
	Threshold float64
}

// A Value is a regression model's prediction for one target.
type Value struct {
	Index int // in Answer.Scores
	Name  string
	Value float64 // in the units of the training data
	// OutOfRange is true if Value lies outside the target's entry of Description.Ranges, by more than a
	// quarter of the target's standard deviation. A negative count is an example. Value is never clipped.
	OutOfRange bool

	scale target.Scale
}

// Rounded writes the value for people. It ends at the third digit of the target's standard deviation.
func (v Value) Rounded() string { return v.scale.Format(v.Value) }

// Values returns a regression model's predictions, in the order of Description.Targets. It returns nil
// for other models.
func (a Answer) Values() (values []Value) {
	if a.outputs == nil {
		return nil
	}
	o := a.outputs
	for i, number := range o.Decode(a.Scores).Numbers {
		outOfRange := o.ranges != nil && o.Scales[i].IsOutside(o.ranges[i], number)
		values = append(values, Value{i, o.targets[i], number, outOfRange, o.Scales[i]})
	}
	return values
}

// Probabilities returns the softmax of the scores, or for a multi-label model the sigmoid of each.
// A calibrated model first divides the scores by its temperature. A regression model has none.
func (a Answer) Probabilities() []float64 {
	if a.outputs == nil {
		return nil
	}
	return a.outputs.Probabilities(a.Scores)
}

// Best returns the first class of Top. It is the zero Class for a regression model, and for the Answer
// that comes with an error.
func (a Answer) Best() (best Class) {
	if top := a.Top(1); len(top) > 0 {
		best = top[0]
	}
	return best
}

// Top returns the n most probable classes, or all if there are fewer. The highest score comes
// first, and ties go to the lower index. But a model of two classes with a decision threshold puts its
// decision first, even if that class is less probable.
func (a Answer) Top(n int) []Class {
	return a.ranked(n, func(int) bool { return true })
}

// Labels returns the classes above their thresholds, in the order of Top. There may be none. For a
// single-label model it is Top(1).
func (a Answer) Labels() []Class {
	if a.outputs == nil || a.outputs.cutoffs == nil {
		return a.Top(1)
	}
	return a.ranked(len(a.Scores), a.labelled())
}

// Leading returns Top(n), followed by all further Labels.
func (a Answer) Leading(n int) []Class {
	list := a.Top(n)
	for _, label := range a.Labels() {
		if !slices.ContainsFunc(list, func(c Class) bool { return c.Index == label.Index }) {
			list = append(list, label)
		}
	}
	return list
}

// labelled returns a function that reports whether the model answers a class.
func (a Answer) labelled() func(int) bool {
	labels := a.outputs.Decode(a.Scores).Classes
	return func(class int) bool {
		_, found := slices.BinarySearch(labels, int32(class))
		return found
	}
}

// ranked returns the best n of the wanted classes.
func (a Answer) ranked(n int, wanted func(int) bool) []Class {
	p := a.Probabilities()
	if len(p) == 0 {
		return []Class{}
	}
	o, isLabel := a.outputs, a.labelled()
	order := make([]int, 0, len(p))
	for i := range p {
		if wanted(i) {
			order = append(order, i)
		}
	}
	slices.SortFunc(order, func(i, j int) int {
		return cmp.Or(cmp.Compare(a.Scores[j]-o.offsets[j], a.Scores[i]-o.offsets[i]), i-j)
	})
	list := make([]Class, max(0, min(n, len(order))))
	for k, i := range order[:len(list)] {
		list[k] = Class{Index: i, Name: o.classes[i], Score: a.Scores[i], Probability: p[i]}
		if o.cutoffs != nil {
			list[k].Label, list[k].Threshold = isLabel(i), o.cutoffs[i]
		}
	}
	return list
}

// An Embedding has an image's features before the network's head: the input of its last layer with
// weights. Similar images have similar features.
type Embedding struct {
	Image    ImageInfo
	Features []float32
}

// An Explanation shows where the network looked. For networks that end in global average pooling and a
// linear layer it is the class activation map of Zhou et al., "Learning deep features for
// discriminative localization", 2016.
type Explanation struct {
	Answer
	Class Class // the class that is explained
	Value Value // replaces Class in a regression model
	// Evidence is a grid of Rows × Columns, row by row, over Image.Seen. A value says how much that
	// place adds to the class's score.
	Evidence      []float32
	Rows, Columns int
}
