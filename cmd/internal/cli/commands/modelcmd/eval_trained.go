package modelcmd

import (
	"errors"

	"github.com/spf13/cobra"

	"convoy/client/runs"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/inputs"
	"convoy/data"
	"convoy/inspect"
	"convoy/internal/system/failure"
	"convoy/kernels"
)

// overlap counts the scored examples of another set than its own that have trained the network, and
// evaluates the rest.
func (f *evalFlags) overlap(c *cobra.Command, r evaluated, s subject) (runs.Overlap, error) {
	others, examples, untraced, err := s.untrained(c, r.split)
	if err != nil {
		return runs.Overlap{}, err
	}
	if len(others) == examples {
		// Evaluating a model's file on new images is usual, and needs no caution.
		was := r.network.Recipe.Data
		return runs.Overlap{Untraced: untraced && (r.data.Name == was.Name || examples >= was.Labelled())}, nil
	}
	o := runs.Overlap{Trained: r.Examples}
	if others == nil {
		return o, nil
	}
	err = cli.WithPool(f.threads, func(pool *kernels.Pool) error {
		e, err := r.network.Evaluate(c.Context(), pool, s.set, inspect.EvalOptions{Split: r.split, Only: others, Precision: f.precision})
		if err == nil {
			o.Trained, o.Rest = r.Examples-e.Examples, e.Figures()
		}
		return err
	})
	if errors.Is(err, failure.ErrUsage) { // the others are all of classes that the network lacks
		err = nil
	}
	return o, err
}

// untrained returns those of all examples in a split of s.set that have not trained s.run. With
// untraced, some of them may have.
func (s subject) untrained(c *cobra.Command, wanted string) (others []inspect.Position, all int, untraced bool, _ error) {
	set, err := inputs.Opener(c, nil).Trained(c.Context(), s.run, s.set)
	if err != nil {
		return nil, 0, false, err
	}
	for _, split := range []string{data.Train, data.Val, data.Test} {
		for i := 0; i < set.Manifest.Len(split) && (wanted == split || wanted == inspect.All); i++ {
			all++
			if !set.Trained(split, i) {
				others = append(others, inspect.Position{Split: split, Index: i})
			}
		}
	}
	return others, all, set.Leaks.Untraced, nil
}
