package infer

import (
	"cmp"
	"slices"

	"convoy/internal/lists"
)

// An Answer is the result for one image. The caller owns its Scores.
type Answer struct {
	Image ImageInfo
	// Scores has the network's output for each class, the logits. They are not divided by a
	// calibrated model's temperature.
	Scores []float32
	// Unfamiliar is true if the image is far from the training images, and so probably of none of the
	// classes: its Distance is above Description.MaxDistance. If that is 0, both are zero.
	Unfamiliar bool
	Distance   float32

	classes *classes
}

// A Class is one class in an Answer.
type Class struct {
	Index       int // in Answer.Scores
	Name        string
	Score       float32
	Probability float64
	// In a multi-label model, a class is a Label of the image if its probability is above
	// Threshold. Otherwise both are zero.
	Label     bool
	Threshold float64
}

// Probabilities returns the softmax of the scores, or for a multi-label model the sigmoid of each.
// A calibrated model first divides the scores by its temperature.
func (a Answer) Probabilities() []float64 {
	if a.classes == nil {
		return nil
	}
	if !a.classes.multiLabel {
		return a.classes.temperature.Softmax(a.Scores)
	}
	return lists.Map(a.Scores, a.classes.temperature.Sigmoid)
}

// Best returns the most probable class. It is the zero Class for the Answer that comes with an error.
func (a Answer) Best() (best Class) {
	if top := a.Top(1); len(top) > 0 {
		best = top[0]
	}
	return best
}

// Top returns the n most probable classes, or all if there are fewer. The highest score comes
// first, and ties go to the lower index.
func (a Answer) Top(n int) []Class {
	return a.ranked(n, func(int) bool { return true })
}

// Labels returns the classes above their thresholds, in the order of Top. There may be none. For a
// single-label model it is Top(1).
func (a Answer) Labels() []Class {
	if a.classes == nil || !a.classes.multiLabel {
		return a.Top(1)
	}
	return a.ranked(len(a.Scores), a.isLabel)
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

func (a Answer) isLabel(i int) bool {
	return a.classes.multiLabel && a.Scores[i] > a.classes.thresholds[i]
}

// ranked returns the best n of the wanted classes.
func (a Answer) ranked(n int, wanted func(int) bool) []Class {
	p := a.Probabilities()
	order := make([]int, 0, len(p))
	for i := range p {
		if wanted(i) {
			order = append(order, i)
		}
	}
	slices.SortFunc(order, func(i, j int) int { return cmp.Or(cmp.Compare(a.Scores[j], a.Scores[i]), i-j) })
	list := make([]Class, max(0, min(n, len(order))))
	for k, i := range order[:len(list)] {
		list[k] = Class{Index: i, Name: a.classes.names[i], Score: a.Scores[i], Probability: p[i], Label: a.isLabel(i)}
		if a.classes.multiLabel {
			list[k].Threshold = a.classes.temperature.Sigmoid(a.classes.thresholds[i])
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
	// Evidence is a grid of Rows × Columns, row by row, over Image.Seen. A value says how much that
	// place adds to the class's score.
	Evidence      []float32
	Rows, Columns int
}
