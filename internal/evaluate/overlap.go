package evaluate

import (
	"context"
	"errors"
	"slices"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/system/failure"
)

// overlap counts the scored examples that have trained the network, and evaluates the rest.
func (e Evaluator) overlap(ctx context.Context, m Model, r *Evaluation, o Options) (cautions.Overlap, error) {
	switch own := r.Network.TrainedOn(r.Set.Manifest); {
	case own && r.Split == data.Train, own && r.Split == scoring.All && r.Set.Manifest.TrainAll:
		return e.withRest(ctx, r, o, nil)
	case own && r.Split == scoring.All:
		return e.withRest(ctx, r, o, heldOutOf(r.Set.Manifest))
	case own || m.Run == nil:
		return cautions.Overlap{}, nil
	}
	set, err := e.Opener.Trained(ctx, m.Run, r.Set)
	if err != nil {
		return cautions.Overlap{}, err
	}
	var found cautions.Overlap
	others, examples := untrainedIn(set, r.Split)
	if len(others) < examples {
		found, err = e.withRest(ctx, r, o, others)
	} else {
		found.Untraced = mayHaveTrained(r.Network, set, examples)
	}
	if err == nil {
		found.Grouped, err = r.inTrainedGroups(ctx, set, others)
	}
	return found, err
}

// inTrainedGroups counts the scored ones of some untrained examples whose named group has trained the network.
// set knows its trained examples.
func (r *Evaluation) inTrainedGroups(ctx context.Context, set *data.Set, untrained []scoring.Position) (n int, _ error) {
	groups, err := core.GroupsOf(set)
	if err != nil || groups.Flags == "" || groups.Suspected {
		return 0, err
	}
	trained, err := trainedGroups(set, groups, set.Trained, []string{data.Train}, r.Network)
	labels := map[string][]int32{}
	for _, split := range []string{data.Train, data.Val, data.Test} {
		if err == nil {
			labels[split], err = set.Labels(ctx, split)
		}
	}
	if err != nil {
		return 0, err
	}
	classes := scoring.ClassNamesOf(r.Set.Manifest)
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
func (e Evaluator) withRest(ctx context.Context, r *Evaluation, o Options, others []scoring.Position) (cautions.Overlap, error) {
	if others == nil {
		return cautions.Overlap{Trained: r.Examples}, nil
	}
	rest, err := r.Network.Evaluate(ctx, e.Pool, r.Set, scoring.EvalOptions{Split: r.Split, Only: others, Precision: o.Precision})
	switch {
	case errors.Is(err, failure.ErrUsage): // the others are all of classes that the network lacks
		return cautions.Overlap{Trained: r.Examples}, nil
	case err != nil:
		return cautions.Overlap{}, err
	}
	return cautions.Overlap{Trained: r.Examples - rest.Examples, Rest: rest.Figures()}, nil
}

// untrainedIn returns those of all examples in a split that have not trained the network. set knows its trained ones.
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
