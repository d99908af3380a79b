// Package target owns what a network learns to say about an image. Each Kind has one file, which
// names its losses and metrics, decodes its outputs, and lists what it cannot be combined with. fastai
// divides its targets in the same way.
//
// Other packages ask a Kind instead of comparing it. Where each kind needs code of its own, such as
// the text of an evaluation, Choose selects that code once. test/archtest limits those places.
//
//	target.go   Kind
//	feature.go  what a kind can be combined with
//	metric.go   the metrics, with their direction and format
//	table.go    what the label of an example stands for
//	decoder.go  how a network's outputs become an answer
//	cells.go    how people type numbers
//	scale.go    how numbers are standardised and printed
package target

import (
	"fmt"

	"convoy/internal/numeric/measure"
)

// Kind is a kind of target, as manifests and recipes name it. Check one that comes from outside: the
// other methods treat an unknown kind like One.
type Kind string

// These are the kinds.
const (
	One     Kind = ""        // one class for each image
	Several Kind = "several" // any number of classes: multi-label
	Numbers Kind = "numbers" // a number for each output: regression
)

// Kinds lists all kinds.
var Kinds = []Kind{One, Several, Numbers}

// traits are all that differs between the kinds.
type traits struct {
	adjective  string
	nouns      [2]string // for one output, and for more
	minOutputs int
	maxOutputs int
	activation string
	losses     []string
	metrics    []string  // in the order of Metrics
	offered    []string  // in place of a metric that the kind lacks
	leading    [2]string // for one output, and for more
	layout     measure.Layout
	lacks      map[Feature]string // with the remedy
	coder
}

// A coder converts between labels, outputs and answers. Table and Decoder describe its methods.
type coder interface {
	labels(Table) int
	value(t Table, label int) Value
	add(*Table, Value) (label int)
	probabilities(d Decoder, scores []float32) []float64
	decode(d Decoder, scores []float32) Value
	put(d Decoder, row []float32, truth Value, scores []float32)
}

func (k Kind) traits() *traits { return Choose(k, &oneTraits, &severalTraits, &numbersTraits) }

// Choose returns the value for a kind. A new kind adds a parameter, so no caller can forget it.
func Choose[T any](k Kind, one, several, numbers T) T {
	switch k {
	case Several:
		return several
	case Numbers:
		return numbers
	}
	return one
}

// Check returns an error if this program does not know the kind.
func (k Kind) Check() error {
	if k != One && k.traits() == &oneTraits {
		return fmt.Errorf("targets of the type %.80q, which this program does not know: run the same release everywhere", string(k))
	}
	return nil
}

// Adjective returns the word that stands before "data" or "model", such as "multi-label".
func (k Kind) Adjective() string { return k.traits().adjective }

// Noun returns what n outputs stand for, such as "classes".
func (k Kind) Noun(n int) string { return byNumber(n, k.traits().nouns) }

func byNumber(n int, words [2]string) string {
	if n == 1 {
		return words[0]
	}
	return words[1]
}

// MinOutputs returns the least number of outputs with which a job can train.
func (k Kind) MinOutputs() int { return k.traits().minOutputs }

// MaxOutputs returns the greatest number of outputs.
func (k Kind) MaxOutputs() int { return k.traits().maxOutputs }

// Activation names the function that turns outputs into an answer, as a model's metadata does.
func (k Kind) Activation() string { return k.traits().activation }

// These are the losses, as job files name them.
const (
	CrossEntropy       = "cross-entropy"
	SquaredDistance    = "squared-distance"
	RBF                = "rbf"
	BinaryCrossEntropy = "binary-cross-entropy"
	SquaredError       = "squared-error"
	AbsoluteError      = "absolute-error"
	Huber              = "huber"
)

// Losses returns the losses that suit the kind. The first is the default, unless the kind has OwnLoss.
func (k Kind) Losses() []string { return k.traits().losses }

// Form returns the layout of an evaluation's answers.
func (k Kind) Form(outputs int) measure.Form {
	return measure.Form{Classes: outputs, Layout: k.traits().layout}
}

// Stored returns the kind of a model or of its predictions, whose files have a flag and scales in place of a name.
func Stored(multiLabel bool, scales []Scale) Kind {
	switch {
	case multiLabel:
		return Several
	case scales != nil:
		return Numbers
	}
	return One
}

// OfForm returns the kind whose answers have a form.
func OfForm(f measure.Form) Kind {
	k, _ := Find(func(k Kind) bool { return k.Form(f.Classes) == f })
	return k
}

// Find returns the first kind that matches. Without one it returns One and false.
func Find(matches func(Kind) bool) (Kind, bool) {
	for _, k := range Kinds {
		if matches(k) {
			return k, true
		}
	}
	return One, false
}
