package modelcmd

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"convoy/client/runs"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/inputs"
	"convoy/data"
	"convoy/data/core"
	"convoy/internal/system/failure"
	"convoy/kernels"
	"convoy/scoring"
)

// overlap counts the scored examples that have trained the network, and evaluates the rest.
func (f *evalFlags) overlap(c *cobra.Command, r evaluated, s subject) (runs.Overlap, error) {
	switch own := r.network.TrainedOn(r.data); {
	case own && r.split == data.Train:
		return f.withRest(c, r, s, nil)
	case own && r.split == scoring.All:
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
	} else {
		o.Untraced = mayHaveTrained(r.network, set, examples)
	}
	if err == nil {
		o.Grouped, err = r.inTrainedGroups(c.Context(), set, others)
	}
	return o, err
}

// inTrainedGroups counts the scored ones of some untrained examples whose named group has trained the network.
// set knows its trained examples.
func (r evaluated) inTrainedGroups(ctx context.Context, set *data.Set, untrained []scoring.Position) (n int, _ error) {
	groups, err := core.GroupsOf(set)
	if err != nil || groups.Flags == "" || groups.Suspected {
		return 0, err
	}
	trained, err := trainedGroups(set, groups, set.Trained, []string{data.Train}, r.network)
	labels := map[string][]int32{}
	for _, split := range []string{data.Train, data.Val, data.Test} {
		if err == nil {
			labels[split], err = set.Labels(ctx, split)
		}
	}
	if err != nil {
		return 0, err
	}
	classes := scoring.ClassNamesOf(r.data)
	for _, p := range untrained {
		unscored := r.LeftOut > 0 && slices.Contains(r.Unknown.Classes, classes[labels[p.Split][p.Index]])
		if trained[groups.Of(p.Split, p.Index)] && !unscored {
			n++
		}
	}
	return n, nil
}

// trainedGroups returns the groups of a set that have a trained example. A pattern also finds them among the
// files of some splits of the networks' own sets, which need not be in this one.
func trainedGroups(set *data.Set, groups core.Groups, isTrained func(split string, i int) bool, splits []string, networks ...*scoring.Network) (map[int]bool, error) {
	trained, trainedNames := map[int]bool{}, map[string]bool{}
	if groups.Flags == "" {
		return trained, nil
	}
	for _, t := range networks {
		own, err := t.Set()
		if err != nil { // a model's file has no set
			continue
		}
		for _, split := range splits {
			files, _ := own.Files(split) // an earlier release has not stored them
			for _, name := range groups.Names(files) {
				trainedNames[name] = name != ""
			}
		}
	}
	for _, split := range []string{data.Train, data.Val, data.Test} {
		files, err := set.Files(split)
		if err != nil {
			return nil, err
		}
		names := groups.Names(files)
		for i := range files {
			if isTrained(split, i) || names != nil && trainedNames[names[i]] {
				trained[groups.Of(split, i)] = true
			}
		}
	}
	return trained, nil
}

// mayHaveTrained reports whether some examples of a set, which knows its trained ones, may have trained t without
// being recognised. Evaluating a model's file on a few new images is usual, and needs no caution.
func mayHaveTrained(t *scoring.Network, set *data.Set, examples int) bool {
	was := t.Recipe.Data
	return set.Leaks.Untraced && (set.Manifest.Name == was.Name || examples >= was.Labelled())
}

// heldOutOf returns the validation and test examples of a set.
func heldOutOf(m data.Manifest) (all []scoring.Position) {
	for _, split := range []string{data.Val, data.Test} {
		for i := range m.Len(split) {
			all = append(all, scoring.Position{Split: split, Index: i})
		}
	}
	return all
}

// withRest returns the overlap if all examples but the others have trained the network.
func (f *evalFlags) withRest(c *cobra.Command, r evaluated, s subject, others []scoring.Position) (o runs.Overlap, err error) {
	o.Trained = r.Examples
	if others == nil {
		return o, nil
	}
	err = cli.WithPool(f.threads, func(pool *kernels.Pool) error {
		e, err := r.network.Evaluate(c.Context(), pool, s.set, scoring.EvalOptions{Split: r.split, Only: others, Precision: f.precision})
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
func (s subject) untrained(c *cobra.Command, wanted string) (others []scoring.Position, all int, untraced bool, _ error) {
	set, err := inputs.Opener(c, nil).Trained(c.Context(), s.run, s.set)
	if err != nil {
		return nil, 0, false, err
	}
	others, all = untrainedIn(set, wanted)
	return others, all, set.Leaks.Untraced, nil
}

// untrainedIn is untrained for a set that knows its trained examples.
func untrainedIn(set *data.Set, wanted string) (others []scoring.Position, all int) {
	for _, split := range []string{data.Train, data.Val, data.Test} {
		for i := 0; i < set.Manifest.Len(split) && (wanted == split || wanted == scoring.All); i++ {
			all++
			if !set.Trained(split, i) {
				others = append(others, scoring.Position{Split: split, Index: i})
			}
		}
	}
	return others, all
}
