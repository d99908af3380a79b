package modelcmd

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"convoy/client/runs"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/inputs"
	"convoy/data"
	"convoy/data/core"
	"convoy/inspect"
	"convoy/internal/system/failure"
	"convoy/kernels"
)

// overlap counts the scored examples that have trained the network, and evaluates the rest.
func (f *evalFlags) overlap(c *cobra.Command, r evaluated, s subject) (runs.Overlap, error) {
	switch own := r.network.TrainedOn(r.data); {
	case own && r.split == data.Train:
		return f.withRest(c, r, s, nil)
	case own && r.split == inspect.All:
		return f.withRest(c, r, s, heldOutOf(r.data))
	case own || s.run == nil:
		return runs.Overlap{}, nil
	}
	set, err := inputs.Opener(c, nil).Trained(c.Context(), s.run, s.set)
	if err != nil {
		return runs.Overlap{}, err
	}
	var o runs.Overlap
	others, examples := untrainedIn(set, r.split)
	if len(others) < examples {
		o, err = f.withRest(c, r, s, others)
	} else { // evaluating a model's file on new images is usual, and needs no caution
		was := r.network.Recipe.Data
		o.Untraced = set.Leaks.Untraced && (r.data.Name == was.Name || examples >= was.Labelled())
	}
	if err == nil {
		o.Grouped, err = r.inTrainedGroups(c.Context(), set, others)
	}
	return o, err
}

// inTrainedGroups counts the scored ones of some untrained examples whose named group has trained the network.
// set knows its trained examples. A pattern also finds the groups of training images that are not in set.
func (r evaluated) inTrainedGroups(ctx context.Context, set *data.Set, untrained []inspect.Position) (n int, _ error) {
	groups, err := core.GroupsOf(set)
	if err != nil || groups.Flags == "" || groups.Suspected {
		return 0, err
	}
	trainedNames := map[string]bool{}
	if own, err := r.network.Set(); err == nil { // a model's file has no set
		files, _ := own.Files(data.Train) // an earlier release has not stored them
		for _, name := range groups.Names(files) {
			trainedNames[name] = name != ""
		}
	}
	trained, labels := map[int]bool{}, map[string][]int32{}
	for _, split := range []string{data.Train, data.Val, data.Test} {
		files, errFiles := set.Files(split)
		if labels[split], err = set.Labels(ctx, split); err != nil || errFiles != nil {
			return 0, cmp.Or(err, errFiles)
		}
		names := groups.Names(files)
		for i := range labels[split] {
			if set.Trained(split, i) || names != nil && trainedNames[names[i]] {
				trained[groups.Of(split, i)] = true
			}
		}
	}
	classes := inspect.ClassNamesOf(r.data)
	for _, p := range untrained {
		unscored := r.LeftOut > 0 && slices.Contains(r.Unknown.Classes, classes[labels[p.Split][p.Index]])
		if trained[groups.Of(p.Split, p.Index)] && !unscored {
			n++
		}
	}
	return n, nil
}

// heldOutOf returns the validation and test examples of a set.
func heldOutOf(m data.Manifest) (all []inspect.Position) {
	for _, split := range []string{data.Val, data.Test} {
		for i := range m.Len(split) {
			all = append(all, inspect.Position{Split: split, Index: i})
		}
	}
	return all
}

// withRest returns the overlap if all examples but the others have trained the network.
func (f *evalFlags) withRest(c *cobra.Command, r evaluated, s subject, others []inspect.Position) (o runs.Overlap, err error) {
	o.Trained = r.Examples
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
	others, all = untrainedIn(set, wanted)
	return others, all, set.Leaks.Untraced, nil
}

// untrainedIn is untrained for a set that knows its trained examples.
func untrainedIn(set *data.Set, wanted string) (others []inspect.Position, all int) {
	for _, split := range []string{data.Train, data.Val, data.Test} {
		for i := 0; i < set.Manifest.Len(split) && (wanted == split || wanted == inspect.All); i++ {
			all++
			if !set.Trained(split, i) {
				others = append(others, inspect.Position{Split: split, Index: i})
			}
		}
	}
	return others, all
}
