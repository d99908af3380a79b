package job

import (
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/goccy/go-yaml/ast"

	"convoy/internal/text"
)

// Reduction says how a set's photos were reduced when they were read. It is the zero value for
// a set whose images have one size and are stored unchanged.
type Reduction struct {
	// Side is the largest length of a photo's shorter side in pixels. No photo was enlarged.
	Side int `json:"side"`
	// Background is the colour behind transparent pixels, "" if there were none.
	Background string `json:"background,omitempty"`
}

// maxOutputs is the greatest number of classes in a data set.
const maxOutputs = 1<<16 - 1

// maxReducedSide is the longest side of an image file.
const maxReducedSide = 1 << 14

// Check returns an error if no import gives r.
func (r Reduction) Check() error {
	if r != (Reduction{}) && (r.Side < 1 || r.Side > maxReducedSide || !slices.Contains(backgrounds, r.Background)) {
		return fmt.Errorf("photos reduced to %d pixels on the background %q: want 1 to %d, and white or black", r.Side, clip(r.Background), maxReducedSide)
	}
	return nil
}

var backgrounds = []string{"", "white", "black"}

// Validation is the value of data.validation. Above 0, it is the number of training examples
// out of ValidationUnit that are set aside. 0 means that the key is not given.
type Validation int

// These are the other values of Validation.
const (
	ValidationAuto Validation = -1 // the set's own validation split, if it has one
	ValidationNone Validation = -2 // no validation split
	// ValidationUnit is the total that a share refers to.
	ValidationUnit = 10_000
)

// ParseValidation reads auto, none, or a share with at most four decimals.
func ParseValidation(text string) (v Validation, ok bool) {
	share, err := strconv.ParseFloat(text, 64)
	units := math.Round(share * ValidationUnit)
	switch {
	case text == "auto":
		return ValidationAuto, true
	case text == "none" || err == nil && share == 0:
		return ValidationNone, true
	case err != nil || !(units >= 1 && units < ValidationUnit) || math.Abs(float64(share*ValidationUnit)-units) > 1e-6:
		return 0, false
	}
	return Validation(units), true
}

// String returns the value as a job file writes it.
func (v Validation) String() string {
	switch v {
	case 0, ValidationAuto:
		return "auto"
	case ValidationNone:
		return "none"
	}
	return strconv.FormatFloat(float64(v)/ValidationUnit, 'f', -1, 64)
}

const wantValidation = "want a share below 1 with at most four decimals, such as 0.1, or auto or none"

func setValidation(f *File, n ast.Node) error {
	v, ok := ParseValidation(scalar(n))
	if !ok {
		return fmt.Errorf("%s: %s", describe("data.validation", n), wantValidation)
	}
	f.Data.Validation = v
	return nil
}

func checkValidation(f *File) error {
	if v := f.Data.Validation; v < ValidationNone || v >= ValidationUnit {
		return fmt.Errorf("data.validation %v: %s", v, wantValidation)
	}
	return nil
}

// Expected returns what is known of a set's targets before it is read. An imported set needs no column, so
// it may still turn out to have numbers.
func (s Source) Expected() Data {
	return Data{Target: text.If(s.Table.TargetColumn != "", TargetNumbers)}
}
