// Package transform reads, checks and writes the steps of the job key augment.transforms. Their
// parameters and defaults are torchvision's. Package internal/data/augment computes their pixels.
//
// A job holds its list as canonical text, because job.Augment must be comparable. The text is YAML in
// one line, and leaves defaults out. It enters the recipe's hash, so neither a default nor the order
// of the parameters in types.go may change. A new type, parameter or choice needs a log version in
// job/log_version.go.
package transform

import (
	"slices"
	"strings"

	"convoy/internal/lists"
)

// A List has steps that apply one after the other.
type List []Step

// A Range has the lowest and the highest value of a uniform distribution.
type Range [2]float64

// A Step has the parameters of its type, with their defaults. Types describes them.
type Step struct {
	Type string
	P    float64

	Height, Width int    // of the result, or of a box
	Shorter       bool   // Height and Width are the length of the shorter side
	Padding       [4]int // left, top, right, bottom
	PadIfNeeded   bool
	PaddingMode   string
	Filter        string
	Fill, Noise   []float64 // one value for all channels, or one for each

	Degrees, Shear, ShearY Range
	Scale, ScaleY, Ratio   Range      // ScaleY is zero if Scale applies to both axes
	Translate              [2]float64 // x, y
	Center                 []float64  // x, y; nil for the image's centre
	Expand                 bool
	Distortion             float64

	Brightness, Contrast, Saturation, Hue Range
	Gain, Offset, Gamma, Sigma            Range
	Kernel                                [2]float64 // x, y

	Amount                Range // the step's magnitude, or its only parameter
	Count                 Range // of turns or holes
	HoleHeight, HoleWidth Range
	Name                  string // one of Operations
	Ops, Bins             int

	Steps   List
	Weights []float64

	text    string
	written map[string]string // see Written
}

// Written returns the parameters that the step's canonical text names, each with the text of its value.
// Parameters that have their default are left out. Do not change the result.
func (s Step) Written() map[string]string { return s.written }

// String returns the step's canonical text.
func (s Step) String() string { return s.text }

// String returns the list's canonical text, which is "" if it has no steps.
func (l List) String() string {
	if len(l) == 0 {
		return ""
	}
	return bracketed(lists.Map(l, Step.String))
}

func bracketed(items []string) string { return "[" + strings.Join(items, ", ") + "]" }

// Flat returns the steps and all steps inside them.
func (l List) Flat() (all List) {
	for _, s := range l {
		all = append(append(all, s), s.Steps.Flat()...)
	}
	return all
}

// Mirrors reports whether the list with this text flips some images horizontally.
func Mirrors(text string) bool {
	l, _ := Parse(text) // an invalid list never runs
	return slices.ContainsFunc(l.Flat(), func(s Step) bool { return s.Type == "horizontal_flip" && s.P > 0 })
}
