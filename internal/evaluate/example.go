package evaluate

import (
	"context"
	"fmt"
	"strings"

	"convoy/internal/data/core"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/system/failure"
	"convoy/internal/text"
)

// Example returns the network's input for one of the model's images, and a name for it that has its classes. index
// counts from 0 in the test split, or in the training split of a set without one.
func (e Evaluator) Example(ctx context.Context, m Model, index int) (input []float32, name string, err error) {
	set, err := e.imagesOf(ctx, m)
	if err != nil {
		return nil, "", err
	}
	about := set.Manifest
	at := scoring.Position{Split: core.SampleSplit(about), Index: index}
	if n := about.Len(at.Split); index < 0 || index >= n {
		return nil, "", failure.Usagef("--index %d: the %s split of the data set %s has %s: give 0 to %d", index, at.Split, about.Name, text.NumberOf(n, "example"), n-1)
	}
	input, label, err := m.Network.InputAt(e.Pool, set, at)
	if err != nil {
		return nil, "", failure.Usage(err)
	}
	table, err := core.TargetsOf(ctx, set)
	if err != nil {
		return nil, "", err
	}
	name = fmt.Sprint(at.Split, " example ", index)
	if label = core.LabelOf(set, at.Split, index, label); label != core.Excluded && (at.Split == core.Test || index < about.Labelled()) {
		if classes, _ := core.Named(table.Value(label), about.NamesOfClasses()); len(classes) > 0 {
			name += " (" + strings.Join(classes, ", ") + ")"
		}
	}
	return input, name, nil
}
