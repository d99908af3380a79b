package dataset

import (
	"fmt"
	"math"
	"slices"

	"convoy/internal/target"
)

// Targets says what the labels of a set stand for. In the zero value, a label is a class. A set for
// regression has no classes, so nothing that counts or compares classes applies to it.
type Targets struct {
	target.Table          // its Outputs count only the Names
	Names        []string // of the numeric targets
}

// Tabulate is target.Tabulate. names are those of the numeric targets.
func Tabulate(k target.Kind, names []string, values []target.Value) (_ Targets, labels []int) {
	table, labels := target.Tabulate(k, len(names), values)
	return Targets{table, names}, labels
}

// ClassesOf returns the classes of an example with this label. Do not change the result.
func (t Targets) ClassesOf(label int) []int32 { return t.Value(label).Classes }

// Exclusive reports whether each example has exactly one class.
func (t Targets) Exclusive() bool { return t.Kind.Has(target.Ranking) }

// CheckSpread returns an error if a numeric target is constant in the training examples, which have these labels.
func (t Targets) CheckSpread(labels []int32) error {
	if len(labels) == 0 {
		return nil
	}
	for i, scale := range t.Scales(labels) {
		if scale.Std == 0 {
			return fmt.Errorf("the target %.60s is constant, %v in every training example, so there is nothing to learn: choose another column, or add images with other values", t.Names[i], scale.Mean)
		} else if scale.Std < target.MinStd {
			return fmt.Errorf("the target %.60s varies by less than %g: use a smaller unit", t.Names[i], target.MinStd)
		}
	}
	return nil
}

// CheckNumbers returns an error if a value cannot be a target.
func CheckNumbers(values []float64) error {
	for _, v := range values {
		if math.IsNaN(v) || math.Abs(v) > target.MaxNumber {
			return fmt.Errorf("the target value %v: want a finite number within ±%g", v, target.MaxNumber)
		}
	}
	return nil
}

// CheckTargetNames returns an error unless a set can have these numeric targets. Models match them by name.
func CheckTargetNames(names []string) error {
	if most := target.Numbers.MaxOutputs(); len(names) == 0 || len(names) > most {
		return fmt.Errorf("%d targets: choose 1 to %d", len(names), most)
	}
	for i, name := range names {
		if name == "" || len(name) > MaxClassName || slices.Contains(names[:i], name) {
			return fmt.Errorf("the target %.80q: give each target its own name of 1 to %d bytes", name, MaxClassName)
		}
	}
	return nil
}
